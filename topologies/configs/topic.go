package configs

import (
	"math"
	"strings"
	"time"
)

const longMax = "9223372036854775807"

// Topic is the table of the configs of topics.
var Topic = join(topicHonoured, topicSchemas, topicThrottles, topicTiering, topicNoEffect, topicRefused)

var topicHonoured = Table{
	{Name: "cleanup.policy", Type: List, Default: "delete", Values: []string{"compact", "delete"}, Empty: true,
		Doc:      "What becomes of old records: delete drops them by age and size, compact keeps the latest of each key. Both may be named; with neither all are kept.",
		Synonyms: from("log.cleanup.policy")},
	{Name: "compression.gzip.level", Type: Int, Default: "-1", Min: -1, Max: 9,
		Doc: "The level at which the broker recompresses for compression.type=gzip.", Synonyms: from("compression.gzip.level")},
	{Name: "compression.lz4.level", Type: Int, Default: "9", Min: 1, Max: 17,
		Doc: "The level at which the broker recompresses for compression.type=lz4.", Synonyms: from("compression.lz4.level")},
	{Name: "compression.type", Type: String, Default: "producer", Values: []string{"uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"},
		Doc: "The codec that batches are stored with; producer keeps the one they come with.", Synonyms: from("compression.type")},
	{Name: "compression.zstd.level", Type: Int, Default: "3", Min: -131072, Max: 22,
		Doc: "The level at which the broker recompresses for compression.type=zstd.", Synonyms: from("compression.zstd.level")},
	{Name: "delete.retention.ms", Type: Long, Default: "86400000", Max: math.MaxInt64,
		Doc: "How long a compacted topic keeps a tombstone.", Synonyms: from("log.cleaner.delete.retention.ms")},
	{Name: "errors.deadletterqueue.group.enable", Type: Boolean, Default: "false", Doc: "Whether share groups may write their dead letters to the topic."},
	{Name: "flush", Type: String, Form: &Form{flushPolicy, "always, os or interval:D such as interval:10ms"},
		Doc: "When a batch is acknowledged: always (it is on disk), interval:D or os (sooner; a power failure may lose the newest). Empty: the node's policy. Kafka has no such config."},
	{Name: "flush.messages", Type: Long, Default: longMax, Min: 1, Max: math.MaxInt64,
		Doc: "Any value but the default makes the topic fsync before every acknowledgement, as it does anyway unless flush or --flush is weaker.", Synonyms: from("log.flush.interval.messages")},
	{Name: "flush.ms", Type: Long, Default: longMax, Max: math.MaxInt64,
		Doc: "The longest time before an acknowledged record is fsynced. It only tightens flush or --flush; by default every acknowledgement follows an fsync.", Synonyms: from("log.flush.interval.ms")},
	{Name: "max.compaction.lag.ms", Type: Long, Default: longMax, Min: 1, Max: math.MaxInt64,
		Doc: "Maximum time before a record is compacted.", Synonyms: from("log.cleaner.max.compaction.lag.ms")},
	{Name: "max.decompressed.message.bytes", Type: Int, Default: "2147483639", Min: 1, Max: 2147483639,
		Doc: "The largest record that a compressed batch may hold, in bytes after decompression.", Synonyms: from("max.decompressed.message.bytes")},
	{Name: "max.message.bytes", Type: Int, Default: "1048588", Max: math.MaxInt32,
		Doc: "The largest batch that the topic takes, in bytes after compression.", Synonyms: from("message.max.bytes")},
	{Name: "message.timestamp.after.max.ms", Type: Long, Default: "3600000", Max: math.MaxInt64,
		Doc: "How far a record's timestamp may be ahead of the broker's clock. Only for CreateTime.", Synonyms: from("log.message.timestamp.after.max.ms")},
	{Name: "message.timestamp.before.max.ms", Type: Long, Default: longMax, Max: math.MaxInt64,
		Doc: "How far a record's timestamp may be behind the broker's clock. Only for CreateTime.", Synonyms: from("log.message.timestamp.before.max.ms")},
	{Name: "message.timestamp.type", Type: String, Default: "CreateTime", Values: []string{"CreateTime", "LogAppendTime"},
		Doc: "Whether a record's timestamp is the producer's or the broker's.", Synonyms: from("log.message.timestamp.type")},
	{Name: "min.cleanable.dirty.ratio", Type: Double, Default: "0.5", Max: 1,
		Doc: "The uncompacted share of a log at which compaction starts.", Synonyms: from("log.cleaner.min.cleanable.ratio")},
	{Name: "min.compaction.lag.ms", Type: Long, Default: "0", Max: math.MaxInt64,
		Doc: "How long a record is safe from compaction.", Synonyms: from("log.cleaner.min.compaction.lag.ms")},
	{Name: "min.insync.replicas", Type: Int, Default: "1", Min: 1, Max: math.MaxInt32,
		Doc: "How many replicas must have a batch before acks=all is acknowledged, capped at the replica count. A majority always has it, whatever acks and this say.", Synonyms: from("min.insync.replicas")},
	{Name: "retention.bytes", Type: Long, Default: "-1", Min: -1, Max: math.MaxInt64,
		Doc: "How many bytes a partition keeps; -1 is all.", Synonyms: from("log.retention.bytes")},
	{Name: "retention.ms", Type: Long, Default: "604800000", Min: -1, Max: math.MaxInt64,
		Doc:      "How long a partition keeps records; -1 is forever.",
		Synonyms: []Synonym{{Name: "log.retention.ms"}, {"log.retention.minutes", 60_000}, {"log.retention.hours", 3_600_000}}},
	{Name: "scale", Type: String, Form: &Form{func(v string) bool { return v == "" || v == "ordered" }, "ordered, or nothing"},
		Doc: "ordered: groups read the records of each key in order while partitions are added, and partitions can be removed. See docs/kafka/ordered-scaling.md for the cost. Kafka has no such config."},
	{Name: "scale.settle.ms", Type: Long, Default: "420000", Max: math.MaxInt64,
		Doc: "With scale=ordered, how long a producer may keep using the previous partition count: its metadata.max.age.ms and how long a record may wait in it. Groups read new partitions after that. Kafka has no such config."},
	{Name: "segment.bytes", Type: Int, Default: "1073741824", Min: 14, Max: math.MaxInt32,
		Doc: "The size at which a segment is rolled; files are rolled at 128 MiB at the latest.", Synonyms: from("log.segment.bytes")},
	{Name: "segment.jitter.ms", Type: Long, Default: "0", Max: math.MaxInt64,
		Doc:      "The maximum jitter subtracted from segment.ms, so that partitions do not roll at once.",
		Synonyms: []Synonym{{Name: "log.roll.jitter.ms"}, {"log.roll.jitter.hours", 3_600_000}}},
	{Name: "segment.ms", Type: Long, Default: "604800000", Min: 1, Max: math.MaxInt64,
		Doc:      "The age at which a segment is rolled.",
		Synonyms: []Synonym{{Name: "log.roll.ms"}, {"log.roll.hours", 3_600_000}}},
	{Name: "unclean.leader.election.enable", Type: Boolean, Default: "false", Only: "false", Why: "a replica that lacks acknowledged records is never made leader",
		Doc: "Whether a replica that lacks acknowledged records may lead. It may not.", Synonyms: from("unclean.leader.election.enable")},
}

var topicNoEffect = join(
	noEffect(noIndexFiles, Table{
		{Name: "index.interval.bytes", Type: Int, Default: "4096", Max: math.MaxInt32, Synonyms: from("log.index.interval.bytes")},
		{Name: "segment.index.bytes", Type: Int, Default: "10485760", Min: 4, Max: math.MaxInt32, Synonyms: from("log.index.size.max.bytes")},
	}),
	noEffect(noDeleteDelay, Table{
		{Name: "file.delete.delay.ms", Type: Long, Default: "60000", Max: math.MaxInt64, Synonyms: from("log.segment.delete.delay.ms")},
	}),
	noEffect(noPreallocation, Table{
		{Name: "preallocate", Type: Boolean, Default: "false", Synonyms: from("log.preallocate")},
	}),
	noEffect("its name is remote.log.copy.disable", Table{
		{Name: "remote.copy.disable", Type: Boolean, Default: "false", Hidden: true}, // not Kafka's name, but stored metadata has it
	}),
	noEffect("Kafka 4.0 removed it, with the message formats before v2; MirrorMaker 2 still sends it from older clusters", Table{
		{Name: "message.downconversion.enable", Type: Boolean, Hidden: true},
		{Name: "message.format.version", Type: String, Hidden: true},
	}),
)

var topicRefused = join(
	refused("it is a hook for Kafka's own tests; use segment.bytes", Table{
		{Name: "internal.segment.bytes", Type: Int, Hidden: true},
	}),
	refused("Kafka 4.0 removed it; use message.timestamp.before.max.ms and message.timestamp.after.max.ms", Table{
		{Name: "message.timestamp.difference.max.ms", Type: Long, Hidden: true},
	}),
)

// flushPolicy says whether a value is a policy of the store; none is the node's.
func flushPolicy(value string) bool {
	text, interval := strings.CutPrefix(value, "interval:")
	if !interval {
		return value == "" || value == "always" || value == "os"
	}
	d, err := time.ParseDuration(text)
	return err == nil && d > 0
}

func from(names ...string) []Synonym {
	list := make([]Synonym, len(names))
	for i, n := range names {
		list[i].Name = n
	}
	return list
}
