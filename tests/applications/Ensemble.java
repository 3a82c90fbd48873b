import java.nio.file.Files;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;

/** Three servers, run by {@code zabkeeper cluster}. */
final class Ensemble {
    static final String ZABKEEPER = System.getenv("ZABKEEPER");

    /** A row of {@code cluster status}. */
    private record Node(String id, String role, String kind, String port, long pid, String page) {}

    private final Run run;

    Ensemble(Run run) {
        this.run = run;
    }

    void start(boolean isOurs, List<String> options) throws Exception {
        var arguments = new ArrayList<>(List.of("start", "--no-relay", flag(isOurs), "all"));
        arguments.addAll(options);
        cluster(arguments.toArray(String[]::new));
    }

    String servers() throws Exception {
        return nodes().stream().map(node -> "127.0.0.1:" + node.port).collect(Collectors.joining(","));
    }

    String pids() throws Exception {
        return nodes().stream().map(node -> Long.toString(node.pid)).collect(Collectors.joining(","));
    }

    /** Restarts one node after the other, as this kind of server. */
    void roll(boolean isOurs) throws Exception {
        cluster("roll", flag(isOurs), "all");
        String kind = isOurs ? "zabkeeper" : "java";
        Run.require(nodes().stream().allMatch(node -> node.kind.equals(kind)), "not all are " + kind);
    }

    /** Java's server has no hand-over. Its operators restart the leader. */
    void handOver() throws Exception {
        Node leader = leader();
        if (leader.kind.equals("java")) {
            cluster("restart", leader.id);
            return;
        }
        String admin = leader.page.split("/")[2];
        run.output(List.of(ZABKEEPER, "leader", "transfer", "--admin", admin,
            "--auth-file", run.dir.resolve("ensemble/super").toString()));
        Run.require(!leader().id.equals(leader.id), "the leader is the same after a hand-over");
    }

    /** Returns the node's id. */
    String killLeader() throws Exception {
        String id = leader().id;
        cluster("kill", id);
        return id;
    }

    void startAgain(String id) throws Exception {
        cluster("start", id);
    }

    /** The processor time that the running servers have used. */
    Duration cpuTime() throws Exception {
        return nodes().stream()
            .map(node -> ProcessHandle.of(node.pid).orElseThrow().info().totalCpuDuration().orElseThrow())
            .reduce(Duration.ZERO, Duration::plus);
    }

    /** Keeps the files. */
    void kill() throws Exception {
        if (Files.exists(run.dir.resolve("ensemble/1"))) {
            cluster("kill", "1,2,3");
        }
    }

    private Node leader() throws Exception {
        return nodes().stream().filter(node -> node.role.equals("leader")).findAny().orElseThrow();
    }

    private List<Node> nodes() throws Exception {
        return cluster("status").lines().filter(line -> line.matches("[123] .*"))
            .map(line -> line.split(" +"))
            .map(row -> new Node(row[0], row[1], row[2], row[3], Long.parseLong(row[6]), row[10]))
            .toList();
    }

    private String cluster(String... arguments) throws Exception {
        var command = new ArrayList<>(List.of(ZABKEEPER, "cluster"));
        command.addAll(List.of(arguments));
        command.addAll(List.of("--dir", run.dir.resolve("ensemble").toString(), "--wait", "180"));
        return run.output(command);
    }

    private static String flag(boolean isOurs) {
        return isOurs ? "--ours" : "--java";
    }
}
