package kinds

const (
	noJava    = "It runs in a JVM if its jars are there; without Java, "
	morphline = noJava + "use regex_extractor, search_replace and static interceptors."
	gone      = "The service behind it is gone; "
)

// missingSources are kinds that people have in their files and that sluice has
// no code for. They are refused unless topologies/javaclass finds their classes.
var missingSources = []*Kind{
	{Category: Source, Name: "jms", Class: "org.apache.flume.source.jms.JMSSource", Meaning: "Reads messages from a JMS queue or topic.", BatchProperty: "batchSize", Note: noJava + "let the broker send to the http source, or read it over AMQP or STOMP with a bridge."},
	{Category: Source, Name: "scribe", Class: "org.apache.flume.source.scribe.ScribeSource", Meaning: "Takes events by Scribe's protocol.", Note: noJava + "use the http source."},
	{Category: Source, Name: "twitter", Class: "org.apache.flume.source.twitter.TwitterSource", Meaning: "Reads a sample of Twitter's messages.", Note: gone + "remove the source."},
	{Category: Source, Name: "avroLegacy", Class: "org.apache.flume.source.avroLegacy.AvroLegacySource", Meaning: "Takes events of Flume 0.9 by Avro RPC.", Note: noJava + "use the http source."},
	{Category: Source, Name: "thriftLegacy", Class: "org.apache.flume.source.thriftLegacy.ThriftLegacySource", Meaning: "Takes events of Flume 0.9 by Thrift RPC.", Note: noJava + "use the http source."},
	{Category: Source, Name: "cloudera.TwitterSource", Class: "com.cloudera.flume.source.TwitterSource", Meaning: "Reads a sample of Twitter's messages (by Cloudera).", Note: gone + "remove the source."},
	{Category: Source, Name: "RabbitMQSource", Class: "com.aweber.flume.source.rabbitmq.RabbitMQSource", Meaning: "Reads a RabbitMQ queue (by AWeber).", Note: noJava + "let a shovel or a small client post to the http source."},
}

var missingSinks = []*Kind{
	{Category: Sink, Name: "irc", Class: "org.apache.flume.sink.irc.IRCSink", Meaning: "Writes events to an IRC channel.", Note: noJava + "write to file_roll and follow the files with a bot."},
	{Category: Sink, Name: "hive", Class: "org.apache.flume.sink.hive.HiveSink", Meaning: "Writes events to Hive tables.", BatchProperty: "batchSize", Note: noJava + "use the hdfs sink with a dated path and an external table over it."},
	{Category: Sink, Name: "morphline_solr", Class: "org.apache.flume.sink.solr.morphline.MorphlineSolrSink", Meaning: "Writes events to Solr through a morphline.", BatchProperty: "batchSize", Note: morphline},
	{Category: Sink, Name: "MorphlineSink", Class: "org.apache.flume.sink.solr.morphline.MorphlineSink", Meaning: "Gives events to a morphline.", BatchProperty: "batchSize", Note: morphline},
	{Category: Sink, Name: "KuduSink", Class: "org.apache.flume.sink.kudu.KuduSink", Aliases: []string{"kudu", "org.apache.kudu.flume.sink.KuduSink"}, Meaning: "Writes events to a Kudu table.", Note: noJava + "write files with the hdfs sink and load them with Impala or Spark."},
	{Category: Sink, Name: "SparkSink", Class: "org.apache.spark.streaming.flume.sink.SparkSink", Meaning: "Lets Spark Streaming pull events (by Spark).", Note: noJava + "let Spark read files, or a topic."},
}

var missingParts = map[Category][]*Kind{
	Interceptor: {
		{Category: Interceptor, Name: "MorphlineInterceptor", Class: "org.apache.flume.sink.solr.morphline.MorphlineInterceptor$Builder", Meaning: "Runs a morphline over each event.", Note: morphline},
	},
}
