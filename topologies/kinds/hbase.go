package kinds

const hbaseNote = "Generated row keys derive from the event's channel position, so a retry overwrites and does not duplicate. An event that HBase can never take becomes a dead letter."

var hbaseCommon = with(sinkCommon,
	Property{Name: "table", Type: String, Required: true, Meaning: "The table, as TABLE or NAMESPACE:TABLE; it must exist."},
	Property{Name: "columnFamily", Type: String, Required: true, Meaning: "The column family; it must exist."},
	Property{Name: "zookeeperQuorum", Type: String, Meaning: "The ZooKeeper servers as HOST:PORT, separated by commas; the default is hbase.zookeeper.quorum of hbase-site.xml, or else localhost."},
	Property{Name: "znodeParent", Type: String, Meaning: "HBase's root znode; the default is zookeeper.znode.parent of hbase-site.xml, or else /hbase."},
	Property{Name: "batchSize", Type: Long, Unit: "events", Default: "100", Min: 1, Max: maxInt, Meaning: "Maximum events per batch."},
	requestWait,
	Property{Name: "serializer", Type: Class, Category: HBaseSerializer, Default: "simple", Meaning: "How an event becomes a row."},
	Property{Name: "coalesceIncrements", Type: Bool, Default: "false", Meaning: "Whether the counter gets one increment per batch instead of one per event."},
	Property{Name: "enableWal", Type: Bool, Default: "true", Meaning: "Whether writes go to HBase's write-ahead log; without it, a crash of a region server loses rows."},
	Property{Name: "timeout", Type: Duration, Unit: "ms", Min: -maxInt, Max: maxInt, Meaning: "Idle timeout of a call to HBase; the default is hbase.rpc.timeout of hbase-site.xml, or else 60000."},
	Property{Name: "kerberosPrincipal", Type: String, Meaning: "The Kerberos principal for HBase; _HOST stands for this machine's name."},
	Property{Name: "kerberosKeytab", Type: Path, Meaning: "The keytab of that principal; without it, the ticket cache of kinit is used."},
)

var hbaseSinks = []*Kind{
	{
		Category: Sink, Name: "hbase", Class: "org.apache.flume.sink.hbase.HBaseSink",
		Abilities: ExactlyOnce,
		StandIn:   StandIn{Name: "elasticsearch sink"},
		Meaning:   "Writes events to an HBase table.", BatchProperty: "batchSize", Note: hbaseNote, Properties: hbaseCommon,
	},
	{
		Category: Sink, Name: "hbase2", Class: "org.apache.flume.sink.hbase2.HBase2Sink",
		Abilities: ExactlyOnce,
		StandIn:   StandIn{Name: "elasticsearch sink"},
		Meaning:   "Writes events to an HBase table, as hbase does.", BatchProperty: "batchSize", Note: hbaseNote, Properties: hbaseCommon,
	},
	{
		Category: Sink, Name: "asynchbase", Class: "org.apache.flume.sink.hbase.AsyncHBaseSink",
		Abilities: ExactlyOnce,
		StandIn:   StandIn{Name: "elasticsearch sink"},
		Meaning:   "Writes events to an HBase table, as hbase does.", BatchProperty: "batchSize", Note: hbaseNote,
		Properties: with(hbaseCommon,
			Property{Name: "maxConsecutiveFails", Type: Int, Default: "10", Meaning: "After how many failures Flume replaces its client.", Support: Ignored, Note: "A failed connection is replaced at once."},
			Property{Name: "async.hbase.zookeeper.quorum", Type: String, Meaning: "Overrides zookeeperQuorum."},
			Property{Name: "async.hbase.zookeeper.znode.parent", Type: String, Meaning: "Overrides znodeParent."},
			Property{Name: "async.*", Type: String, Meaning: "Other settings of the asynchbase library.", Support: Ignored, Note: "sluice does not use that library."},
		),
	},
}

var hbaseSerializers = []*Kind{
	{
		Category: HBaseSerializer, Name: "simple", Class: "org.apache.flume.sink.hbase.SimpleHbaseEventSerializer",
		Aliases: []string{"org.apache.flume.sink.hbase2.SimpleHBase2EventSerializer", "org.apache.flume.sink.hbase.SimpleAsyncHbaseEventSerializer"},
		Meaning: "Writes the body to one column of a new row, and counts the events in one cell.",
		Note:    "A timestamp key ends with -WRITER-POSITION, except with --compat flume: in Flume, the events of one millisecond overwrite each other.",
		Properties: []Property{
			{Name: "rowPrefix", Type: String, Default: "default", Meaning: "The start of each row key."},
			{Name: "suffix", Type: String, Default: "uuid", Meaning: "The rest of the key: uuid, random, timestamp or nano; any other value means uuid."},
			{Name: "payloadColumn", Type: String, Default: "pCol", Meaning: "The column of the body."},
			{Name: "incrementRow", Type: String, Default: "incRow", Meaning: "The row of the counter."},
			{Name: "incrementColumn", Type: String, Default: "iCol", Meaning: "The column of the counter."},
			{Name: "disableIncrement", Type: Bool, Default: "false", Meaning: "Whether the counter is left out.", Support: Noted, Note: "sluice only"},
		},
	},
	{
		Category: HBaseSerializer, Name: "regex", Class: "org.apache.flume.sink.hbase.RegexHbaseEventSerializer",
		Aliases: []string{"org.apache.flume.sink.hbase2.RegexHBase2EventSerializer"},
		Meaning: "Writes each group of a regular expression to a column.",
		Note:    "A body that does not match becomes a dead letter; Flume drops it.",
		Properties: []Property{
			{Name: "regex", Type: Regex, Default: "(.*)", Meaning: "The pattern, which must match the whole body; a dot matches line ends too."},
			{Name: "regexIgnoreCase", Type: Bool, Default: "false", Meaning: "Whether the pattern ignores case."},
			{Name: "colNames", Type: String, Default: "payload", Meaning: "A column for each group, separated by commas; blanks are part of a name."},
			{Name: "rowKeyIndex", Type: Int, Default: "-1", Meaning: "The index in colNames, from 0, of the group that is the row key and is called ROW_KEY; with -1, keys are generated."},
			{Name: "depositHeaders", Type: Bool, Default: "false", Meaning: "Whether each header becomes a column too."},
			{Name: "charset", Type: Charset, Default: "UTF-8", Meaning: "The character set of the body, of the column names and of deposited headers; groups are stored as UTF-8."},
		},
	},
}
