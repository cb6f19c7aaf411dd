package topologies

// javaExplanations are the codes of Java classes.
var javaExplanations = map[string]string{
	"SL0501": `
A Java class was found, but cannot be what the configuration makes it.

Its class file is damaged, or it does not implement the interface that Flume wants
in this place. Interceptors, serializers and deserializers are named by their
builder, usually a nested class: com.example.Check$Builder.`,

	"SL0502": `
A Java class was found, but Java or Flume's own jars were not.

A plugin needs Java 8 or later, from JAVA_HOME or else PATH, and the jars that it
had under Flume. Set FLUME_HOME to the directory that holds Flume's lib.`,

	"SL0503": `
A Java class needs --allow-exec.

It runs in a child process with sluice's privileges. "sluice agent" allows that by
default. "sluice serve", where definitions also come over the network, does not.
The class path is always the node's own; a definition cannot change it.`,

	"SL0504": `
A component, or a part of one, is a Java class and runs in a JVM.

The message names the jar. sluice starts the JVM as a child process and restarts it
when it fails. The class's properties are passed on as written, so a mistake in
them shows only when it starts. Under "sluice serve" it needs --allow-exec.`,

	"SL0505": `
A part of the Java class path cannot be read.

A jar is damaged or unreadable, or "hadoop classpath" or "hbase classpath" failed.
Java skips such a jar silently, and a plugin that needs one of its classes fails
with NoClassDefFoundError.`,

	"SL0506": `
Flume's own implementation of a component runs in a JVM, in place of sluice's.

A property names a Java class that only Flume's component can use: an HBase or
regex_extractor serializer, a path manager, a Hadoop codec or write format, or a
class for the Kafka client. The same holds for an hdfs.path with a file system that
only Hadoop has. The component then delivers at least once, as it did under Flume,
and needs the same jars. Without that property, sluice's own runs again.`,

	"SL0507": `
A channel is a Java class, so its events are as safe as that class makes them.

A source saves its position, or answers its client, once the class has committed
the put. If the class keeps events in memory, a crash of the agent or of the JVM
loses them, as under Flume. So does a stop before the sinks have taken them all.
sluice's own memory channel loses nothing behind taildir or spooldir, and its file
channel nothing behind any source.`,
}
