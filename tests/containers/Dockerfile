# Further images for the tests. Those with Java's server stand in for other people's, which need a registry:
# they have the server, and the paths and the entry point of ours.

FROM scratch AS pause
COPY catatonit /
ENTRYPOINT ["/catatonit", "-P"]

FROM debian:bookworm-slim AS jre
RUN apt-get update && apt-get install -y --no-install-recommends default-jre-headless \
    && mkdir /java && cp -rL /usr/lib/jvm/default-java /java/jre 2>/dev/null; test -x /java/jre/bin/java
COPY java /java/lib

FROM localhost/zabkeeper AS java
COPY --from=jre /java /java
COPY java-server.sh /zabkeeper/bin/zkServer.sh

FROM localhost/bitnami AS java-bitnami
COPY --from=jre /java /java
COPY java-server.sh /zabkeeper/bin/zkServer.sh

FROM localhost/confluent AS java-confluent
COPY --from=jre /java /java
COPY java-server.sh /zabkeeper/bin/zkServer.sh

# With Debian's own Java service, which is the control.
FROM debian:bookworm-slim AS systemd
RUN apt-get update && apt-get install -y --no-install-recommends adduser dbus libssl3 procps systemd zookeeperd \
    && rm -f /usr/sbin/policy-rc.d
COPY *.deb /packages/
COPY zabkeeper /opt/zabkeeper
CMD ["/lib/systemd/systemd"]
