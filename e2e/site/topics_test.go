package site

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	replicationFactor = 3
	// partitions is how many most topics have.
	partitions = 2
	// coordinators is the number of group coordinators, and of transaction coordinators.
	coordinators = 2
	// probePartitions gives each node of the largest cluster one to lead.
	probePartitions = nodesMax
	oneDay          = "86400000"
	oneWeek         = "604800000"
)

// brokerConfigs roll segments daily and fill the cache of fetch sessions, as a real site's load
// would, and soon notice group members that have gone.
const brokerConfigs = "log.roll.ms=" + oneDay + " log.cleaner.min.cleanable.ratio=0.1 max.incremental.fetch.session.cache.slots=16" +
	" group.consumer.session.timeout.ms=10000 group.consumer.heartbeat.interval.ms=1000" +
	" group.streams.session.timeout.ms=10000 group.streams.initial.rebalance.delay.ms=0" +
	" group.share.session.timeout.ms=10000 group.share.heartbeat.interval.ms=1000 group.share.record.lock.duration.ms=10000"

// Configs that several topics have.
const (
	forever   = "retention.ms=-1"
	tiered    = "remote.storage.enable=true local.retention.ms=" + oneDay
	compacted = "cleanup.policy=compact"
)

// topics are those of the workloads, by name. The ones that are kept forever are read in full at the end.
var topics = map[string]struct {
	partitions int32
	configs    string
}{
	"orders":     {partitions, forever},
	"copies-old": {partitions, forever},
	"copies-new": {partitions, forever},
	"jobs":       {replicationFactor, forever},
	"table":      {partitions, compacted},
	"ordered":    {1, forever + " scale=ordered"},
	"archive":    {partitions, forever + " " + tiered},
	"typed":      {1, forever + " confluent.value.schema.validation=true"},
	"lines":      {partitions, forever},
	"parsed":     {1, forever},
	"elastic":    {partitions, forever},
	"events":     {1, forever},
	"trickle":    {1, forever},
	"clicks":     {partitions, forever},
	"accounts":   {partitions, compacted + " delete.retention.ms=" + oneYear}, // a sink that is down must not miss a tombstone
	changesTopic: {partitions, forever},
	"bulk":       {1, forever + " segment.ms=" + oneWeek},
	"scans":      {scanPartitions, forever},
	"visits":     {1, tiered},
	"probe":      {probePartitions, ""},
}

// twoReplicas are the topics that need a third voter. They cover each kind of topic, before and during the disasters.
var twoReplicas = []string{"probe", "table", "archive", "lines", "copies-new", "ordered", "scratch", "sales", checksTopic, growingTopic}

// replicasOf is the replication factor with which a topic is created.
func replicasOf(topic string) int {
	if slices.Contains(twoReplicas, topic) {
		return 2
	}
	return replicationFactor
}

func isCompacted(topic string) bool {
	return strings.Contains(topics[topic].configs, compacted) || topic == bookingTable || strings.HasPrefix(topic, "_")
}

func createTopics(s *site) {
	for name, t := range topics {
		if name == "scans" {
			continue // see startScans
		}
		if !s.layout.tier {
			t.configs = strings.ReplaceAll(t.configs, tiered, "")
		}
		s.must("create "+name, createTopic(s.ctx, s.cluster, name, t.partitions, t.configs))
	}
	awaitHealthy(s.cluster)
}

func createTopic(ctx context.Context, c *cluster, name string, partitions int32, configs string) error {
	values := map[string]*string{}
	for config := range strings.FieldsSeq(configs) {
		key, value, _ := strings.Cut(config, "=")
		values[key] = &value
	}
	return eventually(ctx, func(ctx context.Context) error {
		answer, err := c.Admin().CreateTopic(ctx, partitions, int16(min(replicasOf(name), len(c.all()))), values, name)
		if err == nil || errors.Is(err, kerr.TopicAlreadyExists) { // from an attempt whose answer was lost
			return nil
		}
		return fmt.Errorf("%w %s", err, answer.ErrMessage)
	})
}

// recreatePause lets period.BackupGrace pass several times in a run.
const recreatePause = 20 * time.Second

// topicChanges alters configs, and recreates a topic.
func topicChanges(s *site) workload {
	ordered := map[[2]string]string{} // by topic and config
	alter := func(rnd *rand.Rand) error {
		topic := pick(rnd, "orders", "table", "archive", "lines", "visits")
		config := pick(rnd, "segment.bytes=65536", "segment.bytes=1048576", "compression.type=zstd", "compression.type=producer",
			"min.insync.replicas=1", "min.insync.replicas=2", "message.timestamp.type=LogAppendTime", "message.timestamp.type=CreateTime")
		s.note("  %s: %s", topic, config)
		key, value, _ := strings.Cut(config, "=")
		ordered[[2]string{topic, key}] = value
		_, err := s.cluster.insist("topic", "alter", topic, "--config", config)
		return err
	}
	incarnation := 0
	recreate := func(rnd *rand.Rand) error {
		incarnation++
		return recreateScratch(s, rnd, fmt.Sprint("incarnation ", incarnation))
	}
	return workload{
		name:     "topic configs",
		changes:  []change{{"alter a config", alter}},
		routines: []routine{{change{"recreate a topic", recreate}, recreatePause}},
		drain:    func(ctx context.Context) error { return undeleteScratch(ctx, s) },
		verify: func(ctx context.Context) (err error) {
			for config, value := range ordered {
				err = errors.Join(err, hasConfig(ctx, s.cluster.Admin(), config[0], config[1], value))
			}
			return err
		},
	}
}

func hasConfig(ctx context.Context, admin *kadm.Client, topic, key, want string) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	described, err := admin.DescribeTopicConfigs(ctx, topic)
	if err != nil {
		return err
	}
	for _, config := range described[0].Configs {
		if config.Key == key && config.MaybeValue() == want {
			return nil
		}
	}
	return fmt.Errorf("%s has lost %s=%s", topic, key, want)
}

// recreateScratch checks that a topic keeps neither the id nor the records of its namesake.
func recreateScratch(s *site, rnd *rand.Rand, incarnation string) error {
	ctx, cancel := context.WithTimeout(s.ctx, patience)
	defer cancel()
	err := eventually(ctx, func(ctx context.Context) error {
		_, err := s.cluster.Admin().DeleteTopic(ctx, "scratch")
		if errors.Is(err, kerr.UnknownTopicOrPartition) {
			return nil
		}
		return err
	})
	if err != nil {
		return err
	}
	configs := pick(rnd, forever, forever+" "+tiered)
	if !s.layout.tier {
		configs = forever
	}
	if err := createTopic(ctx, s.cluster, "scratch", 1+rnd.Int32N(2), configs); err != nil {
		return err
	}
	// A client that has learnt the old id from a node that lags never writes, so each attempt has a new one.
	return eventually(ctx, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, failoverMax)
		defer cancel()
		if err := produce(ctx, s.cluster.connect(ctx), &kgo.Record{Topic: "scratch", Value: []byte(incarnation)}); err != nil {
			return err
		}
		list, err := describe(ctx, s.cluster, "scratch")
		if err != nil {
			return err
		}
		log, err := list[0].read(ctx, list[0].Leader, readCommitted, 0)
		for _, r := range log.records {
			s.check("a recreated topic", s.ids.bind(list[0].topicID, string(r.Value)))
		}
		return err
	})
}
