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

// mappingExplanations are the codes of a mapping file.
var mappingExplanations = map[string]string{
	"SL0520": `
A mapping file replaces an interceptor's Java class with native interceptors.

The mapping file of flume.conf is flume.conf.mapping. The class is not loaded, so it
needs neither Java nor its jar. Its properties have no effect unless the mapping
refers to them as ${this.NAME}. See docs/pipelines/interceptors.md.`,

	"SL0521": `
An entry of a mapping file is incomplete or malformed.

The file has the syntax of a flume.conf. An entry is the lines whose keys begin with
one name of your choice: NAME.class is the interceptor class to replace, NAME.type
the native interceptor, and the other lines are its properties. Entries with the
same class run in the order of the file.`,

	"SL0522": `
An entry of a mapping file replaces nothing.

No interceptor that a source lists has the entry's class as its type. The two must
be equal, including letter case and the final $Builder. Sources, sinks and
serializers cannot be replaced.`,

	"SL0523": `
A mapping file refers to a property that the replaced interceptor does not have.

${this.NAME} is the property NAME of each interceptor that the entry replaces. Set
it in the configuration, or give a default: ${this.NAME:-VALUE}. With an empty
default the line is left out.`,
}

// differenceExplanations are the codes that only sluice validate reports, for a flume.conf.
var differenceExplanations = map[string]string{
	"SL0630": `
A component can treat data differently from Flume, unless it runs with --compat flume.

The note names the case, and what each does in it. Check whether readers of the data
depend on Flume's behaviour. --compat flume restores all such differences at once,
with Flume's defects, and implies --lenient. See docs/reference/flume-differences.md.`,

	"SL0631": `
A component can treat data differently from Flume, even with --compat flume.

Flume's behaviour would lose or repeat events, block the agent or write outside a
sink's path, or it depends on the version of Flume or Java. The note names a setting
if one helps. It never changes the exit code. See docs/reference/flume-differences.md.`,
}

// serverExplanations are the codes of an Apache Kafka node's server.properties.
var serverExplanations = map[string]string{
	"SL0401": `
A line of a server.properties has a value that cannot be used, or contradicts
another line.

The node does not start. Apache Kafka refuses most of these too. Unlike Kafka,
sluice also refuses a ${provider:...} reference that it cannot resolve, since the
literal text could become a password.`,

	"SL0402": `
A server.properties asks for protection that sluice cannot give.

It names a Java class of its own (an authorizer, a callback handler, a principal
builder, a policy), or a way for nodes to log in to each other
that they lack. Running without it would leave the node more open than the file
says, so the node does not start. The message names the replacement.`,

	"SL0403": `
A line of a server.properties is no config of Apache Kafka.

Kafka ignores such a line, and sluice warns. It is an error if the key looks like a
misspelt security config, or like no key at all: that is usually a part of a JAAS
entry or of a PEM block whose line above lacks its final backslash. Such a line is
not shown, since it may hold a secret.`,

	"SL0404": `
A line of a server.properties has no effect.

It tunes something that sluice lacks, such as a thread pool or ZooKeeper, or a flag
overrides it. The line may stay, so that the file still works with Apache Kafka.`,

	"SL0405": `
A line of a server.properties works differently than in Apache Kafka.

The node starts, and prints this message each time. It says what sluice does
instead: for example, it skips a directory on no volume, or never elects a leader
that lacks acknowledged records.`,

	"SL0406": `
The node would not start on this machine, or not without a further flag.

A keystore is missing, log.dirs holds Apache Kafka's data, or a listener that other
machines can reach has no authentication. validate only warns, since a file is often
checked elsewhere, and without the flags that it is run with. sluice serve exits
with 78.`,
}
