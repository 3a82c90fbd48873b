import java.lang.management.ManagementFactory;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.StringJoiner;
import java.util.TreeSet;
import javax.management.MBeanAttributeInfo;
import javax.management.MBeanOperationInfo;
import javax.management.MBeanParameterInfo;
import javax.management.MBeanServer;
import javax.management.ObjectName;
import org.apache.zookeeper.ZooKeeper;
import org.apache.zookeeper.server.ZooKeeperServerMain;
import org.apache.zookeeper.server.quorum.QuorumPeerMain;

/**
 * Lists the JMX beans of Java's servers in all roles: two voters and an observer, a standalone server, and a
 * read-only one, each with a client. tests/golden/admin/beans.tsv is its output, and tests/support/beans.rs
 * compares with it.
 *
 * Lines out: the name with varying parts as `#`, an attribute, its type, and `rw` or `r`, separated by tabs;
 * or an operation with the types of its arguments, the type of its result, and `op`.
 *
 * Usage: java -cp 'lib/*' BeanOracle.java > beans.tsv
 */
public class BeanOracle {
    static class Member extends QuorumPeerMain {
        void run(Path conf) throws Exception {
            initializeAndRun(new String[] {conf.toString()});
        }
    }

    static class Single extends ZooKeeperServerMain {
        void run(Path conf) throws Exception {
            initializeAndRun(new String[] {conf.toString()});
        }
    }

    interface Run {
        void run(Path conf) throws Exception;
    }

    static int port() throws Exception {
        try (ServerSocket socket = new ServerSocket(0)) {
            return socket.getLocalPort();
        }
    }

    static void start(Run server, String lines) throws Exception {
        Path dir = Files.createTempDirectory("bean-oracle");
        Path conf = dir.resolve("zoo.cfg");
        if (lines.contains("myid=")) {
            Files.writeString(dir.resolve("myid"), lines.replaceAll("(?s).*myid=(.).*", "$1"));
        }
        Files.writeString(conf, "dataDir=" + dir + "\nadmin.enableServer=false\ntickTime=2000\n" + lines);
        Thread thread = new Thread(() -> {
            try {
                server.run(conf);
            } catch (Exception e) {
                e.printStackTrace();
                System.exit(1);
            }
        });
        thread.setDaemon(true);
        thread.start();
    }

    public static void main(String[] args) throws Exception {
        System.setProperty("zookeeper.admin.enableServer", "false");
        StringBuilder members = new StringBuilder("initLimit=10\nsyncLimit=5\n");
        for (int id = 1; id <= 3; id++) {
            String type = id == 3 ? ":observer" : "";
            members.append(String.format("server.%d=127.0.0.1:%d:%d%s%n", id, port(), port(), type));
        }
        List<Integer> ports = new ArrayList<>();
        for (int id = 1; id <= 3; id++) {
            ports.add(port());
            String type = id == 3 ? "peerType=observer\n" : "";
            start(new Member()::run, members + type + "clientPort=" + ports.get(id - 1) + "\n#myid=" + id + "\n");
        }
        ports.add(port());
        start(new Single()::run, "clientPort=" + ports.get(3) + "\n");
        // A member whose only peer never starts. Without local sessions it would refuse its client.
        System.setProperty("readonlymode.enabled", "true");
        ports.add(port());
        start(new Member()::run, String.format(
            "initLimit=10%nsyncLimit=5%nserver.4=127.0.0.1:%d:%d%nserver.5=127.0.0.1:%d:%d%n"
            + "localSessionsEnabled=true%nclientPort=%d%n#myid=4%n",
            port(), port(), port(), port(), ports.get(4)));
        List<ZooKeeper> clients = new ArrayList<>();
        for (int port : ports) {
            ZooKeeper client = new ZooKeeper("127.0.0.1:" + port, 30000, event -> { }, true);
            while (!client.getState().isConnected()) {
                Thread.sleep(50);
            }
            clients.add(client);
        }
        MBeanServer beans = ManagementFactory.getPlatformMBeanServer();
        TreeSet<String> lines = new TreeSet<>();
        for (ObjectName name : beans.queryNames(new ObjectName("org.apache.ZooKeeperService:*"), null)) {
            String shown = name.getKeyPropertyListString()
                .replaceAll("0x[0-9a-f]+", "0x#")
                .replaceAll("(?<=127.0.0.1:)[0-9]+|(?<=port)[0-9]+", "#")
                .replaceAll("(?<=_id|replica\\.|id:)[0-9]", "#");
            MBeanAttributeInfo[] attributes = beans.getMBeanInfo(name).getAttributes();
            for (MBeanAttributeInfo attribute : attributes) {
                String access = attribute.isWritable() ? "rw" : "r";
                lines.add(String.join("\t", shown, attribute.getName(), attribute.getType(), access));
            }
            for (MBeanOperationInfo operation : beans.getMBeanInfo(name).getOperations()) {
                StringJoiner types = new StringJoiner(",", operation.getName() + "(", ")");
                for (MBeanParameterInfo parameter : operation.getSignature()) {
                    types.add(parameter.getType());
                }
                lines.add(String.join("\t", shown, types.toString(), operation.getReturnType(), "op"));
            }
            if (attributes.length == 0) {
                lines.add(shown);
            }
        }
        lines.forEach(System.out::println);
        System.exit(0);
    }
}
