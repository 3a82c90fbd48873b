import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;

/** The directory, the ports and the processes of one run. */
final class Run {
    enum Mode { STORY, SHORT, FIGURES, REPLAY }

    /** For every wait. A busy machine needs minutes for thousands of partitions. */
    static final int TIMEOUT_S = 600;

    final Mode mode;
    final Path dir;
    final Logs logs;
    /** Added to the environment of every process. */
    final Map<String, String> environment = new HashMap<>();
    /** Added to the options of every JVM of the program. */
    final List<String> jvmOptions = new ArrayList<>();

    private final Map<String, Process> running = new ConcurrentHashMap<>();
    private final Map<String, List<String>> commands = new HashMap<>();
    // Between the ports of local clusters and those that the system gives to outgoing connections.
    private int nextPort = ThreadLocalRandom.current().nextInt(30100, 32500);

    Run(Mode mode, Path dir) {
        this.mode = mode;
        this.dir = dir;
        logs = new Logs(dir.resolve("logs"));
    }

    /** The size of the data: all of it, or a little for a short story and a recording. */
    int size(int full, int small) {
        return mode == Mode.STORY || mode == Mode.FIGURES ? full : small;
    }

    /** Whether the program authenticates. A recording cannot be replayed if it does. */
    boolean isSecure() {
        return mode == Mode.STORY || mode == Mode.SHORT;
    }

    int freePort() {
        while (true) {
            try (var socket = new ServerSocket(nextPort++, 1, InetAddress.getLoopbackAddress())) {
                return socket.getLocalPort();
            } catch (IOException taken) {
                require(nextPort < 32768, "no free port: " + taken);
            }
        }
    }

    String write(String name, String text) throws IOException {
        Path file = dir.resolve(name);
        Files.createDirectories(file.getParent());
        return Files.writeString(file, text).toString();
    }

    /** The command for a JVM with our class path. The arguments may begin with its options. */
    List<String> java(String... arguments) {
        var command = new ArrayList<>(List.of(System.getProperty("java.home") + "/bin/java"));
        command.addAll(List.of("-cp", System.getProperty("java.class.path")));
        command.addAll(jvmOptions);
        command.addAll(List.of(arguments));
        return command;
    }

    void start(String name, List<String> command) throws IOException {
        commands.put(name, command);
        var log = ProcessBuilder.Redirect.appendTo(logs.file(name).toFile());
        running.put(name, builder(command).redirectOutput(log).start());
    }

    void startAgain(String name) throws IOException {
        start(name, commands.get(name));
    }

    void kill(String name) throws Exception {
        running.remove(name).destroyForcibly().waitFor();
        logs.forgetSessions(name);
    }

    void stop(String name) throws Exception {
        Process process = running.remove(name);
        process.destroy();
        try {
            require(process.waitFor(TIMEOUT_S, TimeUnit.SECONDS), name + " does not end");
        } finally {
            process.destroyForcibly();
        }
        logs.forgetSessions(name);
    }

    void signal(String name, String signal) throws Exception {
        output(List.of("sh", "-c", "kill -" + signal + " " + running.get(name).pid()));
    }

    /** Runs a command that must succeed. */
    String output(List<String> command) throws Exception {
        Path file = Files.createTempFile(dir, "output", "");
        Process process = builder(command).redirectOutput(file.toFile()).start();
        process.getOutputStream().close();
        boolean hasEnded = process.waitFor(TIMEOUT_S, TimeUnit.SECONDS);
        process.destroyForcibly();
        String text = Files.readString(file);
        Files.delete(file);
        require(hasEnded && process.exitValue() == 0, command + " has failed:\n" + text);
        return text;
    }

    /** Waits for a condition. An exception counts as "not yet"; the end of a process fails. */
    void await(String what, Callable<Boolean> condition) throws InterruptedException {
        long start = System.nanoTime();
        Exception last = null;
        while (millisSince(start) < TIMEOUT_S * 1000) {
            running.forEach((name, process) -> require(process.isAlive(), name + " has ended"));
            long asked = System.nanoTime();
            try {
                if (condition.call()) {
                    return;
                }
            } catch (Exception error) {
                last = error;
            }
            // A costly question must leave the processors to the program.
            Thread.sleep(Math.min(10 + 3 * (long) millisSince(asked), 1000));
        }
        throw new AssertionError("waited in vain for " + what, last);
    }

    static void killChildren() {
        ProcessHandle.current().children().forEach(ProcessHandle::destroyForcibly);
    }

    static double millisSince(long nanos) {
        return (System.nanoTime() - nanos) / 1e6;
    }

    static void require(boolean condition, String otherwise) {
        if (!condition) {
            throw new AssertionError(otherwise);
        }
    }

    private ProcessBuilder builder(List<String> command) {
        var builder = new ProcessBuilder(command).directory(dir.toFile()).redirectErrorStream(true);
        builder.environment().putAll(environment);
        return builder;
    }
}
