// Package kafka is the kafka source: it reads topics as a member of a consumer group.
package kafka

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/internal/kafkaclient"
	"github.com/sluicehq/sluice/actors/internal/recordfield"
	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/interceptor"
	"github.com/sluicehq/sluice/actors/source/internal/batching"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/kafka/fetchguard"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/clientprops"
	"github.com/sluicehq/sluice/topologies/configs"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// kafka reads topics as a member of a consumer group, through franz-go, also those
// of its own node: then its requests go to the broker within the process. So it
// is a member like any other, and shares partitions with clients written by
// others; a second implementation of groups would save it little. Its
// checkpoints are offsets, stored with the channel's put; they are committed to
// the group behind that. A restart goes on at the checkpoint when the group's
// offset is still what this source committed last, and at the group's offset
// when somebody else has moved it since.
type kafka struct {
	kafkaclient.Verifier
	opt      kafkaOptions
	env      api.Env
	consumer *kafkaclient.Consumer
	merger   batching.Merger
	carrier  recordfield.Carrier
}

type kafkaOptions struct {
	batchSize   int
	flumeFormat bool
	setTopic    bool
	keyChosen   bool // header.key names another header to serve as the key
	topicHeader string
	headers     map[string][]string // by Kafka header: event headers
}

func New(s topologies.Settings, env api.Env) (api.Source, error) {
	k := &kafka{env: env}
	k.opt = kafkaOptions{batchSize: s.Int("batchSize"), flumeFormat: s.Bool("useFlumeEventFormat"), setTopic: s.Bool("setTopicHeader"),
		topicHeader: s.String("topicHeader"), headers: map[string][]string{}}
	for _, name := range s.Keys("header.") {
		from := s.String("header." + name)
		k.opt.headers[from] = append(k.opt.headers[from], name)
		k.opt.keyChosen = k.opt.keyChosen || name == "key" && from != name
	}
	k.carrier.Aliases = k.opt.headers
	if k.opt.setTopic && !s.Has("header."+k.opt.topicHeader) {
		k.carrier.TopicHeader = k.opt.topicHeader
	}
	k.merger.Wait, k.merger.Stored = s.Duration(kinds.BatchDuration), env.Checkpoints
	servers := kafkaclient.Bootstrap(s)
	topics, match := kafkaSubscription(s)
	if err := s.Err(); err != nil {
		return nil, err
	}
	c, err := clientprops.Of(clientprops.Consumer, s, "kafka.consumer.", append(servers,
		clientprops.Setting{Name: "auto.offset.reset", Value: "latest"},
		clientprops.Setting{Name: "group.id", Value: s.String("kafka.consumer.group.id")})...)
	if err != nil {
		return nil, err
	}
	c.Through(env.Inside)
	for _, r := range c.Remarks {
		env.Log.Warn("kafka setting", "remark", r)
	}
	config := kafkaclient.ConfigOf(c, env.Log)
	config.Topics, config.Match, config.ZooKeeper = topics, match, kafkaclient.ZooKeeperOf(s, c)
	config.Checkpoints, config.CommitLog = kafkaPositions(env.Checkpoints), filepath.Join(env.Dir, "committed.json")
	config.Pattern = s.String("kafka.topics.regex")
	config.FirstStart = kafkaclient.FileState(filepath.Join(env.Dir, "first-start.json"), env.Log)
	config.Compat = env.Compat
	config.Buffer = &k.merger
	config.OnError = func() { env.Counters.EventReadFail.Add(1) }
	config.OnSkipped = func(fetchguard.Skipped) { env.Counters.Malformed.Add(1) }
	if err := config.Validate(); err != nil {
		return nil, fmt.Errorf("%s: %w", s.Name(), err)
	}
	k.Access = config.ReadAccess()
	k.consumer = kafkaclient.NewConsumer(config)
	return k, nil
}

// kafkaSubscription is the topics to read, by name or by a pattern in Java's syntax.
func kafkaSubscription(s topologies.Settings) (topics []string, match func(string) bool) {
	if pattern := s.String("kafka.topics.regex"); pattern != "" {
		matcher, err := interceptor.CompileJava(pattern)
		if err != nil {
			s.Fail("kafka.topics.regex", err.Error())
		}
		return nil, func(topic string) bool {
			// With .* a source would read its own log channel, and fill it without end.
			if isChannelTopic(topic) && !strings.Contains(pattern, "sluice") {
				return false
			}
			matches, _ := matcher.Full([]byte(topic)) // a timeout is no match
			return matches
		}
	}
	topics = configs.Members(s.String("kafka.topics"))
	if len(topics) == 0 {
		s.Fail("kafka.topics", "is missing: set a comma-separated list of topics, or kafka.topics.regex")
	}
	for _, topic := range topics {
		if err := controller.CheckName(topic); err != nil {
			s.Fail(s.Written("kafka.topics"), err.Error())
		}
	}
	return topics, nil
}

func isChannelTopic(topic string) bool {
	role := inventory.RoleOf(topic)
	return role == inventory.Events || role == inventory.Positions
}

// Run reads until ctx ends. What was settled is committed before it returns.
func (k *kafka) Run(ctx context.Context, out api.Out) error {
	k.env.Counters.OpenConnections.Add(1)
	defer k.env.Counters.OpenConnections.Add(-1)
	k.merger.Out, k.merger.Size = out.Emit, batching.Fit(out, k.opt.batchSize)
	k.merger.Start(ctx)
	defer k.merger.Close(ctx)
	return k.consumer.Run(ctx, k.opt.batchSize, func(b kafkaclient.Batch) error { return k.emit(ctx, b) })
}

// emit hands over records of one partition, or a jump of its position.
func (k *kafka) emit(ctx context.Context, b kafkaclient.Batch) error {
	if len(b.Records) == 0 {
		at := kafkaCheckpoint(b.Partition, b.Next)
		at.Anew = true
		return k.merger.Emit(ctx, record.NewSlab(0), at)
	}
	needs := recordfield.Wanted(k.env.RecordFields).Needs()
	k.carrier.Cluster = append(k.carrier.Cluster[:0], k.consumer.Cluster()...)
	if k.opt.keyChosen {
		needs.Fields = slices.DeleteFunc(needs.Fields, func(name string) bool { return name == "key" })
	}
	for rest := b.Records; len(rest) > 0; {
		n := beforeCheckpoint(k.env.Checkpoints[b.Partition.String()], rest)
		slab := record.NewSlab(sizeOf(rest[:n]))
		slab.SetTime(time.Now().UnixMilli())
		for _, r := range rest[:n] {
			k.add(slab, r, needs)
		}
		next := b.Next
		if n < len(rest) {
			next = next.After(rest[n-1])
		}
		if err := k.merger.Emit(ctx, slab, kafkaCheckpoint(b.Partition, next)); err != nil {
			return err
		}
		rest = rest[n:]
	}
	return nil
}

// Settled notes an offset for the next commit to the group.
func (k *kafka) Settled(at api.Checkpoint) {
	if partition, ok := kafkaclient.ParsePartition(at.Stream); ok {
		k.consumer.Settle(partition, kafkaPosition(at))
	}
}

func (k *kafka) Problem() *api.Problem { return k.consumer.Problem() }

var _ kafkaclient.SkipReporter = (*kafka)(nil)

func (k *kafka) Skipped() string { return k.consumer.Skipped() }

func sizeOf(records []*kgo.Record) (n int) {
	for _, r := range records {
		n += len(r.Value) + len(r.Key) + 64
	}
	return n
}

// add makes an event of r, with the headers that Flume's source sets.
func (k *kafka) add(slab *record.Slab, r *kgo.Record, needs recordfield.Needs) {
	i, fields := slab.Len(), needs.Fields
	if k.opt.flumeFormat && r.Value != nil {
		var err error
		if i, err = slab.AddFlumeEvent(r.Value); err != nil {
			// What is no Flume event is kept as it is: nothing is lost.
			k.env.Counters.Malformed.Add(1)
			k.env.Log.Debug("record is not a Flume event; using its raw value", "topic", r.Topic, "partition", r.Partition, "offset", r.Offset, "err", err)
			i = slab.Len()
			slab.Append(r.Value)
		}
	} else {
		slab.Append(r.Value)
	}
	var own []kgo.RecordHeader
	if len(fields) > 0 {
		own = recordfield.Collisions(slab, i)
	}
	absent := func(name, value string) {
		if _, there := slab.Header(i, name); !there {
			slab.SetHeader(i, name, []byte(value))
		}
	}
	absent("timestamp", strconv.FormatInt(r.Timestamp.UnixMilli(), 10))
	if k.opt.setTopic {
		absent(k.opt.topicHeader, r.Topic)
	}
	absent("partition", strconv.Itoa(int(r.Partition)))
	absent("offset", strconv.FormatInt(r.Offset, 10))
	if r.Key != nil {
		slab.SetHeader(i, "key", r.Key)
	}
	for _, h := range r.Headers {
		for _, name := range k.opt.headers[h.Key] {
			slab.SetHeader(i, name, h.Value)
			if len(fields) > 0 && recordfield.Collides(name) {
				own = append(own, kgo.RecordHeader{Key: name, Value: h.Value})
			}
		}
	}
	recordfield.Preserve(slab, i, fields, r, own)
	k.carrier.Carry(slab, i, r, needs)
}
