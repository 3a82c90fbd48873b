import java.util.List;
import java.util.regex.Pattern;

/** A program that keeps its state in ZooKeeper. {@link Story} does the rest for all of them. */
interface Application {
    /** The options of {@code zabkeeper cluster start} that the program needs. */
    default List<String> ensembleOptions(Run run) throws Exception {
        return List.of();
    }

    /** Starts the processes, and gives them their data. */
    void start(Run run, String servers) throws Exception;

    /** The line that a process logs when it has become the controller, master or auditor. */
    Pattern elected();

    /** One round of load, which passes ZooKeeper. Remembers what was acknowledged. */
    void work(int round) throws Exception;

    /** The program's own failures and operations. They run under load. */
    List<Step> steps();

    /** Reads back all that was acknowledged, and says how much that was. The load is paused. */
    String check() throws Exception;

    /** Steps after which the program no longer uses ZooKeeper. */
    default List<Step> lastSteps() {
        return List.of();
    }

    /** What the program's users wait for. */
    default List<Figure> figures() {
        return List.of();
    }

    /** Only a failure may cost a session or an election. */
    record Step(String name, boolean isFailure, Action action) {
        static Step failure(String name, Action action) {
            return new Step(name, true, action);
        }

        static Step operation(String name, Action action) {
            return new Step(name, false, action);
        }
    }

    /** A rate, or else a time. The name says the unit. */
    record Figure(String name, boolean isRate, Sample sample) {}

    interface Action {
        void run() throws Exception;
    }

    interface Sample {
        double take() throws Exception;
    }
}
