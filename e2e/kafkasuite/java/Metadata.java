package sluice.suite;

import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.common.TopicPartitionInfo;
import org.apache.kafka.metadata.LeaderAndIsr;
import org.apache.kafka.metadata.MetadataCache;

/** Answers through Admin the questions with which tests wait for a broker's metadata cache. */
final class Metadata {
    private Metadata() {
    }

    static MetadataCache of(Cluster cluster) {
        return (MetadataCache) Proxy.newProxyInstance(MetadataCache.class.getClassLoader(), new Class<?>[] {MetadataCache.class},
            (Object proxy, Method method, Object[] arguments) -> switch (method.getName()) {
                case "numPartitions" -> partitions(cluster, (String) arguments[0]).map(List::size);
                case "getLeaderAndIsr" -> partitions(cluster, (String) arguments[0]).map(all -> leaderAndIsr(all.get((Integer) arguments[1])));
                case "getAliveBrokerNodes" -> brokers(cluster);
                default -> throw Cluster.insideTheJvm("MetadataCache." + method.getName());
            });
    }

    private static List<org.apache.kafka.common.Node> brokers(Cluster cluster) throws ExecutionException, InterruptedException {
        try (Admin admin = cluster.adminOfRunningBrokers()) {
            return List.copyOf(admin.describeCluster().nodes().get());
        }
    }

    private static Optional<List<TopicPartitionInfo>> partitions(Cluster cluster, String topic) throws InterruptedException {
        try (Admin admin = cluster.adminOfRunningBrokers()) {
            return Optional.of(admin.describeTopics(List.of(topic)).allTopicNames().get().get(topic).partitions());
        } catch (ExecutionException unknown) {
            return Optional.empty();
        }
    }

    private static LeaderAndIsr leaderAndIsr(TopicPartitionInfo partition) {
        return new LeaderAndIsr(partition.leader() == null ? -1 : partition.leader().id(), partition.isr().stream().map(node -> node.id()).toList());
    }
}
