package kafka

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/producer"
	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies/clientprops"
	"github.com/twmb/franz-go/pkg/kgo"
)

// kafkaHere writes events to topics of its own node: batches go to the
// partitions without a socket.
//
// Where it alone takes from a durable channel it does so exactly once. It is a
// feeder then: with each batch stands the position in the channel of its last
// record, and a partition remembers the last one for ever. After a crash the
// sink asks each partition how far it is and leaves out what is there. For that,
// three things must hold. Within a partition records are appended in the order
// of the channel: a batch waits for the one before. An event that comes again
// goes where it went before: so what has no key is spread by position, and a
// topic's new partitions count only for positions behind all that were begun
// (see plan). And what is there of the sink stands for the same way of finding
// the partition: with other settings it becomes another feeder.
type kafkaHere struct {
	route   *kafkaRoute
	env     api.Env
	cluster producer.Topics
	actor   *producerActor
	codec   record.Codec
	loops   loopGuard

	feeder int64 // its id; nobody: at least once
	begun  bool
	guard  *rewindGuard                      // nil on a node of the cluster
	count  func(topic string, records int64) // likewise
	pace   *pace                             // likewise
	// shift is added to the partition of an event without a key. It is 0 on a node, and random on an
	// edge host, since all hosts count from 0. A feeder keeps its first one in its plan.
	shift    int32
	topics   map[string]*fedTopic
	sent     []*feed // in this delivery
	wait     sync.WaitGroup
	choose   partitioner
	delivery int
	event    kafkaEvent
	headers  []record.RecordHeader

	sentEvents, sentBytes int // in this delivery
}

// nobody is the producer id of a batch that is not told from a repeat.
const nobody = -1

func newKafkaHere(route *kafkaRoute, compression, clientID string, env api.Env, topics producer.Topics) (api.Sink, error) {
	codec, err := record.ParseCodec(strings.ToLower(strings.TrimSpace(compression)))
	if compression != "" && err != nil {
		return nil, fmt.Errorf("kafka.producer.compression.type: %w", err)
	}
	if env.State == nil {
		env.State = api.State{}
	}
	env.Counters.ConnectionCreated.Add(1)
	actor := newProducerActor(topics, clientID, "agent/"+env.Agent+"/sink/"+env.Name)
	k := &kafkaHere{route: route, env: env, cluster: topics, actor: actor, codec: codec, feeder: nobody, topics: map[string]*fedTopic{}}
	if host, ok := topics.(hostTopics); ok {
		k.pace = newPace()
		k.shift = 1 + rand.Int32N(maxShift)
		return withCounts(k, host)
	}
	return k, nil
}

// Abandon stops the producer actor of a sink whose run has failed.
func (k *kafkaHere) Abandon() { _ = k.Close() }

// Close stops the producer actor: nothing is on its way between two calls of Deliver.
func (k *kafkaHere) Close() error {
	k.actor.close()
	k.env.Counters.ConnectionClosed.Add(1)
	return nil
}

// soleBatch is how many events go to the partitions at once where each gets there
// once in any case.
const soleBatch = 2000

// Most lets more come at once than the batch size, which is there to bound what is
// repeated after a failure. A delivery takes as long as a disk needs to sync.
func (k *kafkaHere) Most(batch int) int {
	if k.env.Sole {
		batch = max(batch, soleBatch)
	}
	return k.pace.events(batch)
}

// Deliver appends batch to the partitions and returns when all of it is
// committed there. It does not return before it is known of each append whether
// it is, also when ctx ends: the next delivery may be cut otherwise.
func (k *kafkaHere) Deliver(ctx context.Context, batch *api.Batch) error {
	if k.pace != nil {
		return k.deliverPaced(ctx, batch)
	}
	return k.deliver(ctx, batch)
}

func (k *kafkaHere) deliver(ctx context.Context, batch *api.Batch) error {
	k.delivery++
	k.route.sendTime = k.env.Internal.Faults.Now().UnixMilli()
	err := k.begin(ctx, batch)
	k.guard.begin(batch)
	for n := range batch.Views {
		if err != nil {
			break
		}
		err = k.view(ctx, batch.Views[n], int64(batch.Place(n)))
	}
	if err == nil {
		for _, f := range k.sent {
			if err = k.send(ctx, f); err != nil {
				break
			}
		}
	}
	k.wait.Wait()
	for _, f := range k.sent {
		err = errors.Join(err, f.settle())
	}
	for _, f := range k.sent {
		if err == nil && k.count != nil && f.records > 0 {
			k.count(f.id.Topic, f.records)
		}
		f.drop()
	}
	k.sent = k.sent[:0]
	return err
}

// fedAs is what a sink keeps of being a feeder.
type fedAs struct {
	Number  int64
	Channel string
	Route   string
}

const fedAsName = "feeder" // in the sink's state

// begin makes the sink a feeder, where it may be one.
func (k *kafkaHere) begin(ctx context.Context, batch *api.Batch) error {
	if k.begun {
		return nil
	}
	if !k.env.Sole || batch.First < 0 {
		k.begun = true
		if batch.First >= 0 {
			k.env.Log.Warn("other sinks take from the same channel: events arrive at least once, not exactly once", "channel", batch.Channel)
		}
		return nil
	}
	var was fedAs
	if kept := k.env.State[fedAsName]; kept != nil {
		if err := json.Unmarshal(kept, &was); err != nil {
			return fmt.Errorf("decode the stored state of sink %s: %w", k.env.Name, err)
		}
	}
	now := fedAs{Number: was.Number, Channel: batch.Channel, Route: k.route.String()}
	if k.shift != 0 {
		now.Route += shiftedRoute
	}
	if was.Channel != now.Channel || !continuesRoute(was.Route, now.Route) {
		number, err := k.cluster.Feeder(ctx)
		if err != nil {
			return fmt.Errorf("allocate a producer id for sink %s: %w", k.env.Name, err)
		}
		now.Number = number
	}
	if now != was {
		if err := k.keep(ctx, fedAsName, now); err != nil {
			return err
		}
	}
	k.feeder, k.begun = partitionlog.FeederID(now.Number), true
	if _, remote := k.cluster.(hostTopics); remote {
		k.guard = &rewindGuard{atStart: map[string]int64{}, stored: map[string]int64{}}
	}
	return nil
}

func (k *kafkaHere) keep(ctx context.Context, name string, value any) error {
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	if err := k.env.Keep(ctx, api.State{name: text}); err != nil {
		return fmt.Errorf("save the state of sink %s: %w", k.env.Name, err)
	}
	k.env.State[name] = text
	return nil
}

// exact says that repeats are left out.
func (k *kafkaHere) exact() bool { return k.feeder != nobody }

// view gives each event of v to its partition; place is the first one's
// position.
func (k *kafkaHere) view(ctx context.Context, v record.View, place int64) error {
	for n := range v.Count {
		i, at := v.First+n, place+int64(n)
		err := k.add(ctx, v.Slab, i, at)
		if never, ok := errors.AsType[*undeliverable](err); ok {
			k.env.DeadLetter(v.Slab, i, never.code, never.reason)
			continue
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (k *kafkaHere) add(ctx context.Context, s *record.Slab, i int, at int64) error {
	e := &k.event
	if err := k.route.event(s, i, e); err != nil {
		return err
	}
	t, err := k.topic(ctx, e.topic)
	if err != nil {
		return err
	}
	if err := k.loops.check(ctx, k.route, s, i, t.name); err != nil {
		return err
	}
	index := k.partitionFor(t, e, at)
	if k.guard != nil && e.partition == anyPartition {
		index %= t.topic.Partitions // a restored cluster may have fewer than the plan
	}
	f, err := k.feed(ctx, t, index)
	if err != nil {
		return err
	}
	if k.exact() && at <= f.last {
		f.records++
		return nil // it is there since before the crash, or the failure
	}
	value := k.route.value(s, i)
	k.headers = k.route.recordHeaders(k.headers, s, i)
	if err = k.pack(ctx, f, e, value, at); err == nil {
		f.records++
	}
	return err
}

// pack adds an event to the batch of f. Where that would be too large for the
// topic it goes first.
func (k *kafkaHere) pack(ctx context.Context, f *feed, e *kafkaEvent, value []byte, at int64) error {
	config := f.ref.Config()
	if err := allowed(&config, e, k.env.Internal.Faults); err != nil {
		return err
	}
	if config.Schemas.On() {
		if err := k.checkSchemas(ctx, config.Schemas, f.id.Topic, e.key, value); err != nil {
			return err
		}
	}
	need, limit := f.packer.Need(e.key, value, k.headers), min(config.MaxMessageBytes, k.pace.batchBytes())
	if f.packer.Count() > 0 && f.packer.Size()+need > limit {
		if err := k.send(ctx, f); err != nil {
			return err
		}
		k.wait.Wait()
		if err := f.settle(); err != nil {
			return err
		}
	}
	f.packer.Add(e.key, value, k.headers, e.time)
	f.upto = at
	if f.packer.Count() > 1 || record.HeaderSize+need <= limit {
		return nil
	}
	b, err := f.packer.Batch(k.codec, nobody, -1, -1)
	if err == nil && len(b) > config.MaxMessageBytes {
		f.packer.Reset()
		return &undeliverable{"size", fmt.Sprintf("the record has %d bytes, but topic %s allows %d (max.message.bytes)", len(b), f.id.Topic, config.MaxMessageBytes)}
	}
	return err
}

// checkSchemas does for this path what the broker does for a Produce request.
func (k *kafkaHere) checkSchemas(ctx context.Context, rules schema.Rules, topic string, key, value []byte) error {
	err := rules.Check(ctx, k.env.Internal.Schemas, topic, key, value, func(yield func(name, value []byte) bool) {
		for _, h := range k.headers {
			if !yield([]byte(h.Name), h.Value) {
				return
			}
		}
	})
	if err != nil && !schema.Retryable(err) {
		return &undeliverable{"schema", err.Error()}
	}
	if _, remote := k.cluster.(hostTopics); remote {
		return nil // the node checks each batch of an edge host too
	}
	return err
}

// batchBytesMax bounds what is appended to a partition at once.
const batchBytesMax = 1 << 20

// partitionFor is the partition of the event at position at.
func (k *kafkaHere) partitionFor(t *fedTopic, e *kafkaEvent, at int64) int32 {
	n, shift := t.topic.Partitions, k.shift
	if k.exact() {
		run := t.plan.run(at)
		n, shift = run.Count, run.Shift
	}
	switch {
	case e.partition != anyPartition:
		return e.partition
	case e.key != nil && k.route.spread == clientprops.ByKey:
		return k.choose.forKey(e.key, n)
	}
	return (k.keyless(t, at, n) + shift%n) % n
}

// partitioner chooses partitions as Kafka's clients do. It is not safe for concurrent use.
type partitioner struct {
	keyed kgo.Record // reused, since a new one would be allocated for each event
	turn  uint32
}

// byKey is Java's partitioner. It keeps no state for records with a key.
var byKey = kgo.StickyKeyPartitioner(nil).ForTopic("")

// forKey is the partition of n that belongs to key, which is not nil.
func (p *partitioner) forKey(key []byte, n int32) int32 {
	p.keyed.Key = key
	return int32(byKey.Partition(&p.keyed, int(n)))
}

// forBatch is the partition of n for the next batch without keys.
func (p *partitioner) forBatch(n int32) int32 {
	p.turn++
	return int32((p.turn - 1) % uint32(n))
}

// maxShift is far above any number of partitions, so that each is as likely.
const maxShift = 1 << 30

// keyless chooses one of n partitions for the event at position at, whose key does not count.
func (k *kafkaHere) keyless(t *fedTopic, at int64, n int32) int32 {
	switch {
	case k.route.spread == clientprops.RoundRobin && k.exact():
		return int32(scattered(at) % uint64(n))
	case k.route.spread == clientprops.RoundRobin:
		t.turn = (t.turn + 1) % n
		return t.turn
	case k.exact():
		return int32(at / stickyRun % int64(n))
	}
	if t.turned != k.delivery {
		t.turned, t.turn = k.delivery, k.choose.forBatch(n)
	}
	return t.turn
}

// scattered is a number that follows from a position and from no pattern in which the
// events of several topics come. It is the end of splitmix64.
func scattered(at int64) uint64 {
	x := uint64(at) + 0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// stickyRun is how many events whose key does not count, at positions that follow
// each other, go to one partition.
const stickyRun = 256

// send hands over what f has packed. After the wait comes settle.
func (k *kafkaHere) send(ctx context.Context, f *feed) error {
	if f.packer.Count() == 0 {
		return nil
	}
	producer, epoch, sequence := int64(nobody), int16(-1), int32(-1)
	if k.exact() {
		if f.upto > partitionlog.PositionMax {
			return fmt.Errorf("channel position %d is too large for a producer sequence number; drain the channel and use a new one", f.upto)
		}
		producer = k.feeder
		epoch, sequence = partitionlog.FeederSequence(f.upto)
		f.of.begun = max(f.of.begun, f.upto)
	}
	b, err := f.packer.Batch(k.codec, producer, epoch, sequence)
	if err != nil {
		return err
	}
	f.flying = true
	if k.exact() && k.acksAll() {
		f.batch = b
	}
	k.sentEvents += f.packer.Count()
	k.sentBytes += len(b)
	k.wait.Add(1)
	if remote, ok := f.ref.(cancellable); ok {
		remote.AppendContext(ctx, k.appendOf(b, f.done))
		return nil
	}
	k.actor.append(f.id, f.ref, k.appendOf(b, f.done), resendsMax)
	return nil
}

func (k *kafkaHere) acksAll() bool {
	acks := strings.TrimSpace(k.route.acks)
	return acks == "-1" || strings.EqualFold(acks, "all")
}

func (k *kafkaHere) appendOf(batch []byte, done func(partition.Appended)) partition.Append {
	return partition.Append{Batch: batch, Origin: partition.Sink, All: k.acksAll(), LeaderEpoch: -1, MarkerCoordinatorEpoch: -1, Done: done}
}

// confirm repeats an acks=all batch that failed but was committed, perhaps on fewer
// than min.insync.replicas. The partition drops the duplicate and answers once it has
// enough copies; only then may its events be skipped.
func (k *kafkaHere) confirm(f *feed) error {
	if f.failed != nil && f.last >= f.failedUpto {
		answer := make(chan error, 1)
		k.actor.append(f.id, f.ref, k.appendOf(f.failed, func(a partition.Appended) { answer <- a.Err }), resendsMax)
		if err := <-answer; err != nil {
			return err
		}
	}
	f.failed = nil
	return nil
}
