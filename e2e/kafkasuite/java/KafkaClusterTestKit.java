package org.apache.kafka.common.test;

import java.util.HashMap;
import java.util.Map;
import java.util.stream.Collectors;
import kafka.server.KafkaBroker;
import org.apache.kafka.common.test.api.ClusterConfig;
import org.apache.kafka.common.test.api.Type;
import sluice.suite.Cluster;

/**
 * Gives Streams' EmbeddedKafkaCluster a cluster of sluice nodes. It takes over from Kafka's class of this name when it
 * comes first on the class path, and has only the methods that EmbeddedKafkaCluster calls.
 */
public final class KafkaClusterTestKit implements AutoCloseable {
    private final Cluster cluster;

    private KafkaClusterTestKit(ClusterConfig config) {
        cluster = new Cluster(config, Type.CO_KRAFT);
    }

    public static final class Builder {
        private final TestKitNodes nodes;
        private final Map<String, String> properties = new HashMap<>();

        public Builder(TestKitNodes nodes) {
            this.nodes = nodes;
        }

        public Builder setConfigProp(String key, Object value) {
            properties.put(key, value.toString());
            return this;
        }

        public KafkaClusterTestKit build() {
            ClusterConfig config = ClusterConfig.defaultBuilder()
                .setBrokers(nodes.brokerNodes().size())
                .setControllers(nodes.controllerNodes().size())
                .setServerProperties(properties)
                .setPerServerProperties(nodes.brokerNodes().values().stream().collect(Collectors.toMap(TestKitNode::id, TestKitNode::propertyOverrides)))
                .build();
            return new KafkaClusterTestKit(config);
        }
    }

    /** The caller only switches it off. */
    public MockFaultHandler nonFatalFaultHandler() {
        return new MockFaultHandler("unused");
    }

    /** A node formats its directories at its first start. */
    public void format() {
    }

    public void startup() {
        cluster.start();
    }

    public void waitForReadyBrokers() throws InterruptedException {
        cluster.waitForReadyBrokers();
    }

    public String bootstrapServers() {
        return cluster.bootstrapServers();
    }

    public Map<Integer, KafkaBroker> brokers() {
        return cluster.brokers();
    }

    @Override
    public void close() {
        cluster.stop();
    }
}
