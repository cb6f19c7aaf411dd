package topologies

// valueExplanations are the codes of Validate and of topologies/load.
var valueExplanations = map[string]string{
	"SL0100": `
The configuration could not be read at all.

The message says why: no file was given, or a file does not exist, is a directory,
or is not readable by this user. The running configuration is unchanged.`,

	"SL0302": `
A required property is missing.

The message says which. "sluice explain" with the name of the kind lists all of
its properties. Flume drops such a component and runs the rest, so its data does
not flow; sluice stops. As a warning it means that one of several file groups has
no path; the others are read.`,

	"SL0303": `
A number is out of the range that its property allows.

The message gives the range. A number that means nothing (a port of 70000, a
batch of 0 events) would otherwise show up later as something else.`,

	"SL0304": `
A boolean property is neither true nor false.

Flume reads "true", in any case, as true and everything else as false: yes, on
and 1 are false. sluice does the same and says so. Write true or false.`,

	"SL0305": `
A property's value is not one of those allowed.

The message lists the values; case is ignored. Flume drops the component, or fails
at the first event. As a warning it names the feature that Flume turns off for
such a value, as sluice does.`,

	"SL0306": `
A regular expression cannot be compiled.

Patterns are those of java.util.regex. In a properties file a backslash must be
doubled: \\d+ is the pattern \d+. As a warning this says that the pattern uses
syntax that is checked only when the component starts.`,

	"SL0307": `
A character set is not known.

sluice reads and writes, under all their Java names: UTF-8, UTF-16 and UTF-32;
Java's single-byte supersets of ASCII (ISO-8859, windows-125x, KOI8, TIS-620, the
DOS and Mac code pages); GB2312, GBK, MS936, GB18030, Big5, Big5-HKSCS, MS950,
Shift_JIS, windows-31j, EUC-JP, EUC-KR and MS949. Convert others, such as EBCDIC
and ISO-2022, beforehand, for instance with iconv.`,

	"SL0308": `
The path of a taildir file group is probably not what was meant.

It is a directory, a slash, and then a regular expression that the whole
file name has to match: /var/log/app/.*\.log. In the file name, * is not a wildcard.
In the directory it is, as are ? and **, and the rest is literal text.`,

	"SL0309": `
A component would refuse a property when it starts.

The message is the component's own error: an unknown codec or time zone, an
invalid pattern, a missing certificate. The component would retry forever, so the
configuration is refused and the previous one keeps running. As a warning it names
a file that does not exist yet. It also warns of a setting of a Kafka client that
is clamped or ignored.`,

	"SL0320": `
A property has no effect in sluice.

It tunes Flume's internals, such as thread pools or file channel logs, or it
belongs to a feature that is turned off, where Flume ignores it too. The line can
stay, so that Flume can still run the file.`,

	"SL0321": `
sluice does not support what a property asks for.

Running without it would do something other than what was asked, so sluice stops.
The message says what to use, or when to remove the line.`,

	"SL0322": `
A property works, but differs from Flume as the message says.

Nothing has to be done. "sluice explain" with the file lists all such properties.`,

	"SL0330": `
The hdfs sink's defaults make many small files.

Unless told otherwise Flume rolls the file after 10 events, 1024 bytes or 30
seconds, whichever comes first. sluice keeps these defaults, as a file that relies
on them should work the same. Set hdfs.rollCount and hdfs.rollSize to 0 and
hdfs.rollInterval to what suits, such as 300.`,

	"SL0331": `
A memory channel loses events in a crash when its source cannot replay them.

What the channel holds is gone when the process crashes. A taildir or spooldir
source reads it again, as its position advances only after the sinks commit; a
command, a socket or an HTTP client does not. At most "capacity" events are lost.
Use a channel of type file if that is too many.`,

	"SL0332": `
Two components use the same directory or file.

Two sinks that write into one directory can choose the same file name, two sources
cannot consume the same files of one directory, and two taildir sources with one
position file overwrite each other's entries, which Flume or an edit would need.
Give each its own.`,

	"SL0333": `
An exec source runs a command with sluice's privileges.

Under "sluice agent" the command always runs. Under "sluice serve", where
definitions also come over the network, commands run only with --allow-exec.`,

	"SL0334": `
The hdfs sink cannot write to this kind of file system.

It writes to hdfs://, webhdfs://, swebhdfs://, s3a://, s3://, s3n:// and file:///.
For other schemes it runs Flume's own sink in a JVM, if FLUME_HOME has that. Without
Java: for viewfs://, name the cluster behind the mount point; for a server that speaks
S3, use s3a://; or mount it and write to file:///.`,

	"SL0335": `
hdfs.fileType and hdfs.codeC contradict each other.

DataStream writes plain bytes and takes no codec; CompressedStream needs one;
SequenceFile may have one. Flume drops the sink.`,

	"SL0336": `
A path with a date needs the header "timestamp", and nothing sets it.

%Y, %m, %d and the like are filled in from the header, in milliseconds. In Flume a
single event without it blocks the sink forever. Add a timestamp interceptor to
the source, or set hdfs.useLocalTimeStamp to take the time of writing.`,

	"SL0337": `
A source listens on an address that other machines can reach.

Flume's listeners have no authentication, so anyone who reaches the port can send
events. That is often what is wanted, and the source runs. Otherwise listen on
127.0.0.1, or on the address of a private network.`,

	"SL0338": `
Two sources of an agent use the same port.

The second cannot start: Flume retries it every three seconds forever, and sluice
refuses to start. Give it a port of its own. Port 0 takes any free one.`,

	"SL0339": `
A Kafka sink shares its channel with another sink.

A Kafka sink that is alone on a file channel writes each event exactly once into
topics of its own cluster, also when the process is killed: it deduplicates by the
event's offset in the channel. Sinks that share a channel take turns, and what one
of them had begun another may write again: each event arrives at least once. One
sink writes to all partitions of a topic at a time, so that a second adds little.
Into other clusters it is at least once in any case.`,

	"SL0550": `
Flume has left events in a file channel, and they are not imported.

sluice keeps events in its own store, so those in Flume's dataDirs are not delivered.
Stop Flume and the agent, and run "sluice import flume-channel" with the agent's -n, -f,
-c and --data. It only reads Flume's files, and adds no event twice. The warning ends
with the import, or when the files are deleted. If the agent runs with --data, give
validate the same.`,

	"SL0551": `
The agent's store is in a checkpointDir, where Flume can delete it.

Flume empties that directory when its checkpoint is unusable or capacity has changed.
The store is there because --data says so, or because sluice has no other place for it:
checkpointDir is a mount point or its parent is not writable, and there is no writable
dataDirs. If Flume may run again with this configuration, stop the agent, move the store
to a lasting directory outside, and name that with --data.`,

	"SL0552": `
A channel's backlog is not on the disk that its dataDirs names.

All channels of an agent share one store, which lies on one disk. A new one is in the first
of dataDirs. One that exists already stays where it is: stop the agent, and move
the store with mv to the path in the warning. If dataDirs name several disks, leave room for
the whole backlog on the store's, or split the file into an agent for each disk.`,

	"SL0553": `
sluice cannot tell which store an agent should use.

Another store has undelivered events of the agent's sources or channels, or its position in
the journal. That happens when you split or merge files, copy and edit one, or change both
checkpointDir and dataDirs. Nothing has been changed. Run the old configuration until its
channels are empty, or start once with one of the --data choices that the error names.
If the agent has run with another --data, HOME or user, deliver the events of that store
first, or start once with --leave-backlog.
An agent whose store is missing does not start either; its error says what to restore.`,

	"SL0340": `
An hdfs sink writes to the local disk, as its path names no file system.

Such a path is on Hadoop's fs.defaultFS, and this machine has none that is remote.
For HDFS, set HADOOP_CONF_DIR or HADOOP_HOME, put core-site.xml into the directory
of -c, or write hdfs://namenode:8020/flume/events. Write file:///flume/events to
say that a local directory is meant.`,

	"SL0341": `
A component needs something that this machine does not have.

A directory or a command is missing where sluice validate runs. If it is missing
where the agent runs, too, the agent starts, is not ready, and retries the
component until it exists. sluice health says why.`,

	"SL0342": `
A Kafka sink writes events back into the topics that they were read from.

Each event would be read and written again without end. Give the sink a kafka.topic
that the source or channel does not read, also not by a pattern. The header "topic",
in which the reader names its input, overrides kafka.topic if allowTopicOverride is
set to true, if kafka.topic is missing, or under --compat flume.

It is only a warning under --compat flume, and where an interceptor or a selector may
break the loop. A node also refuses a loop through any addresses of its own cluster.
For another cluster, the reader and the sink must name a common bootstrap server;
otherwise the sink only logs a warning once events flow.`,

	"SL0350": `
A component cannot use its remote target.

Only sluice validate --connect reports this. The server could not be reached from
this machine, refused the credentials, or would not take a write; the message has
its answer. An agent with this file would start, report the same cause in sluice
health, keep its events in the channel, and retry.`,

	"SL0351": `
An elasticsearch sink names the transport port 9300.

Flume spoke Elasticsearch's binary transport protocol, which current servers no
longer offer to clients. sluice uses HTTP, and takes host:9300 to mean host:9200.
Write the HTTP port. If that really is 9300, write a URL: http://host:9300.`,

	"SL0352": `
The index name of an elasticsearch sink begins with a header.

Whoever can send events can then write to any index that the sink's user may write
to, except those that begin with a dot. A fixed prefix, as in app-%{header}, keeps
every event within the indexes of that prefix.`,

	"SL0353": `
Several nodes write one Parquet table without a schema.

A column's type follows the first value that a node sees. If one sees 1 and
another 1.5, their files disagree, and Spark cannot read them together. Send the
events to a topic that one sink reads, or give the sink a schema.`,

	"SL0150": `
A YAML topology has the wrong structure.

The expected structure:

    version: 1
    agents:
      a1:
        sources:
          r1: {type: seq, channels: [c1]}
        channels:
          c1: {type: memory}
        sinks:
          k1: {type: logger, channel: c1}

Unknown keys are refused, as they are most often misspelt. "sluice schema" prints
a JSON Schema, with which an editor completes and checks the keys.`,

	"SL0151": `
A reference in a YAML value cannot be resolved.

There are ${env:NAME}, ${env:NAME:-default}, ${sys:key} for -Dkey=value, and
${file:/path} for a secret in a file of at most 64 KiB. $${ is a plain ${. Unlike
in a properties file, where an unknown reference stays as it is, sluice stops.`,

	"SL0152": `
A YAML file is larger or deeper than sluice reads: 1 MiB, 64 levels, 100,000
values.

Values that are repeated by aliases count each time. The limits keep a malicious
file from exhausting memory.`,

	"SL0153": `
A YAML file cannot be parsed.

The position is where the parser failed; the mistake is often a line or two
earlier. Look for a tab in the indentation, a missing space after a colon, or a
quote that is not closed. Pasted text may have Markdown fences or no-break spaces.`,

	"SL0632": `
A YAML value begins with a typographic quote.

Word processors and web pages turn straight quotes into curly ones. YAML takes those
for text, so they end up in the path, topic or header. Write straight quotes. If the
curly ones are meant, put straight ones around them.`,

	"SL0157": `
An agent's placement or an instance count is invalid.

An agent of a cluster has placement: any (the cluster chooses a node, and another
when that one is lost), every (one on each node) or node=NAME (there and nowhere
else). With placement any, instances: 3 runs three copies, each on a different
node. An agent with a file channel stays on the node that has the channel's
content. One that reads a spoolDir in HDFS or S3 has a single instance, since each
would deliver the same files.

With placement: hosts role=web,dc!=ams it runs on every edge host with such
labels. Only its sinks can use this-node:9092.

instances of a sink are further sinks that take from its channel. A sink of a
group, and one that writes to topics, has one.`,

	"SL0158": `
A topic channel is connected in a way that it does not support.

A channel of type topic reads a topic of the cluster, and commits one position
together with the state of one sink. So it has no source, its sink has one instance
and is in no group, and its agent runs on one node at a time. To write a topic to
two places, declare two channels. An iceberg sink takes no other type of channel.`,

	"SL0159": `
A sink that stages its files cannot fail over with a log channel.

A sink that writes to S3, or writes Parquet, bzip2 or LZO, takes events out of its
channel before their file is finished, and only its own node can finish it. Behind a
channel of type topic it commits finished files only, and any node can continue. To
keep the log channel, set the agent's placement to node=NAME or every.`,

	"SL0155": `
YAML and Flume files are mixed, or two files define the same thing.

Several files make one topology when all are YAML and each component is defined in
one of them, or when all are in Flume's form, where later files override earlier
ones.`,

	"SL0156": `
Part of a configuration could not be converted to YAML.

Components that no list names do not run in Flume either and are left out. YAML
supports the references ${env:NAME}, ${sys:key} and ${file:/path}; others stay as
plain text, for you to review. The keys in an S3 URL become references.`,
}
