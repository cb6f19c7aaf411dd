package kinds

const (
	oldName   = "Flume 1.6's name; also accepted."
	hereServe = "A server of this node's own Kafka port is reached without a socket, unless the client uses TLS or SASL."
)

func bootstrap(old ...string) Property {
	return Property{Name: "kafka.bootstrap.servers", Type: String, Old: old, Meaning: "Bootstrap servers, as comma-separated host:port.", Support: Noted, Note: hereServe}
}

var kafkaIsolation = Property{
	Name: "kafka.consumer.isolation.level", Type: String, Default: "read_committed",
	Flume:   &FlumeDefault{Value: "read_uncommitted", Would: "deliver the records of aborted transactions"},
	Meaning: "Whether records of open and aborted transactions are left out: read_committed or read_uncommitted.",
}

var kafkaIdempotence = Property{
	Name: "kafka.producer.enable.idempotence", Type: String, Default: "true",
	Flume:   &FlumeDefault{Value: "false", Would: "write a batch twice when its acknowledgement is lost"},
	Meaning: "Whether the broker drops the producer's retries of a batch that it has. The default yields to settings and brokers that exclude it.",
}

const groupDefault = " In a flume.conf the default is flume; each YAML pipeline has its own."

// kafkaTarget says which topic and partition an event goes to.
var kafkaTarget = []Property{
	{Name: "defaultPartitionId", Type: Int, Min: 0, Max: maxInt, Meaning: "The partition of events that name none; without it the key decides."},
	{Name: "partitionIdHeader", Type: String, Meaning: "The header that names an event's partition."},
}

var kafkaSource = &Kind{
	Category: Source, Name: "kafka", Class: "org.apache.flume.source.kafka.KafkaSource",
	Abilities: KafkaClient | SetsTimestamp,
	StandIn: StandIn{
		Name: "producer",
		Set:  kafkaServers,
		Keep: "kafka.topics topic groupId topicHeader header.*" + kafkaTuning,
		Drop: kafkaClients,
	},
	Meaning:       "Reads events from Kafka topics as a member of a consumer group.",
	BatchProperty: "batchSize",
	Note:          "Offsets move with the channel's commit and are committed to the group afterwards, so a crash repeats nothing into a file channel.",
	Properties: with(pollableCommon,
		bootstrap(),
		Property{Name: "kafka.topics", Type: String, Old: []string{"topic"}, Meaning: "Comma-separated topics to read."},
		Property{Name: "kafka.topics.regex", Type: Regex, Meaning: "A pattern for the topics to read; it overrides kafka.topics."},
		Property{Name: "kafka.consumer.group.id", Type: String, Old: []string{"groupId"}, Default: "flume", Meaning: "The consumer group." + groupDefault},
		kafkaIsolation,
		Property{Name: "batchSize", Type: Int, Unit: "events", Default: "1000", Min: 1, Max: maxInt, Meaning: "Maximum events per batch."},
		Property{Name: "batchDurationMillis", Type: Duration, Unit: "ms", Default: "1000", Min: 0, Max: maxInt, Meaning: "The longest that a partial batch waits for more records.", Support: Noted, Note: "The first batches after a quiet spell wait less."},
		Property{Name: "useFlumeEventFormat", Type: Bool, Default: "false", Meaning: "Whether values are Flume events in Avro encoding."},
		Property{Name: "setTopicHeader", Type: Bool, Default: "true", Meaning: "Whether a header names the topic that an event came from."},
		Property{Name: "topicHeader", Type: String, Default: "topic", Meaning: "The name of that header."},
		Property{Name: "header.<header>", Type: String, Meaning: "The Kafka header that becomes this event header."},
		Property{Name: "kafka.consumer.*", Type: String, Meaning: "A setting of Kafka's consumer."},
		Property{Name: "topic", Type: String, Meaning: "The old name of kafka.topics.", Support: Noted, Note: oldName},
		Property{Name: "groupId", Type: String, Meaning: "The old name of kafka.consumer.group.id.", Support: Noted, Note: oldName},
		Property{Name: "zookeeperConnect", Type: String, Meaning: "ZooKeeper, as host:port,host:port/chroot. Without kafka.bootstrap.servers, the brokers are looked up there."},
		Property{Name: "migrateZookeeperOffsets", Type: Bool, Default: "true", Meaning: "Whether a group without offsets in Kafka starts at those in ZooKeeper; for a single topic only."},
	),
}

var kafkaSink = &Kind{
	Category: Sink, Name: "kafka", Class: "org.apache.flume.sink.kafka.KafkaSink",
	Abilities: KafkaClient,
	StandIn: StandIn{
		Name: "consumer",
		Set:  kafkaServers,
		Keep: "kafka.topic topic topicHeader timestampHeader partitionIdHeader header.* requiredAcks" + kafkaTuning,
		Drop: kafkaClients,
	},
	Meaning:             "Writes events to Kafka topics.",
	BatchProperty:       "flumeBatchSize",
	CompressionProperty: "kafka.producer.compression.type",
	LingerProperty:      "kafka.producer.linger.ms",
	Note:                "From a file channel into topics of this node every event arrives exactly once; into other clusters at least once.",
	Properties: with(sinkCommon, with(kafkaTarget,
		bootstrap("brokerList"),
		Property{Name: "kafka.topic", Type: String, Old: []string{"topic"}, Default: "default-flume-topic", Meaning: "The topic; it may hold escapes such as %{header}."},
		Property{Name: "allowTopicOverride", Type: Bool, Default: "true", Meaning: "Whether a header may name another topic.", Support: Noted, Note: "The header in which a kafka source or topic channel names its own topic counts only if this property is set, or kafka.topic is not."},
		Property{Name: "topicHeader", Type: String, Default: "topic", Meaning: "The header that names an event's topic."},
		Property{Name: "timestampHeader", Type: String, Meaning: "The header that holds an event's time in ms. Without it, a record that was read from a topic keeps its timestamp."},
		Property{Name: "header.<header>", Type: String, Meaning: "The Kafka header that this event header becomes."},
		Property{Name: "useFlumeEventFormat", Type: Bool, Default: "false", Meaning: "Whether values are Flume events in Avro encoding, with all headers."},
		Property{Name: "flumeBatchSize", Type: Int, Old: []string{"batchSize", "kafka.flumeBatchSize"}, Unit: "events", Default: "100", Min: 1, Max: maxInt, Meaning: "Maximum events per commit; batches are larger where delivery is exactly once."},
		Property{Name: "kafka.flumeBatchSize", Type: Int, Unit: "events", Min: 1, Max: maxInt, Meaning: "Another spelling of flumeBatchSize.", Support: Noted, Note: "The user guide prints it so, and Flume ignores it; sluice takes it."},
		codecWait,
		Property{Name: "kafka.producer.acks", Type: String, Old: []string{"requiredAcks"}, Default: "all", Meaning: "Required acknowledgements: all, 1 or 0.",
			Flume: &FlumeDefault{Value: "1", Would: "lose acknowledged events when a partition's leader fails"}},
		kafkaIdempotence,
		Property{Name: "kafka.producer.*", Type: String, Meaning: "A setting of Kafka's producer."},
		Property{Name: "brokerList", Type: String, Meaning: "The old name of kafka.bootstrap.servers.", Support: Noted, Note: oldName},
		Property{Name: "topic", Type: String, Meaning: "The old name of kafka.topic.", Support: Noted, Note: oldName},
		Property{Name: "batchSize", Type: Int, Unit: "events", Min: 1, Max: maxInt, Meaning: "The old name of flumeBatchSize.", Support: Noted, Note: oldName},
		Property{Name: "requiredAcks", Type: String, Meaning: "The old name of kafka.producer.acks.", Support: Noted, Note: oldName},
	)...),
}

var kafkaChannel = &Kind{
	Category: Channel, Name: "kafka", Class: "org.apache.flume.channel.kafka.KafkaChannel",
	Abilities: KafkaClient,
	StandIn: StandIn{
		Name: "local Kafka topic",
		Set:  kafkaServers + "readSmallestOffset",
		Keep: "kafka.topic topic groupId partitionIdHeader" + kafkaTuning,
		Drop: kafkaClients,
	},
	Meaning: "Keeps events in a Kafka topic, where other agents and clients find them, too.",
	Note:    "At least once. It may have sources alone, or sinks alone. The topic's record format is Flume's.",
	Properties: with(channelCommon, with(kafkaTarget,
		Property{Name: "kafka.bootstrap.servers", Type: String, Old: []string{"brokerList"}, Meaning: "Bootstrap servers, as comma-separated host:port."},
		Property{Name: "kafka.topic", Type: String, Old: []string{"topic"}, Default: "flume-channel", Meaning: "The topic."},
		Property{Name: "kafka.consumer.group.id", Type: String, Old: []string{"groupId"}, Default: "flume", Meaning: "The consumer group of the channel's sinks." + groupDefault},
		kafkaIsolation,
		kafkaIdempotence,
		Property{Name: "parseAsFlumeEvent", Type: Bool, Default: "true", Meaning: "Whether values are Flume events in Avro encoding; false is the body alone, without headers."},
		Property{Name: "kafka.pollTimeout", Type: Duration, Unit: "ms", Old: []string{"pollTimeout"}, Default: "500", Min: 0, Max: maxLong, Meaning: "How long a take waits for events.", Support: Ignored, Note: "Sinks are woken when events come."},
		Property{Name: "kafka.producer.*", Type: String, Meaning: "A setting of Kafka's producer; acks defaults to all."},
		Property{Name: "kafka.consumer.*", Type: String, Meaning: "A setting of Kafka's consumer; auto.offset.reset defaults to earliest."},
		Property{Name: "brokerList", Type: String, Meaning: "The old name of kafka.bootstrap.servers.", Support: Noted, Note: oldName},
		Property{Name: "topic", Type: String, Meaning: "The old name of kafka.topic.", Support: Noted, Note: oldName},
		Property{Name: "groupId", Type: String, Meaning: "The old name of kafka.consumer.group.id.", Support: Noted, Note: oldName},
		Property{Name: "pollTimeout", Type: Duration, Unit: "ms", Min: 0, Max: maxLong, Meaning: "The user guide's name of kafka.pollTimeout.", Support: Ignored, Note: "Sinks are woken when events come."},
		Property{Name: "readSmallestOffset", Type: Bool, Meaning: "Whether a new group begins at the start of the topic.", Support: Noted, Note: "Replaced by kafka.consumer.auto.offset.reset; the default is the start."},
		Property{Name: "zookeeperConnect", Type: String, Meaning: "ZooKeeper, as host:port,host:port/chroot. Without kafka.bootstrap.servers, the brokers are looked up there."},
		Property{Name: "migrateZookeeperOffsets", Type: Bool, Default: "true", Meaning: "Whether a group without offsets in Kafka starts at those in ZooKeeper; for a single topic only."},
		Property{Name: "capacity", Type: Int, Unit: "events", Meaning: "Has no effect on this channel.", Support: Ignored, Note: "A topic has no capacity limit, as in Flume."},
		Property{Name: "transactionCapacity", Type: Int, Unit: "events", Meaning: "Has no effect on this channel.", Support: Ignored, Note: "A topic has no capacity limit, as in Flume."},
	)...),
}
