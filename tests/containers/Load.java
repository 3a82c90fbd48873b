import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.util.Arrays;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicIntegerArray;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.ZooKeeper;
import org.apache.zookeeper.data.Stat;

/**
 * Sessions of Java's client that each count up the version of a node, and check their history: the version
 * must always be the last acknowledged one, or the next if that write got no answer. Each line of input is
 * answered, once all sessions have written again, by the counts since the last line, and the longest time
 * in which no session has written.
 */
final class Load {
    private static final int SESSIONS = 12;

    private enum Count { ACKNOWLEDGED, NOT_EXECUTED, IN_DOUBT, LOST, EXPIRED }

    private static final AtomicIntegerArray COUNTS = new AtomicIntegerArray(Count.values().length);

    private static final AtomicLong GAP_MS = new AtomicLong();
    private static Long lastWriteNanos;

    /** Standard output, on which the client's logger must not write. */
    private static final PrintStream ANSWERS = System.out;

    private Load() {}

    public static void main(String[] args) throws Exception {
        System.setOut(System.err);
        AtomicInteger[] versions = new AtomicInteger[SESSIONS];
        for (int n = 0; n < SESSIONS; n++) {
            AtomicInteger version = new AtomicInteger();
            versions[n] = version;
            String path = "/load-" + ProcessHandle.current().pid() + "-" + n;
            Thread writer = new Thread(() -> write(args[0], path, version));
            writer.setDaemon(true);
            writer.start();
        }
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        while (input.readLine() != null) {
            int[] before = Arrays.stream(versions).mapToInt(AtomicInteger::get).toArray();
            for (int n = 0; n < SESSIONS; n++) {
                // The first may have been in flight.
                while (versions[n].get() < before[n] + 2) {
                    Thread.sleep(10);
                }
            }
            StringBuilder line = new StringBuilder();
            for (Count count : Count.values()) {
                line.append(count.name().toLowerCase() + "=" + COUNTS.getAndSet(count.ordinal(), 0) + " ");
            }
            ANSWERS.println(line + "gap_ms=" + GAP_MS.getAndSet(0));
        }
    }

    private static void write(String servers, String path, AtomicInteger version) {
        boolean exists = false;
        boolean isUnanswered = false;
        ZooKeeper client = null;
        while (true) {
            try {
                if (client == null) {
                    client = new ZooKeeper(servers, 30_000, event -> {});
                }
                if (!exists) {
                    client.create(path, null, ZooDefs.Ids.OPEN_ACL_UNSAFE, CreateMode.PERSISTENT);
                    exists = true;
                }
                if (isUnanswered) {
                    client.sync(path, (code, at, context) -> {}, null);
                    Stat stat = new Stat();
                    client.getData(path, false, stat);
                    int more = stat.getVersion() - version.getAndSet(stat.getVersion());
                    count(more == 0 ? Count.NOT_EXECUTED : more == 1 ? Count.IN_DOUBT : Count.LOST);
                }
                isUnanswered = true;
                client.setData(path, new byte[100], version.get());
                isUnanswered = false;
                version.incrementAndGet();
                count(Count.ACKNOWLEDGED);
                recordGap();
                Thread.sleep(20);
            } catch (KeeperException.NodeExistsException e) {
                exists = true;
            } catch (KeeperException.ConnectionLossException | KeeperException.SessionMovedException e) {
                // The client connects again by itself.
            } catch (KeeperException.SessionExpiredException e) {
                count(Count.EXPIRED);
                client = null;
            } catch (KeeperException | InterruptedException | IOException e) {
                // A missing node or another version.
                ANSWERS.println("lost: " + e);
                return;
            }
        }
    }

    private static synchronized void recordGap() {
        long now = System.nanoTime();
        if (lastWriteNanos != null) {
            GAP_MS.accumulateAndGet((now - lastWriteNanos) / 1_000_000, Math::max);
        }
        lastWriteNanos = now;
    }

    private static void count(Count count) {
        COUNTS.incrementAndGet(count.ordinal());
    }
}
