package settings

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/kafka/nullable"
	"github.com/sluicehq/sluice/topologies/configs"
)

// A topic takes these along also where it has them from the source's brokers.
var (
	// topicBehaviour decides what is kept and accepted.
	topicBehaviour = []string{
		"cleanup.policy", "retention.ms", "retention.bytes", "delete.retention.ms", "min.compaction.lag.ms", "max.compaction.lag.ms",
		"max.message.bytes", "max.decompressed.message.bytes", "compression.type",
		"message.timestamp.type", "message.timestamp.before.max.ms", "message.timestamp.after.max.ms",
	}
	// topicSegments decide how long Kafka keeps records beyond their retention, and so does a promoted topic.
	topicSegments = []string{"segment.bytes", "segment.ms"}
	// topicTuning moves only if the source has changed it, so that Kafka's defaults do not undo this cluster's tuning.
	// min.insync.replicas is left out: it was chosen for the source's replication factor, and a write needs a majority anyway.
	topicTuning = []string{
		"flush.messages", "flush.ms", "min.cleanable.dirty.ratio", "segment.jitter.ms",
		"compression.gzip.level", "compression.lz4.level", "compression.zstd.level",
	}
)

// ForStandby leaves out the tuning of the primary's brokers: a standby has its own, and would hand
// the copies back as topic configs at a failback.
func ForStandby(described []kmsg.DescribeConfigsResponseResourceConfig) []kmsg.DescribeConfigsResponseResourceConfig {
	return slices.DeleteFunc(slices.Clone(described), func(c kmsg.DescribeConfigsResponseResourceConfig) bool {
		return c.Source != kmsg.ConfigSourceDynamicTopicConfig && !slices.Contains(topicBehaviour, c.Name)
	})
}

// OfTopic returns what to set on the copy of a topic, so that it behaves as at the source.
func OfTopic(described []kmsg.DescribeConfigsResponseResourceConfig, defaultHere func(name string) string) map[string]string {
	all := valuesOf(slices.DeleteFunc(slices.Clone(described), func(c kmsg.DescribeConfigsResponseResourceConfig) bool { return c.Value == nil }))
	all.splitTimestampLimit("message.timestamp.")
	set := map[string]string{}
	for name, v := range all {
		inherited := slices.Contains(topicBehaviour, name) || slices.Contains(topicSegments, name) ||
			slices.Contains(topicTuning, name) && v.text != configs.Topic.Default(name)
		if v.source == kmsg.ConfigSourceDynamicTopicConfig || inherited && v.text != defaultHere(name) {
			set[name] = v.text
		}
	}
	return set
}

// WithoutOverridden leaves out the defaults of the source's brokers for which the copy has another
// value of its own: one that is set here, and that the link has not copied.
func WithoutOverridden(described []kmsg.DescribeConfigsResponseResourceConfig, setHere, copied map[string]string) []kmsg.DescribeConfigsResponseResourceConfig {
	return slices.DeleteFunc(slices.Clone(described), func(c kmsg.DescribeConfigsResponseResourceConfig) bool {
		own, isSet := setHere[c.Name]
		_, isCopied := copied[c.Name]
		return c.Source != kmsg.ConfigSourceDynamicTopicConfig && isSet && !isCopied && own != nullable.OrEmpty(c.Value)
	})
}

// TopicDifferences describes the configs by which a topic keeps or accepts other records here than at the source.
func TopicDifferences(here, source []kmsg.DescribeConfigsResponseResourceConfig) (differences []string) {
	ours, theirs := valuesOf(here), valuesOf(source)
	for _, name := range topicBehaviour {
		if a, b := ours[name].text, theirs[name].text; a != b && a != "" && b != "" {
			differences = append(differences, fmt.Sprintf("%s is %s here and %s at the source", name, a, b))
		}
	}
	return differences
}

// Limits are the configs by which a topic rejects records. math.MaxInt64 is no limit.
type Limits struct {
	BatchBytes        int64
	BeforeMs, AfterMs int64
	NeedsKeys         bool
}

// MayReject reports whether l can reject a record that a topic with other limits has accepted
// earlier. An equal limit on the past can, since the record has aged.
func (l Limits) MayReject(other Limits, now time.Time) bool {
	return l.BatchBytes < other.BatchBytes || l.AfterMs < other.AfterMs || l.BeforeMs < now.UnixMilli() || l.NeedsKeys && !other.NeedsKeys
}

// TopicLimits takes a config that is not described for unlimited.
func TopicLimits(described []kmsg.DescribeConfigsResponseResourceConfig) Limits {
	all := valuesOf(described)
	all.splitTimestampLimit("message.timestamp.")
	limit := func(name string) int64 {
		n, err := strconv.ParseInt(all[name].text, 10, 64)
		if err != nil {
			return math.MaxInt64
		}
		return n
	}
	limits := Limits{
		BatchBytes: limit("max.message.bytes"),
		BeforeMs:   limit("message.timestamp.before.max.ms"),
		AfterMs:    limit("message.timestamp.after.max.ms"),
		NeedsKeys:  strings.Contains(all["cleanup.policy"].text, "compact"),
	}
	if all["message.timestamp.type"].text == "LogAppendTime" {
		limits.BeforeMs, limits.AfterMs = math.MaxInt64, math.MaxInt64
	}
	return limits
}
