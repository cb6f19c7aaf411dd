package channel

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/internal/kafkaclient"
	"github.com/sluicehq/sluice/actors/internal/recordfield"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

// Remote is a Kafka topic as what a channel holds, with the content that Flume's
// Kafka channel writes and reads. A put is over when the topic has acknowledged
// it. What a consumer group brings lies in memory for the sinks, as in a memory
// channel; what they have settled, with everything before it, is committed to
// the group, and what they have not comes again. Everything is at least once.
//
// Without a sink nothing is read, and without a source nothing is written.
type Remote struct {
	log       *slog.Logger
	topic     string
	flume     bool // values are Flume events
	partition int32
	header    string // that names a partition
	producing *clientprops.Client
	zooKeeper *kafkaclient.ZooKeeper // of the producer; may be nil
	consuming kafkaclient.Config
	health    remoteHealth
	partial   partialPut
	java      *javaChannel // in the place of the topic; may be nil
	own       *ownTopic    // of a log channel; nil: the topic is somebody else's

	want   sync.Once
	wanted chan struct{} // closed when a sink takes

	running  chan struct{} // full while the channel runs
	making   sync.Mutex    // held while its own topic is made
	mu       sync.Mutex
	end      context.CancelFunc // of the run
	stopped  bool
	producer *clientprops.Writer
}

// begin is for as long as the channel runs.
func (k *Remote) begin() context.Context {
	ctx, end := context.WithCancel(context.Background())
	k.mu.Lock()
	defer k.mu.Unlock()
	k.end, k.stopped = end, false
	return ctx
}

// stop ends the run; it does not wait for that.
func (k *Remote) stop() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.stopped = true
	k.end()
}

// RemoteCapacity is how many records of a topic lie in memory for the sinks.
const RemoteCapacity = 10_000

// NewRemote makes the content of a Kafka channel from its settings. inside leads
// to brokers of this process; nil: there are none.
func NewRemote(s topologies.Settings, inside clientprops.Inside, log *slog.Logger) (*Remote, error) {
	k := &Remote{
		log: log, topic: s.String("kafka.topic"), flume: s.Bool("parseAsFlumeEvent"),
		partition: clientprops.AnyPartition, header: s.String("partitionIdHeader"), wanted: make(chan struct{}), running: make(chan struct{}, 1),
	}
	servers := kafkaclient.Bootstrap(s)
	if err := controller.CheckName(k.topic); err != nil {
		s.Fail(cmp.Or(s.Written("kafka.topic"), "kafka.topic"), err.Error())
	}
	if s.Has("defaultPartitionId") {
		k.partition = int32(s.Int("defaultPartitionId"))
	}
	reset := "earliest"
	if s.Has("readSmallestOffset") && !s.Bool("readSmallestOffset") {
		reset = "latest"
	}
	if err := s.Err(); err != nil {
		return nil, err
	}
	p, err := clientprops.Of(clientprops.Producer, s, "kafka.producer.", append(servers, clientprops.Setting{Name: "acks", Value: "all"})...)
	if err != nil {
		return nil, err
	}
	if p.TransactionalID != "" {
		return nil, fmt.Errorf("%s: kafka.producer.transactional.id: the channel manages its own commits; remove this property", s.Name())
	}
	c, err := clientprops.Of(clientprops.Consumer, s, "kafka.consumer.", append(servers,
		clientprops.Setting{Name: "auto.offset.reset", Value: reset},
		clientprops.Setting{Name: "group.id", Value: s.String("kafka.consumer.group.id")})...)
	if err != nil {
		return nil, err
	}
	p.Through(inside)
	c.Through(inside)
	for _, r := range append(p.Remarks, c.Remarks...) {
		log.Warn("kafka setting", "remark", r)
	}
	p.Options = append(p.Options, kgo.RecordPartitioner(p.Partitioner()), kgo.AllowAutoTopicCreation(), kgo.UnknownTopicRetries(kafkaclient.UnknownTopicRetries))
	k.producing, k.zooKeeper = p, kafkaclient.ZooKeeperOf(s, p)
	k.consuming = kafkaclient.ConfigOf(c, log)
	k.consuming.Topics, k.consuming.ZooKeeper = []string{k.topic}, kafkaclient.ZooKeeperOf(s, c)
	if err := k.consuming.Validate(); err != nil {
		return nil, fmt.Errorf("%s: %w", s.Name(), err)
	}
	return k, nil
}

func (k *Remote) writer(ctx context.Context) (*clientprops.Writer, error) {
	k.mu.Lock()
	w := k.producer
	k.mu.Unlock()
	if w != nil {
		return w, nil
	}
	client := *k.producing
	var err error
	if client.Options, err = k.zooKeeper.WithBrokers(ctx, client.Options); err != nil { // not under the lock: it may take seconds
		k.health.fail(err, putFailureShown)
		return nil, err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.producer != nil {
		return k.producer, nil
	}
	if w, err = client.Writer(); err == nil {
		w.Log = k.log
		k.producer = w
	}
	return w, err
}

// make makes a topic of the channel's own, and sees what is in it.
func (k *Remote) make(ctx context.Context, client *kgo.Client) error {
	k.making.Lock()
	defer k.making.Unlock()
	if k.own == nil || k.own.made.Load() {
		return nil
	}
	if err := k.own.make(ctx, client, k.topic); err != nil {
		return err
	}
	k.own.left.open(k.unsettled(ctx, client))
	return nil
}

// note takes up what is known of a partition of a topic of the channel's own.
func (k *Remote) note(partition int32, s span) {
	if k.own != nil {
		k.own.left.note(partition, s)
	}
}

// record is event i as Flume's channel writes it.
func (k *Remote) record(s *record.Slab, i int) (*kgo.Record, error) {
	r := &kgo.Record{Topic: k.topic, Partition: k.partition} // the client stamps it, as Java's does
	if key, ok := s.Header(i, "key"); ok {
		r.Key = append([]byte{}, key...)
	}
	if k.header != "" {
		if text, ok := s.Header(i, k.header); ok {
			n, err := strconv.ParseInt(string(text), 10, 32)
			if err != nil || n < 0 {
				return nil, fmt.Errorf("header %s=%q is not a valid partition number", k.header, text)
			}
			r.Partition = int32(n)
		}
	}
	if k.flume {
		r.Value = s.AppendFlumeEvent(nil, i)
		return r, nil
	}
	r.Value, r.Headers = RecordOf(s, i)
	if ms, ok := recordfield.Timestamp(s, i); ok {
		r.Timestamp = time.UnixMilli(ms)
	}
	return r, nil
}

// RecordOf returns copies of the value of event i, and of the headers of the Kafka record that it
// was made of, if any. The value is nil only for a tombstone.
func RecordOf(s *record.Slab, i int) (value []byte, headers []kgo.RecordHeader) {
	var restorer recordfield.Restorer
	return slices.Clone(recordfield.Value(s, i)), recordfield.CloneHeaders(restorer.AppendHeaders(nil, s, i))
}

// DescribesRecord reports whether sluice has added an event header to keep a part of a Kafka record.
func DescribesRecord(header string) bool { return recordfield.IsAdded(header) }

// take has the topic read from now on.
func (k *Remote) take() { k.want.Do(func() { close(k.wanted) }) }

// run reads the topic into the channel until ctx ends, once a sink wants it.
func (k *Remote) run(ctx context.Context, to Ref, owner task.Owner) {
	k.running <- struct{}{}
	defer func() { <-k.running }()
	if k.java != nil {
		task.Retry(ctx.Done(), owner, func() { k.java.run(ctx, k, to) })
		return
	}
	defer k.closeProducer()
	if task.Wait(ctx, k.wanted) != nil {
		return
	}
	// The run outlives restarts of the actor. A new consumer begins at the committed offsets.
	task.Retry(ctx.Done(), owner, func() { k.read(ctx, to) })
	<-ctx.Done() // sources may still put
}

func (k *Remote) closeProducer() {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.producer != nil {
		k.producer.Close()
		k.producer = nil
	}
	if monitor := k.health.producer.Swap(nil); monitor != nil {
		monitor.Close()
	}
	k.partial.replace(nil)
}

// AwaitEnd returns when a channel that was stopped has let go of its topic.
func (k *Remote) AwaitEnd() {
	k.running <- struct{}{}
	<-k.running
}
