import java.nio.file.Files;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.hbase.HBaseConfiguration;
import org.apache.hadoop.hbase.TableName;
import org.apache.hadoop.hbase.client.Admin;
import org.apache.hadoop.hbase.client.ColumnFamilyDescriptorBuilder;
import org.apache.hadoop.hbase.client.Connection;
import org.apache.hadoop.hbase.client.ConnectionFactory;
import org.apache.hadoop.hbase.client.Put;
import org.apache.hadoop.hbase.client.Result;
import org.apache.hadoop.hbase.client.TableDescriptorBuilder;
import org.apache.hadoop.hbase.util.Bytes;
import org.apache.hadoop.hbase.zookeeper.ZKDump;
import org.apache.hadoop.hbase.zookeeper.ZKWatcher;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.ZooDefs.Ids;

/** Two masters and two region servers on the local file system, with Kerberos towards ZooKeeper. */
final class HBase implements Application {
    private static final TableName ROWS = TableName.valueOf("rows");
    private static final byte[] FAMILY = Bytes.toBytes("f");

    private final Set<String> rows = ConcurrentHashMap.newKeySet();
    private final Set<TableName> tables = ConcurrentHashMap.newKeySet();
    private Run run;
    private Configuration configuration;
    private Connection connection;
    private Admin admin;

    @Override
    public List<String> ensembleOptions(Run run) throws Exception {
        if (!run.isSecure()) {
            return List.of();
        }
        var realm = new Realm(run);
        String login = "java.security.auth.login.config";
        run.environment.put("SERVER_JVMFLAGS", "-Djava.security.krb5.conf=" + realm.configuration
            + " -D" + login + "=" + realm.login("Server", "zookeeper/localhost"));
        Map.of("java.security.krb5.conf", realm.configuration, login, realm.login("Client", "hbase/localhost"),
            "zookeeper.server.principal", "zookeeper/localhost").forEach((name, value) -> {
                System.setProperty(name, value);
                run.jvmOptions.add("-D" + name + "=" + value);
            });
        // As in HBase's manual.
        return List.of(
            "--conf", "4lw.commands.whitelist=srvr,stat",
            "--conf", "authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider",
            "--conf", "kerberos.removeHostFromPrincipal=true",
            "--conf", "kerberos.removeRealmFromPrincipal=true");
    }

    @Override
    public Pattern elected() {
        return Pattern.compile("Registered as active master");
    }

    @Override
    public void start(Run run, String servers) throws Exception {
        this.run = run;
        configuration = HBaseConfiguration.create();
        // The usual local file system keeps the end of a write-ahead log in memory, for its checksums.
        var settings = """
            hbase.zookeeper.quorum=%s
            hbase.cluster.distributed=true
            hbase.rootdir=file://%s/hbase
            fs.file.impl=org.apache.hadoop.fs.RawLocalFileSystem
            hbase.unsafe.stream.capability.enforce=false
            hbase.wal.provider=filesystem
            hbase.master.hostname=localhost
            hbase.unsafe.regionserver.hostname=localhost
            hbase.master.ipc.address=127.0.0.1
            hbase.regionserver.ipc.address=127.0.0.1
            hbase.master.info.port=-1
            hbase.regionserver.info.port=-1
            zookeeper.session.timeout=20000
            """.formatted(servers, run.dir).lines().toList();
        settings.forEach(line -> configuration.set(line.split("=")[0], line.split("=", 2)[1]));
        for (int n = 0; n < 2; n++) {
            startServer("master-" + n, "master.HMaster", "hbase.master.port", settings);
            startServer("regionserver-" + n, "regionserver.HRegionServer", "hbase.regionserver.port", settings);
        }
        run.await("a master", () -> hasInitialized(run.logs.leader()));
        connection = ConnectionFactory.createConnection(configuration);
        admin = connection.getAdmin();
        awaitServers();
        createTable(ROWS, IntStream.range(1, 10).mapToObj(n -> Bytes.toBytes("" + n)).toArray(byte[][]::new));
        put("first", run.size(50000, 1000));
    }

    /** Rows do not pass ZooKeeper. The state of a new table does. */
    @Override
    public void work(int round) throws Exception {
        put("round-" + round, 100);
        if (round % 8 == 0) {
            createTable(TableName.valueOf("round" + round), Bytes.toBytes("5"));
        }
    }

    @Override
    public List<Step> steps() {
        return List.of(
            Step.operation("regions split", this::split),
            Step.failure("the master is killed", this::killMaster),
            Step.failure("a region server is killed", this::killRegionServer),
            Step.operation("zk_dump", this::dump));
    }

    @Override
    public String check() throws Exception {
        var missing = new HashSet<>(rows);
        try (var table = connection.getTable(ROWS); var scanner = table.getScanner(FAMILY)) {
            for (Result row : scanner) {
                missing.remove(Bytes.toString(row.getValue(FAMILY, FAMILY)));
            }
        }
        Run.require(missing.isEmpty(), missing.size() + " acknowledged rows are missing");
        Run.require(List.of(admin.listTableNames()).containsAll(tables), "an acknowledged table is missing");
        // The master answers from its memory.
        try (var watcher = new ZKWatcher(configuration, "check", null)) {
            var names = tables.stream().map(TableName::getNameAsString).toList();
            run.await("every acknowledged table in ZooKeeper", () ->
                watcher.getRecoverableZooKeeper().getChildren("/hbase/table", false).containsAll(names));
        }
        return "all %d rows in %d regions, and all %d tables"
            .formatted(rows.size(), admin.getRegions(ROWS).size(), tables.size());
    }

    private void split() throws Exception {
        for (String key : List.of("25", "45", "65")) {
            int regions = admin.getRegions(ROWS).size();
            admin.split(ROWS, Bytes.toBytes(key));
            run.await("the split at " + key, () -> admin.getRegions(ROWS).size() > regions);
        }
    }

    private void killMaster() throws Exception {
        String master = run.logs.leader();
        run.kill(master);
        run.await("another master", () -> !run.logs.leader().equals(master) && hasInitialized(run.logs.leader()));
        run.startAgain(master);
        awaitServers();
    }

    private void killRegionServer() throws Exception {
        run.kill("regionserver-0");
        run.await("the master to learn of it", () -> admin.getRegionServers().size() == 1);
        run.startAgain("regionserver-0");
        awaitServers();
    }

    /** What the shell's zk_dump prints. It asks each server for {@code stat}. */
    private void dump() throws Exception {
        try (var watcher = new ZKWatcher(configuration, "dump", null)) {
            String dump = ZKDump.dump(watcher);
            Run.require(dump.contains("Active master address: \n " + admin.getMaster()), dump);
            Run.require(dump.lines().filter(line -> line.contains("Mode: ")).count() == 3, dump);
            // HBase protects its own nodes only if its own protocol has Kerberos too.
            var client = watcher.getRecoverableZooKeeper();
            client.create("/own", FAMILY, Ids.CREATOR_ALL_ACL, CreateMode.EPHEMERAL);
            String acl = client.getAcl("/own", null).toString();
            Run.require(acl.contains("'sasl,'hbase}"), acl);
        }
    }

    private boolean hasInitialized(String master) throws Exception {
        return Files.readString(run.logs.file(master)).contains("Master has completed initialization");
    }

    private void awaitServers() throws InterruptedException {
        run.await("all servers", () -> admin.getRegionServers().size() == 2 && admin.getBackupMasters().size() == 1);
    }

    private void startServer(String name, String type, String portKey, List<String> settings) throws Exception {
        var command = run.java("org.apache.hadoop.hbase." + type, "-D" + portKey + "=" + run.freePort());
        settings.forEach(line -> command.add("-D" + line));
        command.add("start");
        run.start(name, command);
    }

    private void createTable(TableName name, byte[]... splits) throws Exception {
        var family = ColumnFamilyDescriptorBuilder.of(FAMILY);
        admin.createTable(TableDescriptorBuilder.newBuilder(name).setColumnFamily(family).build(), splits);
        tables.add(name);
    }

    private void put(String label, int count) throws Exception {
        var keys = IntStream.range(0, count).mapToObj(n -> n + "/" + label).toList();
        var puts = new ArrayList<Put>();
        keys.forEach(key -> puts.add(new Put(Bytes.toBytes(key)).addColumn(FAMILY, FAMILY, Bytes.toBytes(key))));
        try (var table = connection.getTable(ROWS)) {
            table.put(puts);
        }
        rows.addAll(keys);
    }
}
