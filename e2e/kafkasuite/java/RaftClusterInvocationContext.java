package org.apache.kafka.common.test.junit;

import java.util.List;
import org.apache.kafka.common.test.api.ClusterConfig;
import org.apache.kafka.common.test.api.Type;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.AfterTestExecutionCallback;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.Extension;
import org.junit.jupiter.api.extension.TestTemplateInvocationContext;
import sluice.suite.Cluster;

/**
 * Gives a test a cluster of sluice nodes. Kafka's JUnit extension creates its clusters through a class of this
 * name, so this one takes over when it comes first on the class path.
 */
public final class RaftClusterInvocationContext implements TestTemplateInvocationContext {
    private final ClusterConfig config;
    private final Type type;

    public RaftClusterInvocationContext(String method, ClusterConfig config, boolean combined) {
        this.config = config;
        this.type = combined ? Type.CO_KRAFT : Type.KRAFT;
    }

    @Override
    public String getDisplayName(int invocation) {
        return "[" + invocation + "] " + type;
    }

    @Override
    public List<Extension> getAdditionalExtensions() {
        Cluster cluster = new Cluster(config, type);
        BeforeEachCallback start = context -> {
            if (config.isAutoStart()) {
                cluster.start();
            }
        };
        AfterTestExecutionCallback stop = context -> cluster.stop();
        AfterEachCallback stopAfterFailedSetup = context -> cluster.stop();
        return List.of(start, stop, stopAfterFailedSetup, new ClusterInstanceParameterResolver(cluster));
    }
}
