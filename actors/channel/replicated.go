package channel

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/internal/kafkaclient"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/topic/offsetgap"
	"github.com/sluicehq/sluice/internal/topic/offsetgap/gapquery"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

// A log channel holds its events in a topic of the own cluster, which nobody
// else uses: they are on as many nodes as its replicas, and the agent may go on
// with them on any node. What the sinks have settled is deleted there.

// NewLog makes the content of log channel name of an agent. servers are Kafka's
// ports of the cluster, and inside leads to brokers of this process.
func NewLog(agent, name, servers string, s topologies.Settings, inside clientprops.Inside, log *slog.Logger) (*Remote, error) {
	k := &Remote{
		log: log, topic: ownTopicName(inventory.EventTopics, agent, name), flume: true, partition: clientprops.AnyPartition, wanted: make(chan struct{}),
		running: make(chan struct{}, 1),
	}
	k.own = &ownTopic{partitions: int32(s.Int("partitions")), replicas: int16(s.Int("replicas"))}
	if err := s.Err(); err != nil {
		return nil, err
	}
	seeds := kgo.SeedBrokers(strings.Split(servers, ",")...)
	way := WithPrivate(inside, k.topic, k.topic).Option(logDial)
	k.producing = &clientprops.Client{Options: []kgo.Opt{seeds, way, kgo.RecordPartitioner(kgo.StickyPartitioner()), kgo.UnknownTopicRetries(4)}}
	k.consuming = kafkaclient.Config{
		Options: []kgo.Opt{seeds, way, kgo.MetadataMinAge(clientprops.LookAgain), kgo.SessionTimeout(logSession), kgo.HeartbeatInterval(logSession / 5)},
		Group:   k.topic, Topics: []string{k.topic}, Reset: "earliest", Trimmed: true, Log: log,
		OnAssigned: k.assigned, OnRevoked: k.revoked, OnLost: k.lost,
		OnGap: func(p kafkaclient.Partition, from, to int64) {
			k.own.left.noteGap(p.Index, offsetgap.Gap{From: from, To: to})
		},
	}
	return k, nil
}

const (
	// logSession is after what time the sinks of another node may go on with the
	// content when a node is lost.
	logSession = 10 * time.Second
	// logDial is how long another node may take to accept a connection.
	logDial = 10 * time.Second
)

// ownTopicName names a topic that a channel has to itself. Names of agents may have
// signs that those of topics may not.
func ownTopicName(prefix inventory.TopicPrefix, agent, name string) string {
	topic := fmt.Sprintf("%s%s.%s", prefix, agent, name)
	plain := strings.Map(func(c rune) rune {
		if c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || strings.ContainsRune("._-", c) {
			return c
		}
		return '_'
	}, topic)
	if plain != topic || len(plain) > topicMax {
		sum := fnv.New64a()
		sum.Write([]byte(topic))
		plain = fmt.Sprintf("%s.%016x", plain[:min(len(plain), topicMax-17)], sum.Sum64())
	}
	return plain
}

const topicMax = 249 // letters of a topic's name

// ownTopic is what a channel has to itself.
type ownTopic struct {
	partitions int32
	replicas   int16 // -1: the cluster's default
	made       atomic.Bool
	left       backlog
}

// make creates the topic unless it is there.
func (o *ownTopic) make(ctx context.Context, client *kgo.Client, topic string) error {
	forever := "-1"
	answer, err := kadm.NewClient(client).CreateTopic(ctx, o.partitions, o.replicas, map[string]*string{
		"retention.ms": &forever, "retention.bytes": &forever,
	}, topic)
	if err == nil {
		err = answer.Err
	}
	if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
		return fmt.Errorf("create topic %s: %w", topic, err)
	}
	o.made.Store(true)
	return nil
}

// clearEvery is how often the topic is told what is settled.
const clearEvery = 10 * time.Second

// deleteRecords deletes what lies before offsets.
func deleteRecords(ctx context.Context, client *kgo.Client, offsets map[kafkaclient.Partition]int64) error {
	ctx, cancel := context.WithTimeout(ctx, clearEvery)
	defer cancel()
	settled := kadm.Offsets{}
	for partition, offset := range offsets {
		settled.AddOffset(partition.Topic, partition.Index, offset, -1)
	}
	if len(settled) == 0 {
		return nil
	}
	answers, err := kadm.NewClient(client).DeleteRecords(ctx, settled)
	if err == nil {
		err = answers.Error()
	}
	return err
}

// assigned takes up what is left in partitions that this node gets.
func (k *Remote) assigned(ctx context.Context, client *kgo.Client, partitions map[string][]int32) {
	mine := partitions[k.topic]
	if k.own.left.gain(mine); len(mine) == 0 {
		return
	}
	all := k.unsettled(ctx, client)
	for _, p := range mine {
		if s, known := all[p]; known {
			// What this node has read and not settled is in its memory, and is not read again.
			s.next = max(s.next, k.health.consumer.Load().Next(kafkaclient.Partition{Topic: k.topic, Index: p}))
			k.own.left.note(p, s)
		}
	}
}

// revoked leaves partitions to other nodes.
func (k *Remote) revoked(partitions map[string][]int32) { k.own.left.lose(partitions[k.topic]) }

// lost is for a node that its group has forgotten.
func (k *Remote) lost(map[string][]int32) { k.own.left.doubt() }

// unsettledMax is how long it may take to see what is left in a topic.
const unsettledMax = 5 * time.Second

// unsettled is what the sinks have not settled of the topic, whose group has its
// name. What has no leader is not in it.
func (k *Remote) unsettled(ctx context.Context, client *kgo.Client) map[int32]span {
	ctx, cancel := context.WithTimeout(ctx, unsettledMax)
	defer cancel()
	admin := kadm.NewClient(client)
	settled, err := admin.FetchOffsetsForTopics(ctx, k.topic, k.topic)
	if errors.Is(err, kerr.GroupIDNotFound) {
		err = nil // no sink has read yet
	}
	starts, err2 := admin.ListStartOffsets(ctx, k.topic)
	ends, err3 := admin.ListEndOffsets(ctx, k.topic)
	if err := errors.Join(err, err2, err3); err != nil {
		k.log.Warn("cannot fetch the channel's offsets; its size is unknown until it is read", "topic", k.topic, "err", err)
	}
	all := map[int32]span{}
	if err != nil {
		return all
	}
	k.noteGaps(ctx, client, ends)
	for p, end := range ends[k.topic] {
		start, ok := starts.Lookup(k.topic, p)
		at, _ := settled.Lookup(k.topic, p)
		if ok && cmp.Or(start.Err, at.Err, end.Err) == nil {
			all[p] = span{max(start.Offset, at.At), end.Offset}
		}
	}
	return all
}

// noteGaps keeps the topic's offset gaps from counting as events. The reader finds any that it misses.
func (k *Remote) noteGaps(ctx context.Context, client *kgo.Client, ends kadm.ListedOffsets) {
	gaps, _ := gapquery.All(ctx, client, ends)
	for p, list := range gaps[k.topic] {
		k.own.left.noteGap(p, list...)
	}
}
