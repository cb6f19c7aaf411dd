package kindtest_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/internal/partitiontest"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/producer"
	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/kindtest"
	"github.com/sluicehq/sluice/actors/sink/sinktest"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// broker has partitions of topics as a node has them.
type broker struct {
	t      *testing.T
	store  *persistence.Store
	tree   *supervise.Tree
	topics map[string]*localTopic
	number int64
}

type localTopic struct {
	id     byte
	refs   []partition.Ref
	config partition.Config
	down   atomic.Int32 // a partition that cannot be found; -1: none
}

func newBroker(t *testing.T) *broker {
	t.Helper()
	quiet := slog.New(slog.DiscardHandler)
	store, err := persistence.Open(t.TempDir(), persistence.Options{Flush: persistence.Interval(time.Second), Log: quiet, MinFree: 1 << 20, Fatal: func(err error) { t.Errorf("the store stopped: %v", err) }})
	if err != nil {
		t.Fatal(err)
	}
	b := &broker{t: t, store: store, tree: supervise.NewTree(actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return quiet })), quiet), topics: map[string]*localTopic{}}
	t.Cleanup(func() {
		for _, topic := range b.topics {
			for _, r := range topic.refs {
				b.tree.System().Root.Stop(r.PID())
				_ = b.tree.AwaitGone(context.Background(), r.PID().Id)
			}
		}
		b.tree.System().Shutdown()
		store.Close()
	})
	return b
}

// grow gives a topic partitions until it has n.
func (b *broker) grow(name string, n int, config partition.Config) *localTopic {
	b.t.Helper()
	topic := b.topics[name]
	if topic == nil {
		topic = &localTopic{id: byte(len(b.topics) + 1), config: config}
		topic.down.Store(-1)
		b.topics[name] = topic
	}
	for i := len(topic.refs); i < n; i++ {
		r, err := partition.Start(partitiontest.Under(b.tree), partition.Env{
			Store: b.store, Tree: b.tree, Log: slog.New(slog.DiscardHandler), Node: 1, ID: partition.ID{Topic: name, Index: int32(i)},
			TopicID: [16]byte{topic.id}, Config: topic.config, TendEvery: time.Hour,
		})
		if err != nil {
			b.t.Fatal(err)
		}
		if err := r.AwaitStart(b.t.Context()); err != nil {
			b.t.Fatal(err)
		}
		b.awaitLeader(r)
		topic.refs = append(topic.refs, r)
	}
	return topic
}

func (b *broker) awaitLeader(r partition.Ref) {
	moved := make(chan struct{}, 100)
	w := &partition.Watcher{Wake: func() { task.Notify(moved) }}
	r.Watch(w)
	defer r.Unwatch(w)
	for !r.Leading() {
		<-moved
	}
}

func (b *broker) Here(servers string) bool { return servers == "here:1" }

func (b *broker) Topic(_ context.Context, name string) (producer.Topic, error) {
	t := b.topics[name]
	if t == nil {
		return producer.Topic{}, fmt.Errorf("topic %q: %w", name, producer.ErrNoTopic)
	}
	return producer.Topic{ID: [16]byte{t.id}, Partitions: int32(len(t.refs))}, nil
}

var errDown = errors.New("down for the test")

func (b *broker) Target(id partition.ID) (producer.Target, error) {
	t := b.topics[id.Topic]
	if t.down.Load() == id.Index {
		return nil, errDown
	}
	return producer.Local(t.refs[id.Index]), nil
}

func (b *broker) Feeder(context.Context) (int64, error) {
	b.number++
	return b.number, nil
}

// stored is a record as it stands in a partition.
type stored struct {
	partition int
	key       string
	value     string
	at        int64
	headers   int
}

func (b *broker) read(name string) (all []stored) {
	b.t.Helper()
	for i, r := range b.topics[name].refs {
		end := r.HighWatermark()
		buf, err := r.Read(r.LogStart(), end, 1<<30, nil)
		if err != nil {
			b.t.Fatal(err)
		}
		for at := record.Offset(0); len(buf) > 0 || at < end; {
			if len(buf) == 0 {
				b.t.Fatalf("partition %d is read to %d and ends at %d", i, at, end)
			}
			batch, rest, err := record.Split(buf)
			if err == nil {
				err = batch.Validate()
			}
			if err != nil {
				b.t.Fatal(err)
			}
			buf, at = rest, batch.LastOffset()+1
			payload, _, err := batch.Payload(record.DefaultLimits)
			if err != nil {
				b.t.Fatal(err)
			}
			it := record.Iterate(payload, batch.Count())
			for it.Next() {
				key := "-"
				if it.Key() != nil {
					key = string(it.Key())
				}
				all = append(all, stored{i, key, string(it.Value()), batch.BaseTimestamp() + it.TimestampDelta(), it.HeaderCount()})
			}
		}
	}
	return all
}

func (b *broker) maker(settings map[string]string) func(api.Env) (api.Sink, error) {
	settings["kafka.bootstrap.servers"] = "here:1"
	return kindtest.MakerOver(b, "kafka", settings)
}

// Also stopped at each of its steps, and though it is not a Durable sink.
func TestKafkaIntoTopicsOfItsNodeKeepsThePromisesOfASink(t *testing.T) {
	tier.Medium(t)
	b, n := newBroker(t), 0
	sinktest.Run(t, func(t *testing.T) sinktest.Target {
		n++
		name := fmt.Sprintf("t%d", n)
		topic := b.grow(name, 1, partition.Defaults())
		return sinktest.Target{
			New: b.maker(map[string]string{"kafka.topic": name}),
			Read: func(*testing.T) (bodies []string) {
				for _, r := range b.read(name) {
					bodies = append(bodies, r.value)
				}
				return bodies
			},
			Break: func(*testing.T) func() {
				topic.down.Store(0)
				return func() { topic.down.Store(-1) }
			},
			Once: true,
		}
	})
}

// A channel of events, some with keys, goes into a topic while everything that
// may happen happens: batches that are appended in part, cuts at other places,
// partitions that start anew, a sink that is killed with everything it knew, and
// a topic that gets more partitions.
func TestEveryEventIsOnceInATopicOfTheNodeWhateverHappens(t *testing.T) {
	tier.Slow(t)
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	rnd := rand.New(rand.NewPCG(seed, 0))
	b := newBroker(t)
	for round := range 4 {
		config := partition.Defaults()
		config.MaxMessageBytes = 400 // a batch goes in several pieces
		name := fmt.Sprintf("round%d", round)
		topic := b.grow(name, 3, config)
		w := &feeding{t: t, rnd: rnd, state: api.State{}, make: b.maker(map[string]string{
			"kafka.topic": name, "kafka.producer.compression.type": []string{"none", "lz4", "gzip", "none"}[round],
		})}
		w.open()
		const events = 3000
		for w.settled < events {
			switch rnd.IntN(12) {
			case 0:
				w.open() // killed
			case 1:
				topic.down.Store(int32(rnd.IntN(len(topic.refs))))
			case 2:
				r := topic.refs[rnd.IntN(len(topic.refs))]
				b.tree.System().Root.Send(r.PID(), supervise.Restart{})
			case 3:
				if len(topic.refs) < 6 && rnd.IntN(20) == 0 {
					b.grow(name, len(topic.refs)+1+rnd.IntN(2), config)
				}
			default:
				topic.down.Store(-1)
			}
			if w.deliver(events) && rnd.IntN(3) > 0 {
				w.settled = w.taken
			}
		}
		w.sink.Close()
		seen, byKey := make([]int, events), map[string]int{}
		for _, r := range b.read(name) {
			var n int
			if _, err := fmt.Sscanf(r.value, "%d", &n); err != nil {
				t.Fatal(err)
			}
			seen[n]++
			key := fmt.Sprint(r.partition, r.key)
			if before, ok := byKey[key]; ok && before >= n {
				t.Errorf("event %d stands behind %d, which has the same key and partition", n, before)
			}
			byKey[key] = n
		}
		for n, times := range seen {
			if times != 1 {
				t.Errorf("event %d stands %d times in the topic", n, times)
			}
		}
	}
}

// feeding is a channel and its sink.
type feeding struct {
	t              *testing.T
	rnd            *rand.Rand
	state          api.State
	make           func(api.Env) (api.Sink, error)
	sink           api.Sink
	settled, taken int
}

// open starts a sink that knows what was kept, and nothing else.
func (w *feeding) open() {
	w.t.Helper()
	state := api.State{}
	for k, v := range w.state {
		state[k] = slices.Clone(v)
	}
	var err error
	w.sink, err = w.make(api.Env{
		Log: slog.New(slog.DiscardHandler), Agent: "a1", Name: "k1", State: state, Sole: true, Replays: true, Counters: &api.Counters{},
		Keep: func(_ context.Context, s api.State) error {
			for k, v := range s {
				w.state[k] = slices.Clone(v)
			}
			return nil
		},
		DeadLetter: func(_ *record.Slab, i int, code, reason string) {
			w.t.Errorf("record %d is a dead letter: %s: %s", i, code, reason)
		},
	})
	if err != nil {
		w.t.Fatal(err)
	}
	w.taken = w.settled
}

// deliver gives the sink some of the events up to end, and says whether it took
// them.
func (w *feeding) deliver(end int) bool {
	s := record.NewSlab(100)
	defer s.Release()
	s.SetTime(time.Now().UnixMilli())
	count := min(1+w.rnd.IntN(60), end-w.taken)
	if count <= 0 {
		return true
	}
	for i := range count {
		n := w.taken + i
		s.Append(fmt.Appendf(nil, "%d %s", n, strings.Repeat("x", n%50)))
		if n%3 != 0 {
			s.SetHeader(i, "key", fmt.Appendf(nil, "k%d", n%17))
		}
	}
	// The channel has a gap, as after a repair.
	first := record.Offset(w.taken)
	half := count / 2
	batch := &api.Batch{Channel: "c1", First: gapped(first), Views: []record.View{{Slab: s, Count: half}, {Slab: s, First: half, Count: count - half}},
		Places: []record.Offset{gapped(first), gapped(first + record.Offset(half))}}
	if first < gapAt && first+record.Offset(half) > gapAt || first+record.Offset(half) < gapAt && first+record.Offset(count) > gapAt {
		batch.Views = batch.Views[:0]
		batch.Places = batch.Places[:0]
		for i := range count {
			batch.Views = append(batch.Views, record.View{Slab: s, First: i, Count: 1})
			batch.Places = append(batch.Places, gapped(first+record.Offset(i)))
		}
	}
	if err := w.sink.Deliver(w.t.Context(), batch); err != nil {
		return false
	}
	w.taken += count
	return true
}

const gapAt = 1500

func gapped(o record.Offset) record.Offset {
	if o >= gapAt {
		return o + 1<<33
	}
	return o
}

func (b *broker) send(headers, settings map[string]string, env api.Env) (letters []string, err error) {
	b.t.Helper()
	env.Log, env.Agent, env.Name, env.Counters = slog.New(slog.DiscardHandler), "a1", "k1", &api.Counters{}
	env.Keep = func(context.Context, api.State) error { return nil }
	env.DeadLetter = func(_ *record.Slab, _ int, code, _ string) { letters = append(letters, code) }
	s, err := b.maker(settings)(env)
	if err != nil {
		return nil, err
	}
	defer s.Close()
	slab := record.NewSlab(100)
	defer slab.Release()
	slab.SetTime(1000)
	slab.Append([]byte("body"))
	for k, v := range headers {
		slab.SetHeader(0, k, []byte(v))
	}
	return letters, s.Deliver(context.Background(), &api.Batch{Views: []record.View{slab.View()}, First: 5, Channel: "c1"})
}

func TestAnEventBecomesARecordOfTheNodeAsInFlume(t *testing.T) {
	b := newBroker(t)
	b.grow("four", 4, partition.Defaults())
	for _, sole := range []bool{true, false} {
		headers := map[string]string{"key": "k", "part": "3", "ts": "77", "h": "v", "ignored": "x"}
		if letters, err := b.send(headers, map[string]string{"kafka.topic": "four", "partitionIdHeader": "part", "timestampHeader": "ts", "header.h": "kafka-h"}, api.Env{Sole: sole}); err != nil || len(letters) > 0 {
			t.Fatal(letters, err)
		}
	}
	if letters, err := b.send(map[string]string{"key": "abc", "topic": "four"}, map[string]string{"kafka.topic": "x", "useFlumeEventFormat": "true"}, api.Env{}); err != nil || len(letters) > 0 {
		t.Fatal(letters, err)
	}
	where := int(partitionOfKey("abc", 4))
	flume := string([]byte{4, 6, 'k', 'e', 'y', 6, 'a', 'b', 'c', 10, 't', 'o', 'p', 'i', 'c', 8, 'f', 'o', 'u', 'r', 0, 8, 'b', 'o', 'd', 'y'})
	want := []stored{{3, "k", "body", 77, 1}, {3, "k", "body", 77, 1}, {where, "abc", flume, 0, 0}}
	got := b.read("four")
	slices.SortFunc(got, func(a, b stored) int { return strings.Compare(b.key, a.key) })
	slices.SortFunc(want, func(a, b stored) int { return strings.Compare(b.key, a.key) })
	for i := range got {
		if got[i].key == "abc" && len(got[i].value) == len(flume) { // the order of a map
			got[i].value = flume
		}
		if got[i].key == "abc" && time.Since(time.UnixMilli(got[i].at)) < time.Hour { // no header: the time when it was sent
			got[i].at = 0
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("in the topic stand\n%v, want\n%v", got, want)
	}
}

func TestWhatATopicOfTheNodeNeverTakesIsADeadLetter(t *testing.T) {
	b := newBroker(t)
	compacted, small, dated := partition.Defaults(), partition.Defaults(), partition.Defaults()
	compacted.Compact, small.MaxMessageBytes, dated.TimestampBefore = true, 70, time.Hour
	b.grow("compacted", 1, compacted)
	b.grow("small", 1, small)
	b.grow("dated", 1, dated)
	for topic, want := range map[string]string{"compacted": "key", "small": "size", "dated": "timestamp", "missing": "topic"} {
		letters, err := b.send(map[string]string{"ts": "1000"}, map[string]string{"kafka.topic": topic, "timestampHeader": "ts"}, api.Env{Sole: true})
		if err != nil || !slices.Equal(letters, []string{want}) {
			t.Errorf("%s: dead letters %v, %v; want %s", topic, letters, err, want)
		}
	}
}

// With other settings an event may go elsewhere: what a partition knows of the
// sink says nothing about it then. Nor does it of another channel.
func TestASinkWithAnotherWayToThePartitionsIsAnotherFeeder(t *testing.T) {
	b := newBroker(t)
	b.grow("t", 1, partition.Defaults())
	state := api.State{}
	send := func(channel string, settings map[string]string) {
		t.Helper()
		w := &feeding{t: t, state: state, make: b.maker(settings)}
		w.open()
		s := record.NewSlab(10)
		defer s.Release()
		s.Append([]byte("x"))
		if err := w.sink.Deliver(t.Context(), &api.Batch{Channel: channel, First: 9, Views: []record.View{s.View()}}); err != nil {
			t.Fatal(err)
		}
	}
	for i, c := range []struct {
		channel  string
		settings map[string]string
		want     int
	}{
		{"c1", map[string]string{"kafka.topic": "t"}, 1},
		{"c1", map[string]string{"kafka.topic": "t"}, 1},
		{"c1", map[string]string{"kafka.topic": "t", "kafka.producer.acks": "all"}, 1},
		{"c1", map[string]string{"kafka.topic": "t", "defaultPartitionId": "0"}, 2},
		{"c2", map[string]string{"kafka.topic": "t", "defaultPartitionId": "0"}, 3},
		{"c2", map[string]string{"kafka.topic": "t", "kafka.producer.partitioner.ignore.keys": "true"}, 4},
	} {
		send(c.channel, c.settings)
		if got := len(b.read("t")); got != c.want {
			t.Errorf("%d: %d records, want %d", i, got, c.want)
		}
	}
}

// spread delivers so many events with a key, by turns to topics of four partitions, and
// answers how many each partition of each topic has got.
func (b *broker) spread(t *testing.T, sole bool, events int, property, value string, topics ...string) (counts [][]int) {
	t.Helper()
	for _, topic := range topics {
		b.grow(topic, 4, partition.Defaults())
	}
	make := b.maker(map[string]string{"kafka.topic": topics[0], "kafka.producer." + property: value})
	w := &feeding{t: t, state: api.State{}, make: func(env api.Env) (api.Sink, error) {
		env.Sole = sole
		return make(env)
	}}
	w.open()
	s := record.NewSlab(1000)
	defer s.Release()
	for n := range events {
		s.Append([]byte("x"))
		s.SetHeader(n, "key", []byte("key"))
		s.SetHeader(n, "topic", []byte(topics[n%len(topics)]))
	}
	if err := w.sink.Deliver(t.Context(), &api.Batch{Channel: "c1", Views: []record.View{s.View()}}); err != nil {
		t.Fatal(err)
	}
	for _, topic := range topics {
		got := []int{0, 0, 0, 0}
		for _, r := range b.read(topic) {
			got[r.partition]++
		}
		counts = append(counts, got)
	}
	return counts
}

// Events that take turns among topics get to all partitions of each.
func TestRoundRobinLeavesNoPartitionOfATopicOut(t *testing.T) {
	b := newBroker(t)
	for _, sole := range []bool{true, false} {
		counts := b.spread(t, sole, 400, "partitioner.class", "org.apache.kafka.clients.producer.RoundRobinPartitioner", fmt.Sprint("a", sole), fmt.Sprint("b", sole))
		for _, got := range counts {
			if slices.Min(got) < 30 || slices.Max(got) > 70 {
				t.Errorf("alone at its channel %t: %v events in the partitions of a topic, want about 50 in each", sole, got)
			}
		}
	}
}

func TestKeysCountInATopicOfTheNodeWhereThePartitionerLooksAtThem(t *testing.T) {
	b := newBroker(t)
	byKey := make([]int, 4)
	byKey[partitionOfKey("key", 4)] = 8
	for i, c := range []struct {
		property, value string
		want            []int // events in each partition
	}{
		{"partitioner.class", "org.apache.kafka.clients.producer.internals.DefaultPartitioner", byKey},
		{"partitioner.class", "org.apache.kafka.clients.producer.UniformStickyPartitioner", []int{8, 0, 0, 0}},
		{"partitioner.ignore.keys", "true", []int{8, 0, 0, 0}},
	} {
		for _, sole := range []bool{true, false} {
			if got := b.spread(t, sole, 8, c.property, c.value, fmt.Sprintf("t%d-%t", i, sole))[0]; !slices.Equal(got, c.want) {
				t.Errorf("%s = %s, alone at its channel %t: %v events in the partitions, want %v", c.property, c.value, sole, got, c.want)
			}
		}
	}
}

// partitionOfKey is the partition of n to which a Java client sends key.
func partitionOfKey(key string, n int) int32 {
	return int32(kgo.StickyKeyPartitioner(nil).ForTopic("").Partition(&kgo.Record{Key: []byte(key)}, n))
}
