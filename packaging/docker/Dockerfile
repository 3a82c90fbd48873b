# A container image that takes the place of the official one of ZooKeeper. In the root of the source tree:
#
#   docker build --file packaging/docker/Dockerfile --target zabkeeper --tag zabkeeper .
#
# --build-context build=DIR takes the unpacked archive in DIR/zabkeeper, and compiles nothing.

FROM rust:1.100-slim-bookworm AS build
RUN apt-get update && apt-get install -y --no-install-recommends build-essential libssl-dev pkg-config
COPY . /source
# The copy has no .git. For the commit in the version line: --build-arg ZABKEEPER_BUILD_COMMIT=$(git rev-parse HEAD)
ARG ZABKEEPER_BUILD_COMMIT
# With Debian's OpenSSL, which gets its fixes from apt.
RUN /source/scripts/package.sh --only archive --system-libraries --output /packages \
    && mkdir /zabkeeper \
    && tar -xzf /packages/zabkeeper-*.tar.gz -C /zabkeeper --strip-components=1

FROM debian:bookworm-slim AS zabkeeper
# nc, wget, curl and ps are for the health checks that were written for other images; the libraries are for Kerberos and TLS.
RUN apt-get update \
    && apt-get install -y --no-install-recommends curl libgssapi-krb5-2 libssl3 netcat-openbsd procps wget \
    && rm -rf /var/lib/apt/lists/*
ENV ZOO_CONF_DIR=/conf \
    ZOO_DATA_DIR=/data \
    ZOO_DATA_LOG_DIR=/datalog \
    ZOO_LOG_DIR=/logs \
    ZOOCFGDIR=/conf \
    PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/zabkeeper/bin
# OpenShift starts containers as a user without a name, in the group 0.
RUN groupadd --system --gid 1000 zookeeper \
    && useradd --system --uid 1000 --gid zookeeper --home-dir / --no-create-home zookeeper \
    && mkdir /conf /data /datalog /logs \
    && chown zookeeper:0 /conf /data /datalog /logs \
    && chmod 775 /conf /data /datalog /logs
COPY --from=build /zabkeeper /zabkeeper
COPY packaging/docker/docker-entrypoint.sh /
RUN mkdir -p /etc/confluent/docker && ln -s /docker-entrypoint.sh /etc/confluent/docker/run
WORKDIR /zabkeeper
VOLUME ["/data", "/datalog", "/logs"]
EXPOSE 2181 2888 3888 8080
ENTRYPOINT ["/docker-entrypoint.sh"]
CMD ["zkServer.sh", "start-foreground"]

# In place of Bitnami's image, for its chart too: --target bitnami. The paths are those of that image. The
# chart makes key stores with openssl and keytool.
FROM zabkeeper AS bitnami
RUN apt-get update \
    && apt-get install -y --no-install-recommends openssl \
    && rm -rf /var/lib/apt/lists/*
ENV ZOO_CONF_DIR=/opt/bitnami/zookeeper/conf \
    ZOO_DATA_DIR=/bitnami/zookeeper/data \
    ZOO_DATA_LOG_DIR= \
    ZOO_LOG_DIR=/opt/bitnami/zookeeper/logs \
    ZOOCFGDIR=/opt/bitnami/zookeeper/conf \
    ZABKEEPER_IMAGE=bitnami
RUN mkdir -p /bitnami/zookeeper /opt/bitnami/zookeeper/conf /opt/bitnami/zookeeper/logs \
    && chown zookeeper:0 /bitnami/zookeeper /opt/bitnami/zookeeper/* \
    && chmod 775 /bitnami/zookeeper /opt/bitnami/zookeeper/* \
    && ln -s /zabkeeper/bin /opt/bitnami/zookeeper/bin \
    && mkdir -p /opt/bitnami/scripts/zookeeper \
    && for name in /entrypoint.sh /run.sh /opt/bitnami/scripts/zookeeper/entrypoint.sh /opt/bitnami/scripts/zookeeper/run.sh; \
       do ln -s /docker-entrypoint.sh $name; done
COPY packaging/docker/bitnami-healthcheck.sh /opt/bitnami/scripts/zookeeper/healthcheck.sh
COPY packaging/docker/bitnami-keytool.sh /usr/local/bin/keytool
USER 1001
ENTRYPOINT ["/entrypoint.sh"]
CMD ["/run.sh"]

# In place of Confluent's cp-zookeeper, with its volumes and its user's id: --target confluent.
FROM zabkeeper AS confluent
ENV ZOO_DATA_DIR=/var/lib/zookeeper/data \
    ZOO_DATA_LOG_DIR=/var/lib/zookeeper/log \
    ZABKEEPER_IMAGE=confluent
RUN mkdir -p /var/lib/zookeeper/data /var/lib/zookeeper/log /etc/zookeeper/secrets \
    && chown zookeeper:0 /var/lib/zookeeper /var/lib/zookeeper/* /etc/zookeeper/secrets \
    && chmod 775 /var/lib/zookeeper /var/lib/zookeeper/* /etc/zookeeper/secrets
VOLUME ["/var/lib/zookeeper/data", "/var/lib/zookeeper/log", "/etc/zookeeper/secrets"]
USER 1000
ENTRYPOINT []
CMD ["/etc/confluent/docker/run"]

# For pravega's zookeeper-operator: --target pravega. The scripts are the operator's own.
FROM pravega/zookeeper:0.2.15 AS operator

FROM zabkeeper AS pravega
RUN apt-get update \
    && apt-get install -y --no-install-recommends dnsutils socat \
    && rm -rf /var/lib/apt/lists/*
COPY --from=operator /usr/local/bin/zookeeper*.sh /usr/local/bin/
COPY packaging/docker/pravega-java.sh /usr/local/bin/java
