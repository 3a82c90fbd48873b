import java.nio.file.Files;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Future;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewPartitionReassignment;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.TopicPartitionInfo;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.zookeeper.ZooKeeper;

/** Three brokers in ZooKeeper mode, with TLS, SASL and {@code zookeeper.set.acl}. */
final class Kafka implements Application {
    private static final int BROKERS = 3;
    private static final int TOPIC_PARTITIONS = 100;

    private final List<String> addresses = new ArrayList<>();
    private final List<String> topics = new ArrayList<>();
    private final Set<String> messages = ConcurrentHashMap.newKeySet();
    private final Set<String> smallTopics = ConcurrentHashMap.newKeySet();
    private Run run;
    private String servers;
    private Admin admin;
    private KafkaProducer<String, String> producer;
    private boolean hasMigrated;

    @Override
    public List<String> ensembleOptions(Run run) {
        // Kafka's client speaks TLS 1.2, which Java's 3.9.4 has turned off.
        var secure = List.of("--tls", "--sasl", "--conf", "ssl.enabledProtocols=TLSv1.2,TLSv1.3");
        return run.isSecure() ? secure : List.of();
    }

    @Override
    public Pattern elected() {
        // The last line of a controller's start.
        return Pattern.compile("Starting the controller scheduler");
    }

    @Override
    public void start(Run run, String servers) throws Exception {
        this.run = run;
        this.servers = servers;
        if (run.isSecure()) {
            run.jvmOptions.add("-Djava.security.auth.login.config=" + run.dir + "/ensemble/sasl/client.jaas");
            run.jvmOptions.add("-Dzookeeper.fips-mode=false");
        }
        for (int id = 0; id < BROKERS; id++) {
            addresses.add("127.0.0.1:" + run.freePort());
            startBroker(id, "broker.id=" + id + "\n" + zooKeeperSettings());
        }
        admin = Admin.create(clientSettings());
        run.await("the brokers", () -> admin.describeCluster().nodes().get().size() == BROKERS);
        growTo(run.size(2000, 100));
        var settings = clientSettings();
        settings.put("acks", "all");
        producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    }

    /** Messages do not pass ZooKeeper, so some rounds also create a topic. */
    @Override
    public void work(int round) throws Exception {
        var sent = new HashMap<String, Future<RecordMetadata>>();
        for (int partition = 0; partition < TOPIC_PARTITIONS; partition++) {
            String message = round + "/" + partition;
            String topic = topics.get(round % topics.size());
            sent.put(message, producer.send(new ProducerRecord<>(topic, partition, null, message)));
        }
        for (var message : sent.entrySet()) {
            message.getValue().get();
            messages.add(message.getKey());
        }
        if (round % 2 == 0) {
            admin.createTopics(List.of(new NewTopic("round-" + round, 1, (short) 2))).all().get();
            smallTopics.add("round-" + round);
        }
    }

    @Override
    public List<Step> steps() {
        return List.of(
            Step.failure("the controller is killed", this::killController),
            Step.operation("partitions are reassigned", this::reassign),
            Step.operation("zookeeper-shell", this::useShell));
    }

    @Override
    public List<Step> lastSteps() {
        return List.of(Step.failure("migration to KRaft", this::migrate));
    }

    @Override
    public String check() throws Exception {
        var missing = new HashSet<>(messages);
        try (var consumer =
                new KafkaConsumer<>(clientSettings(), new StringDeserializer(), new StringDeserializer())) {
            consumer.assign(topics.stream().flatMap(topic ->
                IntStream.range(0, TOPIC_PARTITIONS).mapToObj(n -> new TopicPartition(topic, n))).toList());
            consumer.seekToBeginning(List.of());
            run.await("every acknowledged message", () -> {
                consumer.poll(Duration.ofSeconds(1)).forEach(record -> missing.remove(record.value()));
                return missing.isEmpty();
            });
        }
        run.await("every acknowledged topic", () -> admin.listTopics().names().get().containsAll(smallTopics));
        if (!hasMigrated) {
            // The brokers answer from their caches.
            run.await("every acknowledged topic in ZooKeeper", () -> topicsInZooKeeper().containsAll(smallTopics));
        }
        return "all %d messages in %d partitions, and all %d further topics"
            .formatted(messages.size(), topics.size() * TOPIC_PARTITIONS, smallTopics.size());
    }

    @Override
    public List<Figure> figures() {
        return IntStream.of(run.size(2000, 100), run.size(20000, 200)).mapToObj(partitions ->
            new Figure("controller fail-over at " + partitions + " partitions, ms", false, () -> failOver(partitions)))
            .toList();
    }

    /** Deletes the controller's node. A kill would add the session's timeout, on any server. */
    private double failOver(int partitions) throws Exception {
        growTo(partitions);
        var client = new ZooKeeper(servers, 30000, event -> {});
        try {
            run.await("a controller", () -> client.exists("/controller", false) != null);
            int elections = run.logs.counts().elections();
            long start = System.nanoTime();
            client.delete("/controller", -1);
            run.await("the next controller", () -> run.logs.counts().elections() > elections);
            double millis = Run.millisSince(start);
            // The brokers have worked off the controller's requests when they know a later topic.
            String topic = "after-" + elections;
            admin.createTopics(List.of(new NewTopic(topic, BROKERS, (short) 1))).all().get();
            for (int partition = 0; partition < BROKERS; partition++) {
                producer.send(new ProducerRecord<>(topic, partition, null, "")).get();
            }
            return millis;
        } finally {
            client.close();
        }
    }

    private void growTo(int partitions) throws Exception {
        if (topics.size() * TOPIC_PARTITIONS >= partitions) {
            return;
        }
        // Three brokers on one machine cannot open the files of 60,000 replicas.
        short replicas = (short) (run.mode == Run.Mode.FIGURES ? 1 : BROKERS);
        while (topics.size() * TOPIC_PARTITIONS < partitions) {
            String topic = "topic-" + topics.size();
            admin.createTopics(List.of(new NewTopic(topic, TOPIC_PARTITIONS, replicas))).all().get();
            topics.add(topic);
        }
        awaitReplicas();
    }

    private void awaitReplicas() throws InterruptedException {
        run.await("all replicas to be in sync", () -> admin.describeCluster().nodes().get().size() == BROKERS
            && partitions(topics).stream().allMatch(it -> it.leader() != null && it.isr().size() == it.replicas().size()));
    }

    private List<TopicPartitionInfo> partitions(List<String> names) throws Exception {
        return admin.describeTopics(names).allTopicNames().get().values().stream()
            .flatMap(topic -> topic.partitions().stream()).toList();
    }

    private void killController() throws Exception {
        String controller = run.logs.leader();
        run.kill(controller);
        run.await("another controller", () -> !run.logs.leader().equals(controller));
        run.await("the replicas to leave", () -> partitions(topics).stream().allMatch(it -> it.isr().size() < BROKERS));
        run.startAgain(controller);
        awaitReplicas();
    }

    /** Takes a topic off one broker, and puts it back. */
    private void reassign() throws Exception {
        String topic = topics.get(0);
        for (List<Integer> replicas : List.of(List.of(2, 1), List.of(0, 1, 2))) {
            var plan = new HashMap<TopicPartition, Optional<NewPartitionReassignment>>();
            for (int n = 0; n < TOPIC_PARTITIONS; n++) {
                plan.put(new TopicPartition(topic, n), Optional.of(new NewPartitionReassignment(replicas)));
            }
            admin.alterPartitionReassignments(plan).all().get();
            run.await("the reassignment", () -> partitions(List.of(topic)).stream().allMatch(it ->
                it.replicas().stream().map(Node::id).toList().equals(replicas) && it.isr().size() == replicas.size()));
        }
    }

    private void useShell() throws Exception {
        String brokers = shell("ls", "/brokers/ids");
        Run.require(brokers.contains("[0, 1, 2]"), brokers);
        String acl = shell("getAcl", "/brokers/topics/" + topics.get(0));
        Run.require(acl.contains("'sasl,'client\n: cdrwa") && acl.contains("'world,'anyone\n: r\n"), acl);
    }

    private List<String> topicsInZooKeeper() throws Exception {
        return List.of(shell("ls", "/brokers/topics").split("[\\[\\], ]+"));
    }

    /** The class that zookeeper-shell.sh starts. */
    private String shell(String command, String path) throws Exception {
        String settings = run.write("shell.properties", run.isSecure() ? tlsSettings() : "");
        return run.output(run.java("org.apache.zookeeper.ZooKeeperMainWithTlsSupportForKafka",
            "-server", servers, "-zk-tls-config-file", settings, command, path));
    }

    /** The steps of Kafka's manual, "ZooKeeper to KRaft Migration". */
    private void migrate() throws Exception {
        String address = "127.0.0.1:" + run.freePort();
        String quorum = """
            controller.quorum.voters=100@%s
            controller.listener.names=CONTROLLER
            listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT
            inter.broker.listener.name=PLAINTEXT
            """.formatted(address);
        String controller = quorum + """
            process.roles=controller
            node.id=100
            listeners=CONTROLLER://%s
            log.dirs=%s/controller
            """.formatted(address, run.dir);
        String migrating = "zookeeper.metadata.migration.enable=true\n" + zooKeeperSettings();
        String file = run.write("controller.properties", controller + migrating);
        String clusterId = admin.describeCluster().clusterId().get();
        run.output(run.java("kafka.tools.StorageTool", "format", "-t", clusterId, "-c", file));
        run.start("controller", run.java("kafka.Kafka", file));
        restartBrokers(quorum + migrating + "inter.broker.protocol.version=3.9\nbroker.id=");
        run.await("the copy of the metadata", () -> Files.readString(run.logs.file("controller"))
            .contains("Completed migration of metadata from ZooKeeper to KRaft"));
        // Until the migration is final, the new controller also writes to ZooKeeper.
        admin.createTopics(List.of(new NewTopic("written-twice", 1, (short) 2))).all().get();
        run.await("the topic in ZooKeeper", () -> topicsInZooKeeper().contains("written-twice"));
        restartBrokers(quorum + "process.roles=broker\nnode.id=");
        run.stop("controller");
        run.write("controller.properties", controller);
        run.startAgain("controller");
        hasMigrated = true;
    }

    /** The settings end with the key of the id. */
    private void restartBrokers(String settings) throws Exception {
        for (int id = 0; id < BROKERS; id++) {
            String name = "broker-" + id;
            run.stop(name);
            long starts = starts(name);
            startBroker(id, settings + id + "\n");
            run.await(name, () -> starts(name) > starts);
            awaitReplicas();
        }
    }

    private long starts(String broker) throws Exception {
        try (var lines = Files.lines(run.logs.file(broker))) {
            return lines.filter(line -> line.contains("Kafka startTimeMs")).count();
        }
    }

    private void startBroker(int id, String settings) throws Exception {
        String name = "broker-" + id;
        String file = run.write(name + ".properties", settings + """
            listeners=PLAINTEXT://%s
            log.dirs=%s/%s
            min.insync.replicas=%d
            auto.create.topics.enable=false
            log.cleaner.enable=false
            log.index.size.max.bytes=4096
            """.formatted(addresses.get(id), run.dir, name, run.mode == Run.Mode.FIGURES ? 1 : 2));
        run.start(name, run.java("kafka.Kafka", file));
    }

    private String zooKeeperSettings() {
        String secure = run.isSecure() ? "zookeeper.set.acl=true\n" + tlsSettings() : "";
        return "zookeeper.connect=" + servers + "\n" + secure;
    }

    private String tlsSettings() {
        return """
            zookeeper.ssl.client.enable=true
            zookeeper.clientCnxnSocket=org.apache.zookeeper.ClientCnxnSocketNetty
            zookeeper.ssl.keystore.location=%1$s/ensemble/tls/client.pem
            zookeeper.ssl.truststore.location=%1$s/ensemble/tls/ca.pem
            """.formatted(run.dir);
    }

    private Map<String, Object> clientSettings() {
        return new HashMap<>(Map.of("bootstrap.servers", String.join(",", addresses), "max.poll.records", 100000));
    }
}
