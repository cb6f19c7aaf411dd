package topologies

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
