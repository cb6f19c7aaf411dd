package topicreader

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/internal/topic/logscan/agedtest"
	"github.com/sluicehq/sluice/persistence/record"
)

// cluster is a broker with the topic orders, of three partitions.
type cluster struct {
	t       *testing.T
	fake    *kfake.Cluster
	ctx     context.Context
	options []kgo.Opt
	client  *kgo.Client
	admin   *kadm.Client
}

func newCluster(t *testing.T) *cluster {
	t.Parallel()
	// kfake refuses sluice's own topic config, so it is given the state topic.
	fake := must(kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(3, "orders"), kfake.SeedTopics(1, "state"),
		kfake.BrokerConfigs(map[string]string{"message.max.bytes": fmt.Sprint(entryMax)})))
	t.Cleanup(fake.Close)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	c := &cluster{t: t, fake: fake, ctx: ctx, options: []kgo.Opt{kgo.SeedBrokers(fake.ListenAddrs()...), kgo.MetadataMinAge(10 * time.Millisecond)}}
	c.client = c.connect()
	c.admin = kadm.NewClient(c.client)
	return c
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func (c *cluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) connect(options ...kgo.Opt) *kgo.Client {
	client := must(kgo.NewClient(slices.Concat(c.options, producerOptions(), options)...))
	c.t.Cleanup(client.Close)
	return client
}

func (c *cluster) produce(partition int32, values ...string) {
	c.t.Helper()
	for _, value := range values {
		c.check(c.client.ProduceSync(c.ctx, &kgo.Record{Topic: "orders", Partition: partition, Value: []byte(value)}).FirstErr())
	}
}

// node is the channel as one more node has it.
func (c *cluster) node() *Reader {
	return New(Config{Topic: "orders", StateTopic: "state", Group: "lake", Options: c.options, Log: slog.New(slog.DiscardHandler)})
}

func (c *cluster) open(r *Reader) *Session {
	c.t.Helper()
	s, err := r.Open(c.ctx, c.ctx)
	c.check(err)
	c.t.Cleanup(s.Close)
	return s
}

func (c *cluster) peek(s *Session, limit int) (b Batch) {
	c.t.Helper()
	for s.Peek(&b, limit); b.Records == 0; s.Peek(&b, limit) {
		c.check(context.Cause(s.Context()))
		s.Await(c.ctx)
	}
	return b
}

// deliver takes as many records as are wanted, in any order.
func (c *cluster) deliver(s *Session, want ...string) {
	c.t.Helper()
	var got []string
	for len(got) < len(want) {
		for _, v := range c.peek(s, len(want)-len(got)).Views {
			for i := range v.Count {
				got = append(got, string(v.Slab.Body(v.First+i)))
			}
			v.Slab.Release()
		}
		s.Advance()
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		c.t.Fatalf("delivered %q, want %q", got, want)
	}
}

func (c *cluster) until(what string, so func() bool) {
	c.t.Helper()
	for !so() {
		if !backoff.Sleep(c.ctx, 20*time.Millisecond) {
			c.t.Fatalf("timed out until %s", what)
		}
	}
}

func commit(s *Session, key, value string) error {
	return s.Commit(Commit{Position: s.Position(), State: map[string][]byte{key: []byte(value)}})
}

func TestTheNextNodeGetsThePositionAndStateOfTheLastCommit(t *testing.T) {
	c := newCluster(t)
	c.produce(0, "a0")
	c.produce(2, "c0")
	first := c.open(c.node())
	c.deliver(first, "a0", "c0")
	c.check(commit(first, "file", "one"))
	c.check(first.Commit(Commit{State: map[string][]byte{"gone": {1}, "empty": {}}}))
	c.produce(0, "a1")
	c.produce(1, "b0")
	c.deliver(first, "a1", "b0")
	c.check(first.Commit(Commit{State: map[string][]byte{"gone": nil}})) // moves no position

	second := c.open(c.node())
	if got := fmt.Sprintf("%s", second.State()); got != "map[empty: file:one]" {
		t.Errorf("state is %s", got)
	}
	c.deliver(second, "a1", "b0")
}

func TestAFencedNodeCannotCommitAndDoesNotDisturbItsSuccessor(t *testing.T) {
	c := newCluster(t)
	c.produce(0, "a0")
	paused := c.node()
	old := c.open(paused)
	c.deliver(old, "a0")
	successor := c.open(c.node())

	if err := commit(old, "file", "stale"); !errors.Is(err, ErrFenced) || old.Context().Err() == nil {
		t.Fatalf("commit of a fenced node: %v; want ErrFenced, and the end of its session", err)
	}
	if _, err := paused.Open(c.ctx, c.ctx); !errors.Is(err, ErrFenced) {
		t.Errorf("a fenced node opens again at once: %v", err)
	}
	c.check(successor.Commit(Commit{State: map[string][]byte{"other": {'x'}}}))

	third := c.open(c.node())
	if got := fmt.Sprintf("%s", third.State()); got != "map[other:x]" {
		t.Errorf("state is %s", got)
	}
	c.deliver(third, "a0")
}

func TestTheStateTopicIsTrimmedToASnapshot(t *testing.T) {
	c := newCluster(t)
	old, s := c.open(c.node()), c.open(c.node())
	c.produce(1, "b0", "b1")
	c.deliver(s, "b0")
	c.check(commit(s, "early", "kept"))
	for i := range 8 {
		c.check(commit(s, "large", strings.Repeat(fmt.Sprint(i), snapshotAfter/5)))
	}
	if start, _ := must(c.admin.ListStartOffsets(c.ctx, "state")).Lookup("state", 0); start.Offset == 0 {
		t.Error("the state topic was not trimmed")
	}
	if commit(old, "early", "stale") == nil {
		t.Error("a node whose successor's claim is trimmed away could commit")
	}
	next := c.open(c.node())
	if state := next.State(); !maps.EqualFunc(state, s.State(), bytes.Equal) || string(state["early"]) != "kept" {
		t.Errorf("state has %d keys, early = %q", len(state), state["early"])
	}
	c.deliver(next, "b1")
}

func TestADamagedStateTopicIsRefused(t *testing.T) {
	for want, damage := range map[string]func(*cluster) error{
		"not written by sluice": func(c *cluster) error {
			return c.client.ProduceSync(c.ctx, &kgo.Record{Topic: "state", Value: []byte("hello")}).FirstErr()
		},
		"upgrade this node": func(c *cluster) error {
			return c.client.ProduceSync(c.ctx, &kgo.Record{Topic: "state", Value: []byte(`{"v":3}`)}).FirstErr()
		},
		"first records were deleted": func(c *cluster) error { return c.trim("state", 1) },
	} {
		t.Run(want, func(t *testing.T) {
			c := newCluster(t)
			c.open(c.node())
			c.check(damage(c))
			r := c.node()
			if _, err := r.Open(c.ctx, c.ctx); err == nil || r.Stats().Problem == nil || !strings.Contains(r.Stats().Problem.Reason, want) {
				t.Errorf("Open: %v; problem %+v", err, r.Stats().Problem)
			}
		})
	}
}

func (c *cluster) trim(topic string, to int64) error {
	before := kadm.Offsets{}
	before.AddOffset(topic, 0, to, -1)
	return must(c.admin.DeleteRecords(c.ctx, before)).Error()
}

func TestEventsCarryTheirRecordsTimeAndAStablePlace(t *testing.T) {
	c := newCluster(t)
	c.check(c.client.ProduceSync(c.ctx,
		&kgo.Record{Topic: "orders", Partition: 2, Key: []byte("k"), Value: []byte("x"), Timestamp: time.UnixMilli(1000)},
		&kgo.Record{Topic: "orders", Partition: 2, Headers: []kgo.RecordHeader{{Key: "timestamp", Value: []byte("7")}}}).FirstErr())
	s := c.open(c.node())
	c.peek(s, 1) // a delivery that failed
	for offset, want := range []string{"map[key:k offset:0 partition:2 timestamp:1000 topic:orders]", "map[offset:1 partition:2 timestamp:7 topic:orders]"} {
		b := c.peek(s, 1)
		got := fmt.Sprintf("%s", maps.Collect(b.Views[0].Slab.Headers(0)))
		if got != want || b.Places[0] != record.Offset(2<<offsetBits+offset) {
			t.Errorf("event at %x has %s, want %s", b.Places[0], got, want)
		}
		s.Advance()
	}
}

func TestATimestampInAnotherUnitArrivesUnchanged(t *testing.T) {
	c := newCluster(t)
	s := c.open(c.node())
	for _, want := range []int64{1799000000, 1799000000123456, 1799000000123456789} {
		c.check(c.client.ProduceSync(c.ctx, &kgo.Record{Topic: "orders", Timestamp: time.UnixMilli(want)}).FirstErr())
		view := c.peek(s, 1).Views[0]
		if got, _ := view.Slab.Header(view.First, "timestamp"); string(got) != fmt.Sprint(want) {
			t.Errorf("the timestamp %d arrives as %s", want, got)
		}
		s.Advance()
	}
}

func TestOnlyCommittedTransactionsAreReadAndTheirMarkersAreNoLag(t *testing.T) {
	tier.Medium(t)
	c := newCluster(t)
	producer := c.connect(kgo.TransactionalID("shop"))
	for _, outcome := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
		c.check(producer.BeginTransaction())
		c.check(producer.ProduceSync(c.ctx, &kgo.Record{Topic: "orders", Value: fmt.Append(nil, "committed ", outcome)}).FirstErr())
		c.check(producer.EndTransaction(c.ctx, outcome))
	}
	r := c.node()
	s := c.open(r)
	c.deliver(s, "committed true")
	s.Peek(&Batch{}, 1)
	c.until("uncommitted records are lag", func() bool { return r.Stats().Lag == 4 })
	c.check(commit(s, "file", "one"))
	c.until("the group has no lag", func() bool {
		offsets, _ := c.admin.FetchOffsets(c.ctx, "lake")
		at, _ := offsets.Lookup("orders", 0)
		return at.At == 4 && r.Stats().Lag == 0
	})
}

func TestLatestAppliesOnlyToTheFirstSession(t *testing.T) {
	c := newCluster(t)
	c.produce(1, "old")
	r := c.node()
	r.cfg.Latest = true
	c.open(r).Close()
	c.produce(1, "new")
	c.deliver(c.open(r), "new")
}

func TestLatestReadsATopicThatIsCreatedDuringAStopFromItsStart(t *testing.T) {
	for _, existed := range []bool{true, false} {
		t.Run(fmt.Sprint("existed=", existed), func(t *testing.T) {
			c := newCluster(t)
			r := c.node()
			r.cfg.Latest = true
			if existed {
				c.open(r).Close()
			}
			c.check(c.fake.DeleteTopic("orders"))
			if !existed {
				if _, err := r.Open(c.ctx, c.ctx); !errors.Is(err, errNoTopic) {
					t.Fatalf("open without the topic: got %v, want %v", err, errNoTopic)
				}
			}
			c.check(c.fake.CreateTopic("orders", 1, nil))
			c.client = c.connect()
			c.produce(0, "new")
			c.deliver(c.open(r), "new")
		})
	}
}

func TestPartitionsThatAreAddedAreRead(t *testing.T) {
	tier.Medium(t)
	c := newCluster(t)
	s := c.open(c.node())
	c.check(must(c.admin.UpdatePartitions(c.ctx, 4, "orders")).Error())
	c.client = c.connect()
	c.produce(3, "d0")
	c.deliver(s, "d0")
}

func TestRecordsLostToRetentionAreReported(t *testing.T) {
	c := newCluster(t)
	c.produce(0, "a0", "a1", "a2")
	s := c.open(c.node())
	c.deliver(s, "a0")
	c.check(commit(s, "file", "one"))
	c.check(c.trim("orders", 2))
	var log bytes.Buffer
	r := c.node()
	r.cfg.Log = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelError}))
	c.deliver(c.open(r), "a2")
	if !strings.Contains(log.String(), "partition=0 from=1 to=2") || !strings.Contains(r.Stats().Skipped, "offsets 1 to 1 of partition 0") {
		t.Errorf("skipped: %q; log: %s", r.Stats().Skipped, &log)
	}
}

func TestRetentionBeforeTheFirstCommitIsReported(t *testing.T) {
	for _, start := range []int64{0, 1} {
		t.Run(fmt.Sprint("log start ", start), func(t *testing.T) {
			c := newCluster(t)
			c.produce(0, "a0", "a1", "a2")
			c.check(c.trim("orders", start))
			r := c.node()
			c.open(r).Close()
			if c.open(r).Close(); r.Stats().Skipped != "" {
				t.Errorf("false alarm: %s", r.Stats().Skipped)
			}
			c.check(c.trim("orders", 2))
			r = c.node()
			c.deliver(c.open(r), "a2")
			if got := r.Stats().Skipped; !strings.Contains(got, fmt.Sprintf("offsets %d to 1 of partition 0", start)) {
				t.Errorf("skipped: %q", got)
			}
		})
	}
}

// junk claims to be gzip.
type junk struct{}

func (junk) Compress(*bytes.Buffer, []byte, ...kgo.CompressFlag) ([]byte, kgo.CompressionCodecType) {
	return []byte("junk"), kgo.CodecGzip
}

func TestABrokenBatchIsReported(t *testing.T) {
	c := newCluster(t)
	good := c.client
	c.client = c.connect(kgo.WithCompressor(junk{}))
	c.produce(0, "broken")
	c.client = good
	c.produce(0, "a1")
	r := c.node()
	c.deliver(c.open(r), "a1")
	if got := r.Stats().Skipped; !strings.Contains(got, `broken batch of "orders", partition 0, offsets 0 to 0`) {
		t.Errorf("skipped: %q", got)
	}
}

func TestARecreatedTopicIsReadFromItsStart(t *testing.T) {
	tier.Medium(t)
	c := newCluster(t)
	c.produce(0, "old")
	r := c.node()
	s := c.open(r)
	c.deliver(s, "old")
	c.check(commit(s, "file", "one"))
	must(c.admin.DeleteTopic(c.ctx, "orders"))
	if _, err := c.node().Open(c.ctx, c.ctx); err == nil || !strings.Contains(err.Error(), "topic orders does not exist") {
		t.Errorf("Open without the topic: %v", err)
	}
	must(c.admin.CreateTopic(c.ctx, 1, 1, nil, "orders"))
	c.client = c.connect()
	c.produce(0, "new0", "new1")
	c.until("the session ends", func() bool { return s.Context().Err() != nil })
	c.deliver(c.open(r), "new0", "new1")
}

func TestAnAgedLogIsDeliveredAndLeavesNoLag(t *testing.T) {
	tier.Medium(t)
	c := newCluster(t)
	must(c.admin.CreateTopic(c.ctx, 1, 1, nil, "aged"))
	log := agedtest.New(t, agedtest.Named)
	log.Serve(c.fake, "aged")
	r := c.node()
	r.cfg.Topic = "aged"
	s := c.open(r)
	c.deliver(s, slices.Sorted(slices.Values(agedtest.Committed))...)
	c.check(commit(s, "file", "one"))
	c.until("the gap at the end is committed", func() bool {
		s.Peek(&Batch{}, 1)
		s.commitGaps()
		return s.Position()[0] == int64(log.End) && r.Stats().Lag == 0
	})
	s.State() // waits for a commit of the watcher
	if at := c.open(r).Position()[0]; at != int64(log.End) {
		t.Errorf("the next session begins at %d, want %d", at, log.End)
	}
}
