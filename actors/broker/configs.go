package broker

import (
	"cmp"
	"encoding/json"
	"maps"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/txn"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies/configs"
)

// timingConfigs are the broker configs that partitions go by and that no topic can override.
var timingConfigs = []string{
	"producer.id.expiration.ms", "producer.id.expiration.check.interval.ms", "replica.lag.time.max.ms",
	"log.retention.check.interval.ms", "log.cleaner.backoff.ms",
}

// configs are all configs that a topic's partitions go by, with the defaults.
func (e *nodeEnv) configs(image *controller.Image, t *controller.Topic) map[string]string {
	values := make(map[string]string, len(configs.Topic))
	effective := image.Effective(t, e.Settings.Node, e.Settings.Configs)
	for n := range configs.Topic {
		c := &configs.Topic[n]
		if c.Passive {
			continue
		}
		values[c.Name] = c.Default
		if v, ok := effective[c.Name]; ok {
			values[c.Name] = v
		}
	}
	if _, own := t.Configs["cleanup.policy"]; t.Tiered() && !own && strings.Contains(values["cleanup.policy"], "compact") {
		values["cleanup.policy"] = "delete" // the brokers' default has changed since the topic was checked
	}
	e.addNodeConfigs(image, values)
	return values
}

// addNodeConfigs completes the configs of a topic with what depends on this node.
func (e *nodeEnv) addNodeConfigs(image *controller.Image, values map[string]string) {
	values["flush"] = flushOf(values, e.Store.FlushPolicy())
	values["log.retention.check.interval.ms"] = "300000" // Kafka's default, which partitions do not assume
	for _, name := range timingConfigs {
		value, set := image.BrokerConfig(e.Node(), name)
		if !set {
			value, set = e.Settings.Configs[name]
		}
		if set {
			values[name] = value
		}
	}
}

// liveConfig is the value that a broker config has on this node now; empty: it is not set.
func (c *Catalog) liveConfig(name string) string {
	if value, set := c.image().BrokerConfig(c.env.Node(), name); set {
		return value
	}
	return c.env.Settings.Configs[name]
}

// flushOf is the flush policy of a topic with these configs: its own or else the
// node's, tightened by flush.messages and flush.ms. Empty is the node's.
func flushOf(values map[string]string, node persistence.Policy) string {
	policy, err := persistence.ParsePolicy(values["flush"])
	if err != nil {
		policy = node
	}
	interval, err := time.ParseDuration(strings.TrimPrefix(policy.String(), "interval:"))
	if err != nil {
		return values["flush"] // every acknowledgement follows an fsync already
	}
	number := func(name string) int64 {
		if n, err := strconv.ParseInt(strings.TrimSpace(values[name]), 10, 64); err == nil {
			return n
		}
		return math.MaxInt64
	}
	switch ms := number("flush.ms"); {
	case ms == 0, number("flush.messages") < math.MaxInt64: // the store does not count records between fsyncs
		return persistence.Always.String()
	case ms < interval.Milliseconds():
		return persistence.Interval(time.Duration(ms) * time.Millisecond).String()
	}
	return values["flush"]
}

// rebalanceDelay is how long the preferred replica must be in sync before leadership
// returns to it.
func (e *nodeEnv) rebalanceDelay() time.Duration {
	const never = time.Duration(math.MaxInt64)
	given := e.Settings.Configs
	if given["auto.leader.rebalance.enable"] == "false" {
		return never
	}
	if seconds, err := strconv.ParseInt(given["leader.imbalance.check.interval.seconds"], 10, 64); err == nil {
		return time.Duration(min(seconds, int64(never/time.Second))) * time.Second
	}
	return preferAfter
}

// internalPrefixes begin the names of the broker configs for each internal topic.
var internalPrefixes = map[string]string{groupTopic: "offsets.topic.", txn.Topic: "transaction.state.log."}

// asConfigured is an internal topic with the segment size and the replication factor
// that the node was started with. The factor is capped at the node count.
func (c *Catalog) asConfigured(t controller.NewTopic) controller.NewTopic {
	given, prefix := c.env.Settings.Configs, internalPrefixes[t.Name]
	if bytes, ok := given[prefix+"segment.bytes"]; ok {
		t.Configs = maps.Clone(t.Configs)
		t.Configs["segment.bytes"] = &bytes
	}
	if factor, err := strconv.Atoi(given[prefix+"replication.factor"]); err == nil {
		nodes := 0
		for _, node := range c.image().Brokers {
			if node.State != controller.Gone && !node.Remove && c.image().Stores(node) && !c.image().Cordoned(node.Node) {
				nodes++
			}
		}
		t.Factor = int16(min(factor, max(nodes, 1)))
	}
	return t
}

// millis is a config that the node was started with; 0: it was not.
func (e *nodeEnv) millis(name string) time.Duration {
	ms, err := strconv.ParseInt(e.Settings.Configs[name], 10, 64)
	if err != nil {
		return 0
	}
	return time.Duration(ms) * time.Millisecond
}

// asMirror applies a topic's mirror object, if it has one, to the config of its partitions.
func asMirror(config *partition.Config, object controller.Object) {
	var m struct {
		linkapi.MirrorPolicy
		Ends       []int64 `json:"ends"`
		RolledBack bool    `json:"rolledBack"`
	}
	writable := len(object.Value) == 0 || json.Unmarshal(object.Value, &m) == nil && m.State == linkapi.Promoted && !m.RolledBack
	config.Cuts = hiddenRangesOf(m.MirrorPolicy)
	if m.Rehearsal {
		config.Delete, config.Compact = false, false
	}
	if m.Inherited != nil {
		config.Copied = copiedOf(&m.Inherited.Promotion, m.Inherited.Ends)
	}
	if writable {
		config.Copied = cmp.Or(copiedOf(m.Promotion, m.Ends), config.Copied)
		return
	}
	config.Mirror = partition.MirrorStopped
	if m.State == linkapi.Mirroring {
		config.Mirror = partition.MirrorCopying
	}
	// A standby runs for years, and would otherwise keep every version of every key.
	config.Compact = config.Compact && m.Standby && m.State == linkapi.Mirroring
}

func isMirror(image *controller.Image, topic controller.TopicID) bool {
	var config partition.Config
	object, _ := image.Object(linkapi.MirrorKind, topic.String())
	asMirror(&config, object)
	return config.Mirror != partition.NotMirror
}

func copiedOf(p *linkapi.Promotion, ends []int64) *partition.Copied {
	if p == nil {
		return nil
	}
	source, _ := partition.ParseConfig(p.Retention) // the link has checked them
	return &partition.Copied{Promoted: time.UnixMilli(p.At), Ends: ends, Retention: source.Retention}
}

func hiddenRangesOf(m linkapi.MirrorPolicy) *partition.TopicHiddenRanges {
	if len(m.HiddenRanges) == 0 {
		return nil
	}
	hidden := partition.TopicHiddenRanges{}
	for index, list := range m.HiddenRanges {
		for _, c := range list {
			open := map[int64]record.Offset{}
			for producer, first := range c.Open {
				open[producer] = record.Offset(first)
			}
			hidden[index] = append(hidden[index], partitionlog.HiddenRange{From: record.Offset(c.From), To: record.Offset(c.To), Epoch: c.Epoch, Open: open})
		}
	}
	return &hidden
}
