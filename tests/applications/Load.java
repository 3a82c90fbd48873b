import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.ReentrantLock;

/** The thread that makes a program work, round after round. */
final class Load {
    private static final int PAUSE_MS = 250;
    private static final int LONG_PAUSE_MS = 3000;

    private final ReentrantLock turn = new ReentrantLock(true);
    private final AtomicInteger done = new AtomicInteger();
    private final AtomicInteger failed = new AtomicInteger();
    private volatile int pauseMs = PAUSE_MS;

    void start(Application application) {
        var thread = new Thread(() -> work(application), "load");
        thread.setDaemon(true);
        thread.setUncaughtExceptionHandler((ended, error) -> {
            error.printStackTrace(System.out);
            System.exit(1);
        });
        thread.start();
    }

    /** For steps that take minutes, and need the processors themselves. */
    void setLight(boolean isLight) {
        pauseMs = isLight ? LONG_PAUSE_MS : PAUSE_MS;
    }

    int failedRounds() {
        return failed.get();
    }

    /** Waits for two rounds, so that one has begun after this call. */
    void awaitProgress(Run run) throws InterruptedException {
        int goal = done.get() + 2;
        run.await("the load to go on", () -> done.get() >= goal);
    }

    <T> T whilePaused(Callable<T> action) throws Exception {
        Run.require(turn.tryLock(Run.TIMEOUT_S, TimeUnit.SECONDS), "a round of the load does not end");
        try {
            return action.call();
        } finally {
            turn.unlock();
        }
    }

    private void work(Application application) {
        for (int round = 0; ; round++) {
            turn.lock();
            try {
                Thread.sleep(pauseMs);
                application.work(round);
                done.incrementAndGet();
            } catch (Exception error) {
                failed.incrementAndGet();
                System.err.println("Round " + round + " of the load has failed:");
                error.printStackTrace();
            } finally {
                turn.unlock();
            }
        }
    }
}
