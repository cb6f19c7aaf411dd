package topologies

import (
	"slices"
	"strings"
)

// Explain is the long text on a code ("SL0104", in any case): what it means, why
// it matters, what to do.
func Explain(code string) (string, bool) {
	for _, texts := range allExplanations {
		if text, ok := texts[strings.ToUpper(code)]; ok {
			return strings.TrimSpace(text), true
		}
	}
	return "", false
}

var allExplanations = []map[string]string{
	explanations,
	valueExplanations,
	hbaseExplanations,
	groupExplanations,
	serverExplanations,
	tailingExplanations,
	javaExplanations, sqlExplanations,
	mappingExplanations,
	differenceExplanations,
}

// Codes lists all codes, sorted.
func Codes() []string {
	return slices.Sorted(func(yield func(string) bool) {
		for _, texts := range allExplanations {
			for code := range texts {
				if !yield(code) {
					return
				}
			}
		}
	})
}

// explanations holds every code in use. SL01xx are about the file, how its
// components are wired and its topics, SL03xx about values. A number is never used again.
var explanations = map[string]string{
	"SL0101": `
The file has no agent with the requested name.

A Flume file may define several agents. The first word of every key is the agent's
name ("a1" in a1.sources = r1), and -n chooses one of them; names are
case-sensitive. Flume logs a warning and stays idle. sluice stops, since an agent
that does nothing looks exactly like one that works.

Use one of the names that the message lists.`,

	"SL0102": `
The configuration is larger than sluice reads: 8 MiB or 100,000
properties, over all files together.

The limit protects the process from files that are not configurations. Check that
the right file was given. Agents that do not run in the same process can have
files of their own.`,

	"SL0103": `
The file cannot be read as a properties file.

A backslash followed by u begins a Unicode escape and needs exactly four
hexadecimal digits: \u0041. Java, and so Flume, refuses the whole file otherwise.
It happens to Windows paths (C:\users) and to patterns. Double the backslash:
C:\\users. A file with NUL bytes is probably UTF-16 or binary.`,

	"SL0104": `
Nothing reads this property.

The component's type has no property of this name. Property names are
case-sensitive (batchSize, not batchsize), and some need a prefix (hdfs.batchSize,
sink.directory, selector.type). Flume silently ignores such a line and uses the
default, which is why so many running configurations do not do what they say.
sluice ignores it too, but says so.

Correct the name, or remove the line. "sluice explain" with the name of the kind
lists its properties.`,

	"SL0105": `
A key appears twice in one file; the later value wins.

Flume does the same silently. A key that appears in two files is not reported:
there the later file is meant to override the earlier.

Remove one of the two lines.`,

	"SL0106": `
A value ends in what looks like a comment.

In a properties file a comment needs a line of its own. After a value, # and the
words after it are part of the value: "restart = true # yes" is not true,
"capacity = 100 # few" is not a number, and a list gets names that do not exist.
Flume reads them the same way.

Put the comment on the line above.`,

	"SL0571": `
A jdbc channel runs as a file channel.

sluice has no Derby. It keeps the channel's events in its own store, with an fsync
before each acknowledgement. Events that Flume left in Derby are not read, so drain
the channel under Flume before you switch.`,

	"SL0570": `
A key or a value has a character that cannot be seen.

Text copied from a web page or a chat often has no-break, ideographic or zero-width
spaces. They look like a space or like nothing, but they are part of the key or
value: a path or a topic then names something else. Flume reads them the same way.

Retype the line. If the character is meant, write it as an escape, such as \u00a0
(in YAML, between double quotes).`,

	"SL0107": `
A line belongs to no agent, or names no property.

Every key begins with the name of an agent and a dot: a1.sources.r1.type. A line
without one is ignored, in Flume too. The exception is a key that values refer
to, such as PORT in ${PORT} or base.dir in ${base.dir}.`,

	"SL0108": `
A key has no value.

Flume records an error, ignores the line and uses the default. An empty string
cannot be set in a properties file. Remove the line, or give it a value.`,

	"SL0109": `
The second segment of a key is invalid, or the key ends at the component's name.

After the agent comes sources, channels, sinks, sinkgroups or configfilters, then
the name of a component, then a property: a1.sources.r1.type. Flume ignores other
lines. The usual mistake is the singular: a1.source.r1.type.`,

	"SL0110": `
A list names a component that has no properties.

Flume drops the name and runs the rest of the agent, so part of the data does not
flow. sluice stops and says so; with --lenient it does as Flume does. Correct the
name in the list or in the component's properties: names are case-sensitive.`,

	"SL0111": `
A component or an interceptor has no type.

Flume drops the component and runs the rest. sluice stops; with --lenient it does
as Flume does. Add a line that ends in .type.`,

	"SL0112": `
A source or a sink names a channel that its agent does not have.

Flume takes an unknown channel off the list of a source that has others, and
drops a source or a sink that has none left, with no more than a warning in the
log. Where a component is lost sluice stops; with --lenient it does as Flume
does. Declare the channel in <agent>.channels, or correct the name.`,

	"SL0113": `
A source has no channels, or a sink no channel.

A source says "channels", as it may have several; a sink says "channel", as it
drains exactly one. Confusing the two is the usual reason. Flume drops the
component. sluice stops; with --lenient it does as Flume does.`,

	"SL0114": `
Names in a list are separated by spaces, and a comma is part of a name.

"k1, k2" are the names "k1," and "k2". Flume does not find the first and drops
it. sluice stops where a component is lost; with --lenient it does as Flume does.
Remove the commas. (File channels are the exception: dataDirs is a list with
commas.)`,

	"SL0115": `
A component has properties and is in no list.

Only what <agent>.sources, .channels, .sinks, .sinkgroups and .configfilters name
is run; Flume ignores the rest silently. Add the name to its list, or remove the
lines.`,

	"SL0116": `
An agent has no component that can run.

An agent needs a channel, and a source or a sink that uses it. Flume drops the
agent and keeps an idle process. sluice stops in every mode. Other messages on
the same file say why its components were dropped.`,

	"SL0118": `
The agent has sources and no sinks, or sinks and no sources.

That makes sense only with a channel that others fill or drain. With any other
channel the sources stop as soon as it is full. Flume warns, too.`,

	"SL0119": `
A name appears twice in a list.

The component runs once, in Flume as in sluice. Perhaps another name was meant.`,

	"SL0120": `
A sink group names a sink that does not exist or was dropped.

Flume leaves it out of the group, and sluice does the same. The group may then
have no sink to fail over to. Correct the name: names are case-sensitive.`,

	"SL0121": `
A sink is in two groups.

A sink can have one processor only. The first group in the file keeps it, the
second goes without. In Flume the order is undefined.`,

	"SL0122": `
A sink group has no sink that can run.

Flume drops the group and runs its sinks on their own, if they are usable
otherwise. sluice stops; with --lenient it does as Flume does. The group's sinks
are listed in <agent>.sinkgroups.<group>.sinks, separated by spaces.`,

	"SL0123": `
The processor of a sink group does not suit the number of its sinks.

load_balance needs two sinks, default takes one. Flume then loses the group
together with its sinks, as it has already taken them out of those that run on
their own; the channel fills up. sluice runs a single sink on its own, and
stops for several sinks under default. --compat flume does as Flume does.`,

	"SL0124": `
A sink group has no processor.type.

Flume's guide says that the default is "default"; in truth Flume loses the group
together with its sinks, and the channel fills up. sluice runs a single sink on
its own and stops when there are several, since it cannot know whether failover
or load_balance was meant. --compat flume does as Flume does.`,

	"SL0125": `
A component has an unknown type.

A type is an alias such as netcat, memory or hdfs, or the full name of one of
Flume's classes; case is ignored. Any other name is a Java class, in exact case.
sluice looks for it where Flume does: in $FLUME_HOME/lib, -C, FLUME_CLASSPATH and
the plugins.d directories. The message lists them; see docs/pipelines/java-plugins.md.

Flume throws the whole configuration away for one unknown class of a source,
channel or sink and exits with code 0. sluice exits with 78. For an unknown
interceptor or selector Flume drops the source and runs the rest. For an unknown
alias so does sluice when it is asked to, with --lenient or --compat flume.`,

	"SL0126": `
sluice has no implementation of this Flume type.

Most such types run in a JVM if Flume's jar for them is on the class path. The message
says where sluice looked, or what to use in its place. It is an error in every mode:
leaving out a source or a sink would lose its data without anybody noticing.`,

	"SL0127": `
A batch of this source or sink does not fit into a transaction of its channel.

The component's batch size, set or by default, must not be above the channel's
transactionCapacity. Flume drops the component, with one line about incompatible
settings in its log. sluice stops; with --lenient it does as Flume does. Raise
transactionCapacity, or lower the batch size.`,

	"SL0128": `
A multiplexing selector names a channel that its source does not have.

All channels in selector.mapping, selector.default and selector.optional must
also be in the source's channels. Flume drops the source. sluice stops; with
--lenient it does as Flume does.`,

	"SL0129": `
selector.optional names a channel that its source does not have.

In Flume every event then fails with a NullPointerException. sluice leaves the
name out. Correct it, or add it to the source's channels.`,

	"SL0130": `
A reference in a value cannot be resolved, so it is kept as literal text.

${env:NAME} is an environment variable, ${sys:key} an option -Dkey=value, ${key}
another property of the files, ${filter['key']} a config filter. Flume leaves what
it cannot resolve, and so does sluice. A default can follow: ${env:PORT:-4444}.
$${x} is the text ${x}. The form ${NAME} reads the environment only with
-DpropertiesImplementation=org.apache.flume.node.EnvVarResolverProperties.`,

	"SL0131": `
A value cannot be resolved: its references are circular, nested too deep, or
expand to too much text.

The limits are 16 levels and 8 MiB over the whole configuration. Flume fails on a
cycle and has no limits; it also finds ${key} by chance only, depending on the
order of a hash table.`,

	"SL0132": `
A config filter cannot be used, or does not know a key.

sluice has the filters env and external. external runs its command with the key
as last argument and takes the first line that it prints; validate does not run
commands. A key that is not found stays in the value as it is, as in Flume. The
hadoop filter and your own classes run in a JVM; see docs/pipelines/java-plugins.md.`,

	"SL0134": `
The file is not UTF-8, so it is read as ISO-8859-1.

Flume 1.10 and 1.11 read all files as ISO-8859-1, older ones by the locale. sluice
reads UTF-8, and falls back for the whole file when that is not possible.`,

	"SL0135": `
The file begins with a byte order mark.

Editors on Windows write it. Flume treats it as part of the first key, and the
first line has no effect. sluice skips it.`,

	"SL0137": `
A line of a block-style configuration cannot be parsed.

The block style:

    agent.sources {
      source1.type = exec
      source1.command = tail -F /var/log/app.log
    }
    agent.channels {
      channel1.type = memory
    }
    agent.sinks {
      sink1.type = logger
    }
    agent.sources(source1).channels(channel1)
    agent.sinks(sink1).channels(channel1)

The components of a block need no list. Flume itself does not read this form;
"sluice convert" turns it into YAML.`,

	"SL0138": `
In a block-style configuration a sink says "channels".

Some articles write it that way. A sink drains one channel, and Flume's word is
"channel"; in blocks sluice takes either. In a properties file it is an error, as
there Flume would drop the sink.`,

	"SL0140": `
A multiplexing selector has no default.

An event whose header is missing, or matches no mapping, goes nowhere: it is
dropped by rule, in Flume without a trace. sluice counts it. Add
selector.default to keep such events.`,

	"SL0141": `
A failover priority is invalid or used twice.

The sink with the highest number goes first. A priority must be a whole number
and belong to one sink only. In Flume the second of two equal ones is left out,
in the order of a hash table; sluice goes by the order of the group's list.`,

	"SL0142": `
A channel has neither source nor sink.

Either its name is misspelt elsewhere, or the components that used it were
dropped. Flume leaves such a channel out, and so does sluice.`,

	"SL0143": `
A channel has sources and no sink.

It fills up, and then its sources block; a source with several channels stops for
all of them. Add a sink, or take the channel off the source.`,

	"SL0144": `
Under compat=flume a logger sink gets no properties.

Because of a defect Flume ignores everything that is set for its logger sink, such
as maxBytesToLog. sluice honours it, unless it was asked for Flume's defects.`,

	"SL0145": `
The configuration has more diagnostics than are shown.

After 2000 diagnostics only the first error of each agent is added. Correct what
is shown, and validate again.`,

	"SL0160": `
A topic name is invalid.

A topic name has at most 249 letters, digits, dots, underscores and dashes. Names
that begin with two underscores are reserved for internal topics.`,

	"SL0161": `
A topic property has an invalid value.

partitions and replicas must be at least 1. An existing topic can get more
partitions and never fewer: the records of the others would be lost. scale can
only be "ordered". What is left out is the node's default for a new topic, and is
unchanged for an existing one.`,

	"SL0162": `
A topic has no such config.

configs takes Kafka's own names, such as retention.ms, cleanup.policy or
max.message.bytes. Names are case-sensitive. A name that is not known is refused
rather than kept: it would do nothing.`,

	"SL0163": `
A topic config has an invalid value.

The message says what it may be. Times are in ms and sizes in bytes, without
units: retention.ms: 86400000.`,

	"SL0164": `
A topic config has no effect in sluice.

It tunes something that Kafka has and sluice lacks, such as index files or remote
storage. The value is stored and shown, so that tools which copy configs work.
The line can be removed.`,

	"SL0165": `
A schema under schemas is not valid.

Its type is avro, protobuf or json, and its text stands under schema. Each
imported file or named type needs a line under references, with its subject.
Declare a schema before those that reference it.`,

	"SL0301": `
A value must be a number and is not.

Numbers have no units, no separators and no trailing comments: 1000, not 1k, 1.000
or "1000 # few". Flume drops the component, except where it catches the mistake
and uses the default.`,

	"SL0310": `
A channel's transactionCapacity is above its capacity.

A transaction could then never fill. Flume refuses the channel, and every source
and sink on it goes with it. Both are 100 for a memory channel unless set, so
raising only transactionCapacity is the usual mistake. A file channel has 10000 for
a transaction, so a small capacity is one; it works in sluice, and this is a
warning. Raise capacity; it should hold several transactions.`,
}
