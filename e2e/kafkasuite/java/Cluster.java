package sluice.suite;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import kafka.server.ControllerServer;
import kafka.server.KafkaBroker;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.QuorumInfo;
import org.apache.kafka.clients.consumer.GroupProtocol;
import org.apache.kafka.common.acl.AccessControlEntry;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.test.ClusterInstance;
import org.apache.kafka.common.test.api.ClusterConfig;
import org.apache.kafka.common.test.api.Type;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.server.fault.FaultHandlerException;

/** The cluster of one test. Where Kafka's waits by looking into its brokers, this one asks as a client. */
public final class Cluster implements ClusterInstance {
    /** With fewer, brokers vote too. */
    private static final int DEDICATED_CONTROLLERS = 3;
    private static final long WAIT_TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(60);

    /**
     * Set once the running test has stopped brokers that vote on the metadata, and expects the quorum to go on.
     * Runner then repeats the test with three dedicated controllers, and resets this afterwards.
     */
    static volatile boolean needsDedicatedControllers;

    private final ClusterConfig config;
    private final Type type;
    private final Path dir;
    private final Layout layout;
    private final Map<Integer, KafkaBroker> brokers = new TreeMap<>();
    private boolean started;
    private boolean stopped;

    public Cluster(ClusterConfig config, Type type) {
        this.config = config;
        this.type = needsDedicatedControllers ? Type.KRAFT : type;
        try {
            dir = Files.createTempDirectory("cluster");
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        layout = new Layout(config, this.type, needsDedicatedControllers ? DEDICATED_CONTROLLERS : config.numControllers(), dir);
        for (Node node : layout.brokers()) {
            brokers.put(node.id, node.asBroker(this));
        }
    }

    static UnsupportedOperationException insideTheJvm(String what) {
        return new UnsupportedOperationException("the test reaches into the JVM: " + what);
    }

    @Override
    public Type type() {
        return type;
    }

    @Override
    public ClusterConfig config() {
        return config;
    }

    @Override
    public Map<Integer, KafkaBroker> brokers() {
        return new TreeMap<>(brokers);
    }

    @Override
    public Map<Integer, ControllerServer> controllers() {
        throw insideTheJvm("ControllerServer");
    }

    @Override
    public Set<Integer> controllerIds() {
        return layout.controllers().stream().map(node -> node.id).collect(Collectors.toSet());
    }

    @Override
    public ListenerName clientListener() {
        return config.brokerListenerName();
    }

    @Override
    public ListenerName controllerListenerName() {
        return config.controllerListenerName();
    }

    @Override
    public List<Integer> brokerBoundPorts() {
        return layout.brokers().stream().map(node -> node.clientPort).toList();
    }

    @Override
    public List<Integer> controllerBoundPorts() {
        return layout.controllers().stream().map(node -> node.controllerPort).toList();
    }

    @Override
    public String bootstrapServers() {
        return brokerBoundPorts().stream().map(port -> "localhost:" + port).collect(Collectors.joining(","));
    }

    @Override
    public String bootstrapControllers() {
        return controllerBoundPorts().stream().map(port -> "localhost:" + port).collect(Collectors.joining(","));
    }

    @Override
    public String clusterId() {
        try (Admin admin = admin()) {
            return admin.describeCluster().clusterId().get();
        } catch (ExecutionException | InterruptedException e) {
            throw new IllegalStateException(e);
        }
    }

    @Override
    public Map<String, Object> setClientSslConfig(Map<String, Object> configs) {
        Map<String, Object> all = new HashMap<>(configs);
        if (Layout.hasTls(config.brokerSecurityProtocol())) {
            all.putIfAbsent("security.protocol", config.brokerSecurityProtocol().name);
            all.putAll(layout.certificates.createClientSslConfig());
            all.put("ssl.endpoint.identification.algorithm", "");
            if (Layout.hasSasl(config.brokerSecurityProtocol())) {
                all.putIfAbsent("sasl.mechanism", "PLAIN");
                all.putIfAbsent("sasl.jaas.config", Layout.ADMIN_LOGIN + ";");
            }
        }
        return all;
    }

    @Override
    public Set<GroupProtocol> supportedGroupProtocols() {
        return Set.of(GroupProtocol.CLASSIC, GroupProtocol.CONSUMER);
    }

    @Override
    public Optional<FaultHandlerException> firstFatalException() {
        throw insideTheJvm("the fault handler");
    }

    @Override
    public Optional<FaultHandlerException> firstNonFatalException() {
        throw insideTheJvm("the fault handler");
    }

    @Override
    public void start() {
        if (!started) {
            started = true;
            start(layout.nodes.values());
        }
    }

    private void start(Collection<Node> nodes) {
        nodes.forEach(Node::launch);
        try {
            for (Node node : nodes) {
                if (node.clientPort != 0) {
                    node.awaitListening();
                }
            }
            waitForReadyBrokers();
        } catch (InterruptedException e) {
            throw new IllegalStateException(e);
        }
    }

    @Override
    public boolean started() {
        return started;
    }

    /** Kills the nodes and prints their logs. A node that panicked fails the test. */
    @Override
    public void stop() {
        if (stopped) {
            return;
        }
        stopped = true;
        layout.nodes.values().forEach(Node::kill);
        String logs = layout.nodes.values().stream().map(node -> "--- node " + node.id + "\n" + node.log()).collect(Collectors.joining());
        System.err.print(logs);
        try {
            Utils.delete(dir.toFile());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        if (logs.contains("panic")) {
            throw new AssertionError("a node panicked");
        }
    }

    @Override
    public boolean stopped() {
        return stopped;
    }

    private Node broker(int id) {
        if (!brokers.containsKey(id)) {
            throw new IllegalArgumentException("no broker has id " + id);
        }
        return layout.nodes.get(id);
    }

    @Override
    public void shutdownBroker(int id) {
        boolean combined = broker(id).controllerPort != 0 && layout.nodes.size() > 1;
        boolean lastOfMany = brokers.size() > 2 && aliveBrokers().keySet().equals(Set.of(id));
        if (combined || lastOfMany && layout.controllers().size() < DEDICATED_CONTROLLERS) {
            needsDedicatedControllers = true;
            throw new UnsupportedOperationException("the test needs a quorum that does not depend on its brokers");
        }
        broker(id).terminate();
    }

    @Override
    public void startBroker(int id) {
        start(List.of(broker(id)));
    }

    @Override
    public void restartBroker(int id, Map<String, Object> overrides) {
        shutdownBroker(id);
        overrides.forEach((key, value) -> Layout.set(broker(id).properties, key, value));
        startBroker(id);
    }

    @Override
    public void restartBrokersWithSwappedClientListenerPorts(int firstId, int secondId) {
        Node first = broker(firstId);
        Node second = broker(secondId);
        shutdownBroker(firstId);
        shutdownBroker(secondId);
        int port = first.clientPort;
        first.clientPort = second.clientPort;
        second.clientPort = port;
        layout.setListeners(first);
        layout.setListeners(second);
        start(List.of(first, second));
    }

    @Override
    public void waitForReadyBrokers() throws InterruptedException {
        await("the running brokers are listed", admin ->
            admin.describeCluster().nodes().get().stream().map(node -> node.id()).toList().containsAll(aliveBrokers().keySet()));
    }

    @Override
    public void waitTopicCreation(String topic, int partitions) throws InterruptedException {
        await(topic + " has " + partitions + " partitions", admin ->
            admin.describeTopics(List.of(topic)).allTopicNames().get().get(topic).partitions().size() == partitions && replicated(admin));
    }

    @Override
    public void waitTopicDeletion(String topic) throws InterruptedException {
        await(topic + " is deleted", admin -> !admin.listTopics().names().get().contains(topic) && replicated(admin));
    }

    @Override
    public void waitAcls(AclBindingFilter filter, Collection<AccessControlEntry> entries) throws InterruptedException {
        await("the ACLs are " + entries, admin ->
            admin.describeAcls(filter).values().get().stream().map(AclBinding::entry).collect(Collectors.toSet()).equals(Set.copyOf(entries))
                && replicated(admin));
    }

    @Override
    public void ensureConsistentMetadata() throws InterruptedException {
        await("the running brokers have the metadata", this::replicated);
    }

    /** Reports whether every running broker has all committed metadata. */
    private boolean replicated(Admin admin) throws ExecutionException, InterruptedException {
        QuorumInfo quorum = admin.describeMetadataQuorum().quorumInfo().get();
        return Stream.concat(quorum.voters().stream(), quorum.observers().stream())
            .filter(replica -> aliveBrokers().containsKey(replica.replicaId()))
            .allMatch(replica -> replica.logEndOffset() >= quorum.highWatermark());
    }

    Admin adminOfRunningBrokers() {
        return admin(Map.of("bootstrap.servers",
            layout.brokers().stream().filter(Node::isRunning).map(node -> "localhost:" + node.clientPort).collect(Collectors.joining(","))));
    }

    private interface Condition {
        boolean holds(Admin admin) throws ExecutionException, InterruptedException;
    }

    private void await(String what, Condition condition) throws InterruptedException {
        ExecutionException last = null;
        try (Admin admin = adminOfRunningBrokers()) {
            for (long begun = System.nanoTime(); System.nanoTime() - begun < WAIT_TIMEOUT_NANOS; Thread.sleep(50)) {
                try {
                    if (condition.holds(admin)) {
                        return;
                    }
                } catch (ExecutionException e) {
                    last = e;
                }
            }
        }
        throw new AssertionError("timed out waiting until " + what, last);
    }
}
