import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import org.apache.bookkeeper.client.BKException;
import org.apache.bookkeeper.client.BookKeeper;
import org.apache.bookkeeper.client.BookKeeperAdmin;
import org.apache.bookkeeper.client.api.ReadHandle;
import org.apache.bookkeeper.client.api.WriteHandle;
import org.apache.bookkeeper.conf.ClientConfiguration;
import org.apache.bookkeeper.conf.ServerConfiguration;
import org.apache.bookkeeper.net.BookieId;
import org.apache.bookkeeper.proto.BookieProtocol;

/** BookKeeper: three bookies with automatic recovery. Each ledger is on two of them. */
final class Bookies implements Application {
    private static final int BOOKIES = 3;
    private static final int IN_FLIGHT = 100;
    private static final byte[] PASSWORD = new byte[0];

    /** Those whose one entry was acknowledged. */
    private final Set<Long> ledgers = ConcurrentHashMap.newKeySet();
    private Run run;
    private BookKeeper client;
    private BookKeeperAdmin admin;

    @Override
    public Pattern elected() {
        return Pattern.compile("I'm starting as Auditor Bookie");
    }

    @Override
    public void start(Run run, String servers) throws Exception {
        this.run = run;
        String uri = "zk+hierarchical://" + servers.replace(',', ';') + "/ledgers";
        Run.require(BookKeeperAdmin.initNewCluster(new ServerConfiguration().setMetadataServiceUri(uri)),
            "cannot make a cluster");
        for (int n = 0; n < BOOKIES; n++) {
            String name = "bookie-" + n;
            String file = run.write(name + ".conf", """
                metadataServiceUri=%s
                bookieId=%s
                bookiePort=%d
                advertisedAddress=127.0.0.1
                listeningInterface=lo
                allowLoopback=true
                journalDirectories=%4$s/journal
                ledgerDirectories=%4$s/ledgers
                ledgerStorageClass=org.apache.bookkeeper.bookie.storage.ldb.DbLedgerStorage
                dbStorage_writeCacheMaxSizeMb=16
                dbStorage_readAheadCacheMaxSizeMb=16
                diskUsageThreshold=0.999
                diskUsageWarnThreshold=0.998
                flushInterval=2000
                gcWaitTime=15000
                autoRecoveryDaemonEnabled=true
                """.formatted(uri, name, run.freePort(), run.dir.resolve(name)));
            run.start(name, run.java("org.apache.bookkeeper.server.Main", "-c", file));
        }
        client = new BookKeeper(new ClientConfiguration().setMetadataServiceUri(uri));
        admin = new BookKeeperAdmin(client);
        awaitBookies();
        write(run.size(20000, 200));
    }

    @Override
    public void work(int round) throws Exception {
        write(5);
    }

    @Override
    public List<Step> steps() {
        return List.of(
            Step.operation("a ledger is fenced", this::fence),
            Step.operation("all are read, most are collected", this::collectGarbage),
            Step.failure("the auditor's bookie is killed", this::killAuditor));
    }

    @Override
    public String check() throws Exception {
        var all = List.copyOf(ledgers);
        read(all);
        return "the entries of all " + all.size() + " ledgers";
    }

    @Override
    public List<Figure> figures() {
        return List.of(new Figure("ledgers created a second", true, () -> {
            int count = run.size(10000, 100);
            Set<Long> made = ConcurrentHashMap.newKeySet();
            long start = System.nanoTime();
            forEach(IntStream.range(0, count).boxed().toList(), n -> create().thenCompose(ledger -> {
                made.add(ledger.getId());
                return ledger.closeAsync();
            }));
            double rate = count * 1000 / Run.millisSince(start);
            delete(List.copyOf(made)); // So that each sample finds the same tree.
            return rate;
        }));
    }

    private void fence() throws Exception {
        WriteHandle writer = create().get();
        long id = writer.getId();
        writer.append(entry(id));
        ReadHandle reader = open(id).get();
        Run.require(reader.isClosed() && reader.getLastAddConfirmed() == 0, "the recovery has lost the entry");
        reader.close();
        ledgers.add(id);
        try {
            writer.append(entry(id));
            throw new AssertionError("a fenced ledger has taken an entry");
        } catch (BKException.BKLedgerFencedException expected) {
            Run.require(client.getLedgerMetadata(id).get().getLastEntryId() == 0, "the ledger's end has moved");
        }
    }

    /** Bookies learn of deleted ledgers only by listing all others in ZooKeeper. */
    private void collectGarbage() throws Exception {
        check();
        var deleted = ledgers.stream().filter(id -> id % 20 != 0).sorted().toList();
        long last = deleted.get(deleted.size() - 1);
        var bookies = client.getLedgerMetadata(last).get().getEnsembleAt(0);
        for (BookieId bookie : bookies) {
            Run.require(stores(bookie, last), bookie + " lacks ledger " + last);
        }
        ledgers.removeAll(new HashSet<>(deleted));
        delete(deleted);
        for (BookieId bookie : bookies) {
            run.await("the garbage collection of " + bookie, () -> !stores(bookie, last));
        }
    }

    private boolean stores(BookieId bookie, long ledger) throws Exception {
        var answer = new CompletableFuture<Integer>();
        client.getClientCtx().getBookieClient().readEntry(bookie, ledger, 0,
            (code, id, entry, bytes, context) -> answer.complete(code), null, BookieProtocol.FLAG_NONE);
        return switch (answer.get()) {
            case BKException.Code.OK -> true;
            case BKException.Code.NoSuchLedgerExistsException, BKException.Code.NoSuchEntryException -> false;
            default -> throw BKException.create(answer.get());
        };
    }

    private void killAuditor() throws Exception {
        String auditor = run.logs.leader();
        var lost = BookieId.parse(auditor);
        var recovered = List.copyOf(ledgers);
        var left = new HashSet<>(recovered);
        run.kill(auditor);
        run.await("another auditor", () -> !run.logs.leader().equals(auditor));
        run.await("the recovery of its ledgers", () -> {
            left.removeIf(id -> client.getLedgerMetadata(id).join().getAllEnsembles().values().stream()
                .noneMatch(bookies -> bookies.contains(lost)));
            return left.isEmpty();
        });
        read(recovered);
        run.startAgain(auditor);
        awaitBookies();
    }

    private void awaitBookies() throws InterruptedException {
        run.await("the bookies", () -> admin.getAvailableBookies().size() == BOOKIES);
    }

    private void write(int count) throws Exception {
        forEach(IntStream.range(0, count).boxed().toList(), n -> create().thenCompose(ledger ->
            ledger.appendAsync(entry(ledger.getId())).thenCompose(done -> {
                ledgers.add(ledger.getId());
                return ledger.closeAsync();
            })));
    }

    private void read(List<Long> ids) throws Exception {
        forEach(ids, id -> open(id).thenCompose(ledger -> ledger.readAsync(0, 0)
            .thenAccept(entries -> {
                try (entries) {
                    Run.require(Arrays.equals(entries.getEntry(0).getEntryBytes(), entry(id)), "ledger " + id);
                }
            }).thenCompose(done -> ledger.closeAsync())));
    }

    private void delete(List<Long> ids) throws Exception {
        forEach(ids, id -> client.newDeleteLedgerOp().withLedgerId(id).execute());
    }

    private CompletableFuture<WriteHandle> create() {
        return client.newCreateLedgerOp().withEnsembleSize(2).withWriteQuorumSize(2).withAckQuorumSize(2)
            .withPassword(PASSWORD).execute();
    }

    /** Fences the ledger if it is open. */
    private CompletableFuture<ReadHandle> open(long id) {
        return client.newOpenLedgerOp().withLedgerId(id).withPassword(PASSWORD).withRecovery(true).execute();
    }

    private static byte[] entry(long ledger) {
        return ("the entry of ledger " + ledger).getBytes(StandardCharsets.UTF_8);
    }

    private static <T> void forEach(List<T> items, Function<T, CompletableFuture<Void>> action) throws Exception {
        var room = new Semaphore(IN_FLIGHT);
        var results = new ArrayList<CompletableFuture<Void>>();
        for (T item : items) {
            Run.require(room.tryAcquire(Run.TIMEOUT_S, TimeUnit.SECONDS), "no operation ends");
            results.add(action.apply(item).whenComplete((done, error) -> room.release()));
        }
        CompletableFuture.allOf(results.toArray(CompletableFuture<?>[]::new)).get(Run.TIMEOUT_S, TimeUnit.SECONDS);
    }
}
