package sluice.suite;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.io.Writer;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.TimeUnit;
import kafka.server.KafkaBroker;
import kafka.server.KafkaConfig;
import org.apache.kafka.metadata.BrokerState;

/** A sluice process that runs from a server.properties. */
final class Node {
    private static final long START_TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(60);

    final int id;
    final Path dir;
    final Properties properties = new Properties();
    /** Flags beside the file. */
    final List<String> flags = new ArrayList<>(List.of("--http", "127.0.0.1:0"));
    /** The port for clients; 0 on a node that is only a controller. */
    int clientPort;
    /** The port for other nodes; 0 on a node that is only a broker. */
    int controllerPort;

    /** Null while the node is stopped. */
    private volatile Process process;

    Node(int id, Path dir) {
        this.id = id;
        this.dir = dir;
    }

    boolean isRunning() {
        return process != null;
    }

    /** Starts the process without waiting for it, since the voters of a new cluster wait for each other. */
    synchronized void launch() {
        if (isRunning()) {
            return;
        }
        Path file = dir.resolve("server.properties");
        List<String> command = new ArrayList<>(List.of(System.getProperty("sluice.binary"), "serve", "--server-properties", file.toString()));
        command.addAll(flags);
        try {
            Files.createDirectories(dir);
            try (Writer out = Files.newBufferedWriter(file)) {
                properties.store(out, null);
            }
            process = new ProcessBuilder(command)
                .redirectErrorStream(true)
                .redirectOutput(ProcessBuilder.Redirect.appendTo(dir.resolve("log").toFile()))
                .start();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Returns once the client port accepts connections. */
    void awaitListening() throws InterruptedException {
        long begun = System.nanoTime();
        while (System.nanoTime() - begun < START_TIMEOUT_NANOS) {
            try {
                new Socket("localhost", clientPort).close();
                return;
            } catch (IOException refused) {
                if (process.waitFor(50, TimeUnit.MILLISECONDS)) {
                    break;
                }
            }
        }
        throw new IllegalStateException("node " + id + " did not start: " + log());
    }

    /** Stops the node as an operator does. */
    synchronized void terminate() {
        if (isRunning()) {
            process.destroy();
            process.onExit().join();
            process = null;
        }
    }

    synchronized void kill() {
        if (isRunning()) {
            process.destroyForcibly().onExit().join();
            process = null;
        }
    }

    String log() {
        try {
            return Files.readString(dir.resolve("log"));
        } catch (IOException e) {
            return "no log: " + e;
        }
    }

    /** Returns the node as tests see a broker. What only a broker in this JVM could answer fails the test. */
    KafkaBroker asBroker(Cluster cluster) {
        return (KafkaBroker) Proxy.newProxyInstance(KafkaBroker.class.getClassLoader(), new Class<?>[] {KafkaBroker.class},
            (Object proxy, Method method, Object[] arguments) -> switch (method.getName()) {
                case "startup" -> {
                    cluster.startBroker(id);
                    yield null;
                }
                case "shutdown" -> {
                    cluster.shutdownBroker(id);
                    yield null;
                }
                case "awaitShutdown" -> null; // shutdown has waited
                case "isShutdown" -> !isRunning();
                case "brokerState" -> isRunning() ? BrokerState.RUNNING : BrokerState.NOT_RUNNING;
                case "boundPort" -> clientPort;
                case "config" -> new KafkaConfig(properties, false);
                case "clusterId" -> cluster.clusterId();
                case "metadataCache" -> Metadata.of(cluster);
                case "equals" -> proxy == arguments[0];
                case "hashCode" -> id;
                case "toString" -> "broker " + id;
                default -> throw Cluster.insideTheJvm("KafkaBroker." + method.getName());
            });
    }
}
