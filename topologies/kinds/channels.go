package kinds

// channels are the kinds of channels that run.
var channels = []*Kind{
	kafkaChannel,
	logChannel,
	topicChannel,
	{
		Category: Channel, Name: "memory", Class: "org.apache.flume.channel.MemoryChannel",
		Abilities: InMemory,
		Meaning:   "Keeps events in memory: fast, and gone when the process ends.",
		Note:      "A replayable source (docs/start/guarantees.md lists them) advances its position only after the sinks commit, so it loses nothing.",
		Properties: with(channelCommon,
			Property{Name: "capacity", Type: Int, Unit: "events", Default: "100", Min: 1, Max: maxInt, Lenient: true, Meaning: "Maximum events in the channel."},
			Property{Name: "transactionCapacity", Type: Int, Unit: "events", Default: "100", Min: 1, Max: maxInt, Lenient: true, Meaning: oneTransaction},
			Property{Name: "keep-alive", Type: Duration, Unit: "s", Default: "3", Min: 0, Max: maxInt, Lenient: true, Meaning: "How long a put waits for room."},
			Property{Name: "byteCapacity", Type: Long, Unit: "bytes", Min: 0, Max: maxLong, Lenient: true, Meaning: "Maximum bytes of event bodies in the channel; 0 is no limit.", Support: Noted, Note: "Flume's default is 80 % of the Java heap; sluice's is 80 % of 512 MiB."},
			Property{Name: "byteCapacityBufferPercentage", Type: Int, Unit: "%", Default: "20", Min: 0, Max: 100, Lenient: true, Meaning: "The share of byteCapacity that is set aside for headers."},
		),
	},
	{
		Category: Channel, Name: "file", Class: "org.apache.flume.channel.file.FileChannel",
		Abilities: PinsAgent | ExactlyOnce,
		StandIn:   StandIn{Name: "scratch store", Set: fileDirs, Drop: "encryption.*"},
		Meaning:   "Keeps events on disk: what was acknowledged survives a crash.",
		Note:      "Events are stored in sluice's own store, not in Flume's log files; there is no replay at start.",
		Properties: with(channelCommon, with(fileStore,
			Property{Name: "capacity", Type: Int, Unit: "events", Default: "1000000", Min: 1, Max: maxInt, Meaning: "Maximum events in the channel."},
			Property{Name: "keep-alive", Type: Duration, Unit: "s", Default: "3", Min: 0, Max: maxInt, Meaning: "How long a put waits for room."},
		)...),
	},
	{
		Category: Channel, Name: "spillablememory", Class: "org.apache.flume.channel.SpillableMemoryChannel",
		Abilities: PinsAgent,
		StandIn:   StandIn{Name: "scratch store", Set: fileDirs, Drop: "encryption.*"},
		Meaning:   "Keeps events in memory and, when that is full, on disk.",
		Note:      "All events go to the store, with an fsync every second: a process crash loses none, a power failure at most the last second.",
		Properties: with(channelCommon, with(fileStore,
			Property{Name: "memoryCapacity", Type: Int, Unit: "events", Default: "10000", Min: 0, Max: maxInt, Lenient: true, Meaning: "Maximum events in memory; 0 keeps all on disk.", Support: Noted, Note: "The channel holds memoryCapacity and overflowCapacity events together."},
			Property{Name: "overflowCapacity", Type: Int, Unit: "events", Default: "100000000", Min: 0, Max: maxInt, Lenient: true, Meaning: "Maximum events on disk; 0 keeps all in memory."},
			Property{Name: "overflowTimeout", Type: Duration, Unit: "s", Default: "3", Min: 0, Max: maxInt, Lenient: true, Meaning: "How long a put waits for memory before it goes to disk."},
			Property{Name: "overflowDeactivationThreshold", Type: Int, Unit: "%", Default: "5", Min: 0, Max: 100, Lenient: true, Meaning: "How much of the memory has to be free before it is used again.", Support: Ignored, Note: unspilled},
			Property{Name: "byteCapacity", Type: Long, Unit: "bytes", Min: 0, Max: maxLong, Lenient: true, Meaning: "Maximum bytes of event bodies in memory; 0 is no limit.", Support: Ignored, Note: unspilled},
			Property{Name: "byteCapacityBufferPercentage", Type: Int, Unit: "%", Default: "20", Min: 0, Max: 100, Lenient: true, Meaning: "The share of byteCapacity that is set aside for headers.", Support: Ignored, Note: unspilled},
			Property{Name: "avgEventSize", Type: Int, Unit: "bytes", Default: "500", Min: 1, Max: maxInt, Lenient: true, Meaning: "The estimated size of an event.", Support: Ignored, Note: "sluice counts the real sizes."},
			Property{Name: "keep-alive", Type: Duration, Unit: "s", Meaning: "Has no effect on this channel.", Support: Ignored, Note: "Flume takes overflowTimeout, and so does sluice."},
			Property{Name: "capacity", Type: Int, Unit: "events", Meaning: "Has no effect on this channel.", Support: Ignored, Note: "Flume takes memoryCapacity and overflowCapacity, and so does sluice."},
		)...),
	},
}

const unspilled = "Events are stored in the store from the start, so there is nothing to spill."

const oneTransaction = "The largest batch size that sources and sinks may set; unlike Flume, sluice accepts a larger batch from a client."

// fileStore are the properties of Flume's file channel that its spillable
// channel has too.
var fileStore = []Property{
	{Name: "transactionCapacity", Type: Int, Unit: "events", Default: "10000", Min: 1, Max: maxInt, Meaning: oneTransaction},
	{Name: "checkpointDir", Type: Path, Default: "~/.flume/file-channel/checkpoint", Meaning: "Flume's directory for checkpoints.", Support: Noted, Note: "sluice agent without --data keeps a pointer to its store there, and without dataDirs the store beside it; checkpoints themselves are not needed."},
	{Name: "dataDirs", Type: String, Default: "~/.flume/file-channel/data", Meaning: "Flume's directories for its log files, separated by commas.", Support: Noted, Note: "sluice agent without --data makes its store in the first one; sluice import flume-channel copies the events that Flume left there."},
	{Name: "checkpointInterval", Type: Duration, Unit: "ms", Default: "30000", Min: 1, Max: maxLong, Meaning: "How often Flume writes a checkpoint.", Support: Ignored, Note: "There are no checkpoints: a position is written with each commit."},
	{Name: "maxFileSize", Type: Long, Unit: "bytes", Default: "1623195647", Min: 1, Max: maxLong, Meaning: "The size of Flume's log files.", Support: Ignored, Note: "The segments of sluice's store have a size of their own."},
	{Name: "minimumRequiredSpace", Type: Long, Unit: "bytes", Default: "524288000", Min: 0, Max: maxLong, Meaning: "How much space has to be free for the channel to take events.", Support: Noted, Note: "The store has one limit for all channels of a node; it refuses writes before the disk is full."},
	{Name: "useDualCheckpoints", Type: Bool, Default: "false", Meaning: "Whether Flume keeps a second checkpoint.", Support: Ignored, Note: "There are no checkpoints."},
	{Name: "backupCheckpointDir", Type: Path, Meaning: "Flume's directory for the second checkpoint.", Support: Ignored, Note: "There are no checkpoints."},
	{Name: "compressBackupCheckpoint", Type: Bool, Default: "false", Meaning: "Whether Flume's second checkpoint is compressed.", Support: Ignored, Note: "There are no checkpoints."},
	{Name: "checkpointOnClose", Type: Bool, Default: "true", Meaning: "Whether Flume writes a checkpoint when it stops.", Support: Ignored, Note: "There are no checkpoints."},
	{Name: "use-log-replay-v1", Type: Bool, Default: "false", Meaning: "Which replay algorithm Flume uses.", Support: Ignored, Note: "There is no replay."},
	{Name: "use-fast-replay", Type: Bool, Default: "false", Meaning: "Whether Flume replays without its queue.", Support: Ignored, Note: "There is no replay."},
	{Name: "fsyncPerTransaction", Type: Bool, Default: "true", Meaning: "Whether a put is on disk before it is acknowledged.", Support: Noted, Note: "false is the flush policy interval: what was acknowledged in the last fsyncInterval can be lost when the machine stops."},
	{Name: "fsyncInterval", Type: Duration, Unit: "s", Default: "5", Min: 1, Max: maxInt, Meaning: "How often events are synced when fsyncPerTransaction is false."},
	{Name: "compression", Type: Enum, Values: []string{"none", "zstd", "lz4"}, Default: "none", Meaning: "How batches are compressed on disk; sluice's own. It can be changed with events in the channel."},
	{Name: "encryption.activeKey", Type: String, Meaning: "The alias of the key that encrypts; changing it rotates the key.", Support: Noted, Note: "The node's whole store is encrypted, with the key of the first channel that names one, or with --encryption-key-file if that is given."},
	{Name: "encryption.cipherProvider", Type: String, Meaning: "Flume's cipher: AESCTRNOPADDING.", Support: Noted, Note: "sluice uses its own AES-256 ciphers; sluice import flume-channel decrypts Flume's log files."},
	{Name: "encryption.keyProvider", Type: String, Meaning: "Where the keys come from: JCEKSFILE."},
	{Name: "encryption.keyProvider.keyStoreFile", Type: Path, Meaning: "A JCEKS key store with AES keys, as keytool -genseckey makes it."},
	{Name: "encryption.keyProvider.keyStorePasswordFile", Type: Path, Meaning: "The file with the key store's password."},
	{Name: "encryption.keyProvider.keys", Type: List, Meaning: "The aliases of the keys.", Support: Noted, Note: "Every key of the key store is available, listed or not."},
	{Name: "encryption.keyProvider.keys.*", Type: Path, Meaning: "As keys.ALIAS.passwordFile: the file with that key's password, if it is not the key store's."},
	{Name: "encryption.*", Type: String, Meaning: "A setting of a custom key or cipher provider.", Support: Missing, Note: "sluice has only JCEKSFILE and AESCTRNOPADDING; check the spelling, or use --encryption-key-file instead."},
}

// logChannel is sluice's own: what a file channel is for one machine it is for a
// cluster.
var logChannel = &Kind{
	Category: Channel, Name: "log",
	Abilities: NeedsBroker,
	StandIn:   StandIn{Name: "fewer replicas"},
	Meaning:   "Keeps events in the cluster, replicated, so the agent can fail over to another node.",
	Note:      "Events are stored in a dedicated topic and deleted once the sinks commit them. Delivery is at least once.",
	Properties: with(channelCommon,
		Property{Name: "replicas", Type: Int, Default: "-1", Min: -1, Max: 1000, Meaning: "Replication factor; -1 is the cluster's default."},
		Property{Name: "partitions", Type: Int, Default: "1", Min: 1, Max: 10000, Meaning: "How many partitions the events are spread over; with more than one they are unordered."},
	),
}

// topicChannel is sluice's own: it has no source, as producers fill its topic.
var topicChannel = &Kind{
	Category: Channel, Name: "topic",
	Abilities: NeedsBroker | ExactlyOnce,
	StandIn:   StandIn{Name: "local topic", Keep: "topic group"},
	Meaning:   "Reads a topic of the own cluster for one sink, so the agent can fail over to another node.",
	Note:      "Its position is committed together with the sink's state in a replicated topic. Delivery to an hdfs or iceberg sink is exactly once.",
	Properties: with(channelCommon,
		Property{Name: "topic", Type: String, Required: true, Meaning: "The topic to read, with all its partitions. With a leading ^ it is a regular expression for the whole names of several."},
		Property{Name: "start", Type: Enum, Values: []string{"earliest", "latest"}, Default: "earliest", Meaning: "Where to begin in a topic that the channel has never read."},
		Property{Name: "group", Type: String, Meaning: "The consumer group that shows the channel's lag; by default sluice.AGENT.CHANNEL. No consumer may use it."},
	),
}
