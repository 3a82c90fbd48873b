import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Pattern;
import org.apache.helix.AccessOption;
import org.apache.helix.HelixManager;
import org.apache.helix.HelixManagerFactory;
import org.apache.helix.InstanceType;
import org.apache.helix.constants.InstanceConstants.InstanceOperation;
import org.apache.helix.controller.rebalancer.DelayedAutoRebalancer;
import org.apache.helix.controller.rebalancer.strategy.CrushEdRebalanceStrategy;
import org.apache.helix.manager.zk.ZKHelixAdmin;
import org.apache.helix.model.ExternalView;
import org.apache.helix.model.IdealState;
import org.apache.helix.model.InstanceConfig;
import org.apache.helix.model.OnlineOfflineSMD;
import org.apache.helix.zookeeper.datamodel.ZNRecord;
import org.apache.zookeeper.data.Stat;

/** Two controllers and three participants. Each partition is online at one of them. */
final class Helix implements Application {
    private static final String CLUSTER = "story";
    private static final List<String> PARTICIPANTS = List.of("participant_0", "participant_1", "participant_2");
    private static final int RESOURCE_PARTITIONS = 200;

    private final List<String> resources = new ArrayList<>();
    private final Set<Integer> properties = ConcurrentHashMap.newKeySet();
    private Run run;
    private ZKHelixAdmin admin;
    private HelixManager manager;
    private int largeNodeSeed;

    @Override
    public Pattern elected() {
        // Only the leader has this timer. "Acquired leadership" is logged more than once.
        return Pattern.compile("Start StatusDumpTask");
    }

    @Override
    public void start(Run run, String servers) throws Exception {
        this.run = run;
        admin = new ZKHelixAdmin.Builder().setZkAddress(servers).build();
        admin.addCluster(CLUSTER);
        admin.addStateModelDef(CLUSTER, OnlineOfflineSMD.name, OnlineOfflineSMD.build());
        for (String name : PARTICIPANTS) {
            admin.addInstance(CLUSTER, InstanceConfig.toInstanceConfig(name));
            run.start(name, run.java(HelixParticipant.class.getName(), servers, CLUSTER, name));
        }
        for (String name : List.of("controller-0", "controller-1")) {
            run.start(name, run.java("org.apache.helix.controller.HelixControllerMain",
                "--zkSvr", servers, "--cluster", CLUSTER, "--controllerName", name));
        }
        manager = HelixManagerFactory.getZKHelixManager(CLUSTER, "client", InstanceType.ADMINISTRATOR, servers);
        manager.connect();
        var data = manager.getHelixDataAccessor();
        run.await("the participants", () -> data.getChildNames(data.keyBuilder().liveInstances()).size() == 3);
        // The figures take a dozen rebalances.
        int partitions = run.mode == Run.Mode.FIGURES ? 2000 : run.size(10000, 400);
        while (resources.size() * RESOURCE_PARTITIONS < partitions) {
            resources.add("resource-" + resources.size());
            addResource(resources.get(resources.size() - 1), RESOURCE_PARTITIONS);
        }
        awaitOnline(PARTICIPANTS);
        storeLargeNode();
    }

    /** Stores a property, and has a new resource brought online and dropped. */
    @Override
    public void work(int round) throws Exception {
        var record = new ZNRecord("round-" + round);
        if (!manager.getHelixPropertyStore().set("/" + record.getId(), record, AccessOption.PERSISTENT)) {
            throw new IllegalStateException("the property was not stored");
        }
        properties.add(round);
        addResource(record.getId(), 1);
        try {
            run.await(record.getId(), () -> holders(record.getId(), 1) != null);
        } finally {
            admin.dropResource(CLUSTER, record.getId());
        }
    }

    @Override
    public List<Step> steps() {
        return List.of(
            Step.operation("a large node is replaced", this::storeLargeNode),
            Step.failure("the controller's session expires", this::pauseController),
            Step.failure("a participant is killed, and returns", this::killParticipant));
    }

    @Override
    public String check() throws Exception {
        awaitOnline(PARTICIPANTS);
        var store = manager.getHelixPropertyStore();
        for (int round : properties) {
            Run.require(store.exists("/round-" + round, AccessOption.PERSISTENT), "no property of round " + round);
        }
        var stat = new Stat();
        Run.require(largeRecord().equals(store.get("/large", stat, AccessOption.PERSISTENT)), "the large node differs");
        return "all %d partitions online, all %d properties, and a compressed node of %d bytes"
            .formatted(resources.size() * RESOURCE_PARTITIONS, properties.size(), stat.getDataLength());
    }

    @Override
    public List<Figure> figures() {
        return List.of(new Figure("rebalance off a participant and back, ms", false, () -> {
            long start = System.nanoTime();
            setEnabled(false);
            awaitOnline(PARTICIPANTS.subList(1, 3));
            setEnabled(true);
            awaitOnline(PARTICIPANTS);
            return Run.millisSince(start);
        }));
    }

    private void setEnabled(boolean isEnabled) {
        var operation = isEnabled ? InstanceOperation.ENABLE : InstanceOperation.DISABLE;
        admin.setInstanceOperation(CLUSTER, PARTICIPANTS.get(0), operation);
    }

    private void pauseController() throws Exception {
        String controller = run.logs.leader();
        int expiries = run.logs.counts().expiries();
        run.signal(controller, "STOP");
        run.await("another controller", () -> !run.logs.leader().equals(controller));
        run.signal(controller, "CONT");
        run.await("the controller to learn of it", () -> run.logs.counts().expiries() > expiries);
    }

    private void killParticipant() throws Exception {
        run.kill(PARTICIPANTS.get(0));
        awaitOnline(PARTICIPANTS.subList(1, 3));
        run.startAgain(PARTICIPANTS.get(0));
        awaitOnline(PARTICIPANTS);
    }

    private void addResource(String name, int partitions) {
        var state = new IdealState(name);
        state.setNumPartitions(partitions);
        state.setReplicas("1");
        state.setStateModelDefRef(OnlineOfflineSMD.name);
        state.setRebalanceMode(IdealState.RebalanceMode.FULL_AUTO);
        state.setRebalancerClassName(DelayedAutoRebalancer.class.getName());
        state.setRebalanceStrategy(CrushEdRebalanceStrategy.class.getName());
        for (int n = 0; n < partitions; n++) {
            state.setPreferenceList(name + "_" + n, List.of());
        }
        admin.addResource(CLUSTER, name, state);
    }

    /** Waits until each resource is spread over these participants, and no transition is left. */
    private void awaitOnline(List<String> participants) throws InterruptedException {
        var data = manager.getHelixDataAccessor();
        run.await("all partitions at " + participants, () ->
            resources.stream().allMatch(resource -> isSpread(resource, participants))
                && participants.stream().allMatch(name -> data.getChildNames(data.keyBuilder().messages(name)).isEmpty()));
    }

    /** Helix's shares are only roughly even. */
    private boolean isSpread(String resource, List<String> participants) {
        List<String> holders = holders(resource, RESOURCE_PARTITIONS);
        int least = RESOURCE_PARTITIONS / participants.size() * 3 / 4;
        return holders != null && participants.containsAll(holders)
            && participants.stream().allMatch(name -> Collections.frequency(holders, name) >= least);
    }

    /** The participant of each partition, or null unless each is online at exactly one. */
    private List<String> holders(String resource, int partitions) {
        ExternalView view = admin.getResourceExternalView(CLUSTER, resource);
        var holders = new ArrayList<String>();
        for (int n = 0; n < partitions; n++) {
            Map<String, String> states = view == null ? null : view.getStateMap(resource + "_" + n);
            var online = states == null ? List.<String>of()
                : states.keySet().stream().filter(name -> states.get(name).equals("ONLINE")).toList();
            if (online.size() != 1) {
                return null;
            }
            holders.addAll(online);
        }
        return holders;
    }

    private void storeLargeNode() {
        largeNodeSeed++;
        Run.require(manager.getHelixPropertyStore().set("/large", largeRecord(), AccessOption.PERSISTENT),
            "the large node was not stored");
    }

    /** Some megabytes, which Helix compresses to a little less than {@code jute.maxbuffer}. */
    private ZNRecord largeRecord() {
        var record = new ZNRecord("large");
        var random = new Random(largeNodeSeed);
        for (int n = 0; n < 65000; n++) {
            record.setSimpleField("the segment with the number " + n, Long.toHexString(random.nextLong()));
        }
        return record;
    }
}
