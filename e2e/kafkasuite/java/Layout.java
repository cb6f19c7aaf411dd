package sluice.suite;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.apache.kafka.common.config.types.Password;
import org.apache.kafka.common.security.auth.SecurityProtocol;
import org.apache.kafka.common.test.JaasUtils;
import org.apache.kafka.common.test.SslManager;
import org.apache.kafka.common.test.api.ClusterConfig;
import org.apache.kafka.common.test.api.TestKitDefaults;
import org.apache.kafka.common.test.api.Type;

/** The nodes that a test asks for, with their ids, roles, ports and server.properties. */
final class Layout {
    /** Each JVM has a range of ports to itself, so that the port of a stopped node stays free. */
    private static final int FIRST_PORT = Integer.getInteger("sluice.ports.first");
    private static final int PORTS = Integer.getInteger("sluice.ports.count");
    private static int portsTaken;

    static final String ADMIN_LOGIN = "org.apache.kafka.common.security.plain.PlainLoginModule required username=\""
        + JaasUtils.KAFKA_PLAIN_ADMIN + "\" password=\"" + JaasUtils.KAFKA_PLAIN_ADMIN_PASSWORD + "\"";

    final Map<Integer, Node> nodes = new TreeMap<>();
    /** Null unless a listener has TLS. */
    final SslManager certificates;

    private final ClusterConfig config;

    Layout(ClusterConfig config, Type type, int controllerCount, Path dir) {
        this.config = config;
        for (int i = 0; i < config.numBrokers(); i++) {
            node(TestKitDefaults.BROKER_ID_OFFSET + i, dir).clientPort = freePort();
        }
        int firstController = type == Type.CO_KRAFT ? TestKitDefaults.BROKER_ID_OFFSET : TestKitDefaults.CONTROLLER_ID_OFFSET;
        for (int i = 0; i < controllerCount; i++) {
            node(firstController + i, dir).controllerPort = freePort();
        }
        if (type == Type.CO_KRAFT && controllerCount == 1 && nodes.size() > 1) {
            // As the manual says: the only voter, if it is also a broker, otherwise runs standalone.
            nodes.get(firstController).flags.addAll(List.of("--bootstrap", "n" + firstController));
        }
        certificates = hasTls(config.brokerSecurityProtocol()) || hasTls(config.controllerSecurityProtocol()) ? new SslManager() : null;
        Map<String, Object> tls = certificates == null ? Map.of() : certificates.createSslConfig();
        for (Node node : nodes.values()) {
            configure(node, tls);
        }
    }

    private Node node(int id, Path dir) {
        return nodes.computeIfAbsent(id, absent -> new Node(id, dir.resolve("node" + id)));
    }

    List<Node> brokers() {
        return nodes.values().stream().filter(node -> node.clientPort != 0).toList();
    }

    List<Node> controllers() {
        return nodes.values().stream().filter(node -> node.controllerPort != 0).toList();
    }

    private void configure(Node node, Map<String, Object> tls) {
        String clients = config.brokerListenerName().value();
        String controller = config.controllerListenerName().value();
        Properties p = node.properties;
        p.put("node.id", String.valueOf(node.id));
        p.put("log.dirs", IntStream.range(0, node.clientPort == 0 ? 1 : config.numDisksPerBroker())
            .mapToObj(disk -> node.dir.resolve("data" + disk).toString()).collect(Collectors.joining(",")));
        p.put("controller.quorum.voters", controllers().stream()
            .map(voter -> voter.id + "@localhost:" + voter.controllerPort).collect(Collectors.joining(",")));
        p.put("controller.listener.names", controller);
        p.put("listener.security.protocol.map",
            clients + ":" + config.brokerSecurityProtocol() + "," + controller + ":" + config.controllerSecurityProtocol());
        if (node.clientPort != 0) {
            p.put("inter.broker.listener.name", clients);
        }
        setListeners(node);
        if (config.brokerSecurityProtocol() != config.controllerSecurityProtocol()) {
            node.flags.add("--insecure-public"); // consent to replicate over the controllers' weaker listener
        }
        tls.forEach((key, value) -> set(p, key, value));
        if (hasSasl(config.brokerSecurityProtocol())) {
            requireLogin(p, clients, controller);
        }
        p.putAll(config.serverProperties());
        p.putAll(config.perServerOverrideProperties().getOrDefault(node.id, Map.of()));
        p.keySet().removeIf(key -> key.toString().contains(" ")); // one test sets a config's description in place of its name
    }

    /** Sets the node's roles and listeners from its ports. */
    void setListeners(Node node) {
        List<String> roles = new ArrayList<>();
        List<String> listeners = new ArrayList<>();
        if (node.clientPort != 0) {
            roles.add("broker");
            listeners.add(config.brokerListenerName().value() + "://localhost:" + node.clientPort);
        }
        if (node.controllerPort != 0) {
            roles.add("controller");
            listeners.add(config.controllerListenerName().value() + "://localhost:" + node.controllerPort);
        }
        node.properties.put("process.roles", String.join(",", roles));
        node.properties.put("listeners", String.join(",", listeners));
    }

    /** Sets up the two users and the authorizer that the tests expect with SASL. */
    private static void requireLogin(Properties p, String... listeners) {
        p.put("sasl.enabled.mechanisms", "PLAIN");
        p.put("sasl.mechanism.inter.broker.protocol", "PLAIN");
        p.put("sasl.mechanism.controller.protocol", "PLAIN");
        p.put("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
        p.put("super.users", "User:" + JaasUtils.KAFKA_PLAIN_ADMIN);
        String users = String.format(" user_%s=\"%s\" user_%s=\"%s\";", JaasUtils.KAFKA_PLAIN_ADMIN, JaasUtils.KAFKA_PLAIN_ADMIN_PASSWORD,
            JaasUtils.KAFKA_PLAIN_USER1, JaasUtils.KAFKA_PLAIN_USER1_PASSWORD);
        for (String listener : listeners) {
            p.put("listener.name." + listener.toLowerCase() + ".plain.sasl.jaas.config", ADMIN_LOGIN + users);
        }
    }

    /** Sets a property to a value as Kafka's config classes hold it. */
    static void set(Properties p, String key, Object value) {
        if (value instanceof Password password) {
            p.put(key, password.value());
        } else if (value instanceof List<?> list) {
            p.put(key, list.stream().map(String::valueOf).collect(Collectors.joining(",")));
        } else if (value != null) {
            p.put(key, value.toString());
        }
    }

    static boolean hasTls(SecurityProtocol protocol) {
        return protocol.name.endsWith("SSL");
    }

    static boolean hasSasl(SecurityProtocol protocol) {
        return protocol.name.startsWith("SASL");
    }

    private static synchronized int freePort() {
        for (int tries = 0; tries < PORTS; tries++) {
            int port = FIRST_PORT + portsTaken++ % PORTS;
            try {
                new ServerSocket(port, 1, InetAddress.getLoopbackAddress()).close();
                return port;
            } catch (IOException inUse) {
                continue;
            }
        }
        throw new IllegalStateException("no port from " + FIRST_PORT + " on is free");
    }
}
