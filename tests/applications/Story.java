import java.lang.management.ManagementFactory;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Locale;

/**
 * What every program goes through. {@code scripts/test-applications.sh} starts it with the
 * program's class, the mode, the server (java or zabkeeper), and a directory in which
 * logs/client.log is this JVM's standard error.
 */
final class Story {
    private static final String ROW = "%-38s %7s %14s %8s %9s %10s %13s%n";
    private static final int SAMPLES = 5;

    private final Application application;
    private final Run run;
    private final Ensemble ensemble;
    /** False in the control, where Java's servers take the place of ours. */
    private final boolean isOurs;
    private final Load load = new Load();

    private Story(Application application, Run run, boolean isOurs) {
        this.application = application;
        this.run = run;
        this.isOurs = isOurs;
        ensemble = new Ensemble(run);
    }

    public static void main(String[] arguments) {
        try {
            var application = (Application) Class.forName(arguments[0]).getDeclaredConstructor().newInstance();
            var run = new Run(Run.Mode.valueOf(arguments[1].toUpperCase(Locale.ROOT)), Path.of(arguments[3]));
            run.jvmOptions.addAll(ManagementFactory.getRuntimeMXBean().getInputArguments());
            run.logs.countElectionsBy(application.elected());
            var story = new Story(application, run, arguments[2].equals("zabkeeper"));
            Runtime.getRuntime().addShutdownHook(new Thread(story::endProcesses));
            switch (run.mode) {
                case STORY, SHORT -> story.tell();
                case FIGURES -> story.measure();
                case REPLAY -> story.record();
            }
        } catch (Exception | Error failure) {
            failure.printStackTrace(System.out);
            System.exit(1);
        }
        System.exit(0);
    }

    private void tell() throws Exception {
        System.out.printf(ROW, "step", "seconds", "disconnections", "expiries", "elections",
            "errors", "failed rounds");
        step("start on Java", () -> {
            ensemble.start(false, application.ensembleOptions(run));
            startApplication(ensemble.servers());
            load.start(application);
        });
        roll(isOurs ? "zabkeeper replaces the nodes" : "Java replaces the nodes", isOurs);
        roll("rolling restart", isOurs);
        handOver();
        harmless("the leader is killed", () -> {
            String id = ensemble.killLeader();
            settle();
            ensemble.startAgain(id);
        });
        if (run.mode == Run.Mode.STORY) {
            steps(application.steps());
        }
        check();
        roll("back to Java", false);
        check();
        if (run.mode == Run.Mode.STORY && !application.lastSteps().isEmpty()) {
            roll("the nodes are replaced again", isOurs);
            steps(application.lastSteps());
            check();
        }
    }

    private void handOver() throws Exception {
        int failedBefore = load.failedRounds();
        Logs.Counts counts = harmless(isOurs ? "hand-over" : "the leader restarts", ensemble::handOver);
        if (isOurs) {
            Run.require(counts.disconnections() == 0, "the hand-over has closed a connection");
            Run.require(load.failedRounds() == failedBefore, "the hand-over has failed a round of the load");
        }
    }

    /** The same processes work on both servers. Java comes second, when they are warmer. */
    private void measure() throws Exception {
        ensemble.start(true, application.ensembleOptions(run));
        startApplication(ensemble.servers());
        for (Application.Figure figure : application.figures()) {
            System.out.println(figure.name());
            long ours = median("zabkeeper", true, figure.sample());
            var medians = new ArrayList<Long>();
            for (String collector : List.of("G1", "Parallel")) {
                run.environment.put("JAVA_OPTS", System.getenv("JAVA_OPTS") + " -XX:+Use" + collector + "GC");
                medians.add(median("java, " + collector, false, figure.sample()));
            }
            long java = figure.isRate() ? Collections.max(medians) : Collections.min(medians);
            Run.require(figure.isRate() ? ours >= java : ours <= java, "it is slower on zabkeeper");
        }
        Run.require(run.logs.counts().expiries() == 0, "a session has expired");
    }

    private long median(String name, boolean onOurs, Application.Sample sample) throws Exception {
        ensemble.roll(onOurs);
        awaitSessions();
        sample.take(); // May add data first.
        boolean isSteady = warmUp(sample);
        Duration before = ensemble.cpuTime();
        var values = new ArrayList<Long>();
        while (values.size() < SAMPLES) {
            values.add(Math.round(sample.take()));
        }
        long cpuMs = ensemble.cpuTime().minus(before).toMillis() / SAMPLES;
        Collections.sort(values);
        long median = values.get(SAMPLES / 2);
        System.out.printf("  %-14s %d (%d to %d)%s; the servers' CPU for each: %d ms%n", name, median,
            values.get(0), values.get(SAMPLES - 1), isSteady ? "" : ", NOT steady", cpuMs);
        return median;
    }

    /** Takes samples until the benchmark's rule calls them steady, or gives up. */
    private boolean warmUp(Application.Sample sample) throws Exception {
        Process judge = new ProcessBuilder(Ensemble.ZABKEEPER, "bench", "steady", "--server-pid", ensemble.pids())
            .redirectErrorStream(true).start();
        try (var rounds = judge.outputWriter(); var answers = judge.inputReader()) {
            String answer;
            do {
                sample.take();
                rounds.newLine();
                rounds.flush();
                answer = String.valueOf(answers.readLine());
            } while (answer.equals("warming"));
            Run.require(answer.matches("(not )?steady"), "bench steady has failed: " + answer);
            return answer.equals("steady");
        }
    }

    /** Leaves the program's traffic in traffic.zkrec. */
    private void record() throws Exception {
        ensemble.start(isOurs, application.ensembleOptions(run));
        String proxy = "127.0.0.1:" + run.freePort();
        run.start("recorder", List.of(Ensemble.ZABKEEPER, "compare", "record", "--listen", proxy,
            "--to", ensemble.servers().split(",")[0], "--out", "traffic.zkrec"));
        startApplication(proxy);
        for (int round = 0; round < 10; round++) {
            application.work(round);
        }
        for (Application.Figure figure : application.figures()) {
            figure.sample().take();
        }
        check();
        run.stop("recorder");
    }

    private void startApplication(String servers) throws Exception {
        application.start(run, servers);
        run.await("an election", () -> run.logs.counts().elections() > 0);
    }

    private void roll(String name, boolean toOurs) throws Exception {
        Logs.Counts counts = harmless(name, () -> ensemble.roll(toOurs));
        Run.require(counts.disconnections() > 0, "the logs show no disconnection, so they are misread");
    }

    /** A step that must cost the program no session and no election. */
    private Logs.Counts harmless(String name, Application.Action action) throws Exception {
        Logs.Counts counts = step(name, action);
        Run.require(counts.expiries() == 0, "a session has expired");
        Run.require(counts.elections() == 0, "the program has elected again");
        return counts;
    }

    private void steps(List<Application.Step> steps) throws Exception {
        load.setLight(true);
        for (Application.Step step : steps) {
            if (step.isFailure()) {
                step(step.name(), step.action());
            } else {
                harmless(step.name(), step.action());
            }
        }
        load.setLight(false);
    }

    private Logs.Counts step(String name, Application.Action action) throws Exception {
        long start = System.nanoTime();
        Logs.Counts before = run.logs.counts();
        int failedBefore = load.failedRounds();
        action.run();
        settle();
        Logs.Counts counts = run.logs.counts().minus(before);
        System.out.printf(ROW, name, Math.round(Run.millisSince(start) / 1000), counts.disconnections(),
            counts.expiries(), counts.elections(), counts.errors(), load.failedRounds() - failedBefore);
        return counts;
    }

    private void settle() throws InterruptedException {
        load.awaitProgress(run);
        awaitSessions();
    }

    /** A client learns that its session has expired only when it connects again. */
    private void awaitSessions() throws InterruptedException {
        run.await("all sessions to connect again", run.logs::areAllConnected);
    }

    private void check() throws Exception {
        System.out.println("found: " + load.whilePaused(application::check));
    }

    private void endProcesses() {
        Run.killChildren();
        try {
            ensemble.kill();
        } catch (Exception | AssertionError failure) {
            failure.printStackTrace(System.out);
        }
    }
}
