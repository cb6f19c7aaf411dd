package node_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/internal/chaos"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/internal/faults"
	"github.com/sluicehq/sluice/runtime/node"
)

// localFaultQuiet is how long a test watches for what a fault must prevent.
const localFaultQuiet = 300 * time.Millisecond

// localFaultInject starts a fault that lasts until it is healed.
func localFaultInject(t *testing.T, n *node.Node, f chaos.Fault) {
	t.Helper()
	f.For = chaos.Duration(time.Hour)
	if _, err := n.Faults.Inject(f.String(), f); err != nil {
		t.Fatal(err)
	}
	if f.Kind == chaos.KillActor {
		until(t, f.Actor+" is down", func() bool {
			a, _ := n.Actors.InspectActor(f.Actor)
			return a.State == agent.Backoff
		})
	}
}

// localFaultPipeline runs tailToFile until 100 lines are through.
func localFaultPipeline(t *testing.T, channel string) (n *node.Node, dir, in string) {
	t.Helper()
	dir = place(t)
	in = filepath.Join(dir, "in", "app.log")
	appendLines(t, in, 0, 100)
	n = start(t, filepath.Join(dir, "data"))
	deploy(t, n, tailToFile(dir, channel))
	until(t, "the first lines are committed", func() bool { return n.Reporter.Status().Ledger.Delivered == 100 })
	return n, dir, in
}

func TestLocalFaultsStopAPipelineAndLoseNothing(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	all := []chaos.Fault{
		{Kind: chaos.FailSink, Actor: "agent/a1/sink/k1"},
		{Kind: chaos.FillDisk},
		{Kind: chaos.StallDisk},
		{Kind: chaos.SlowDisk, Delay: chaos.Duration(chaos.MaxDelay)},
	}
	for _, actor := range []string{"agent/a1", "agent/a1/source/r1", "agent/a1/channel/c1", "agent/a1/sink/k1"} {
		all = append(all, chaos.Fault{Kind: chaos.PauseActor, Actor: actor}, chaos.Fault{Kind: chaos.KillActor, Actor: actor})
	}
	for _, f := range all {
		t.Run(f.String(), func(t *testing.T) {
			t.Parallel()
			n, dir, in := localFaultPipeline(t, "file")
			defer stop(t, n)
			localFaultInject(t, n, f)
			appendLines(t, in, 100, 200)
			<-time.After(localFaultQuiet)
			if got := len(output(t, dir)); got != 100 {
				t.Errorf("%d lines in the output during the fault, want the first 100", got)
			}
			if got := n.Reporter.Status().Ledger.Delivered; got != 100 {
				t.Errorf("the ledger has %d delivered during the fault, want 100", got)
			}
			if got := n.Reporter.Status().Store.Writable; got != (f.Kind != chaos.FillDisk) {
				t.Errorf("the store is writable: %v", got)
			}
			if w := n.Reporter.Status().Warnings; len(w) != 1 || !strings.HasPrefix(w[0].Reason, "injected fault: "+f.WithDefaults().String()) {
				t.Errorf("the warnings are %+v, want the fault", w)
			}
			n.Faults.Heal("")
			until(t, "the rest is delivered", func() bool { return len(output(t, dir)) >= 200 })
			eachOnce(t, dir, 200)
		})
	}
}

func TestLocalFaultsDoNotKeepANodeFromDraining(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	n, dir, in := localFaultPipeline(t, "memory")
	localFaultInject(t, n, chaos.Fault{Kind: chaos.PauseActor, Actor: "agent/a1/sink/k1"})
	appendLines(t, in, 100, 200)
	until(t, "the channel holds the rest", func() bool { return n.Reporter.Status().Ledger.Held == 100 })
	localFaultInject(t, n, chaos.Fault{Kind: chaos.KillActor, Actor: "agent/a1/source/r1"})
	localFaultInject(t, n, chaos.Fault{Kind: chaos.PauseActor, Actor: "agent/a1"})
	localFaultInject(t, n, chaos.Fault{Kind: chaos.SlowDisk, Delay: chaos.Duration(chaos.MaxDelay)})
	localFaultInject(t, n, chaos.Fault{Kind: chaos.StallDisk})
	stop(t, n)
	eachOnce(t, dir, 200)
}

func TestLocalFaultsFailOverToTheOtherSinkOfAGroup(t *testing.T) {
	t.Parallel()
	dir := place(t)
	makeOut(t, dir, "k1", "k2")
	n := start(t, filepath.Join(dir, "data"))
	defer stop(t, n)
	deploy(t, n, tailToSinks(dir, "c1", []string{"k1 c1", "k2 c1"}, `
a1.sinkgroups = g1
a1.sinkgroups.g1.sinks = k1 k2
a1.sinkgroups.g1.processor.type = failover
a1.sinkgroups.g1.processor.priority.k1 = 10
a1.sinkgroups.g1.processor.priority.k2 = 5
`))
	for actor, want := range map[string]error{"agent/a1/sink/k3": faults.ErrNoTarget, "agent/a1/channel/c1": faults.ErrInvalid} {
		if _, err := n.Faults.Inject("x", chaos.Fault{Kind: chaos.FailSink, Actor: actor}); !errors.Is(err, want) {
			t.Errorf("fail-sink %s: %v, want %v", actor, err, want)
		}
	}
	localFaultInject(t, n, chaos.Fault{Kind: chaos.FailSink, Actor: "agent/a1/sink/k1"})
	appendLines(t, filepath.Join(dir, "in", "app.log"), 0, 100)
	until(t, "the second sink delivers", func() bool { return len(linesBelow(t, dir, "k2")) >= 100 })
	wantLines(t, "k2", linesBelow(t, dir, "k2"), 100)
	wantLines(t, "k1", linesBelow(t, dir, "k1"), 0)
}

func TestLocalFaultsFailSomeDeliveries(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	dir := place(t)
	makeOut(t, dir, "k1")
	n := start(t, filepath.Join(dir, "data"))
	defer stop(t, n)
	deploy(t, n, tailToSinks(dir, "c1", []string{"k1 c1"}, ""))
	localFaultInject(t, n, chaos.Fault{Kind: chaos.FailSink, Actor: "agent/a1/sink/k1", Percent: 5})
	lines := 0
	until(t, "deliveries both fail and succeed", func() bool {
		appendLines(t, filepath.Join(dir, "in", "app.log"), lines, lines+100)
		lines += 100
		counts := n.Reporter.Status().Agents[0].Sinks[0].Counts
		return counts.EventWriteFail > 0 && counts.EventDrainSuccess > 0
	})
	n.Faults.Heal("")
	until(t, "all is delivered", func() bool { return len(linesBelow(t, dir, "k1")) >= lines })
	wantLines(t, "k1", linesBelow(t, dir, "k1"), lines)
}

// localFaultBroker starts a node whose topic "orders" has one partition.
func localFaultBroker(t *testing.T, configs map[string]*string) *node.Node {
	t.Helper()
	n := withKafka(t, filepath.Join(t.TempDir(), "data"), func(c *config.Node) { c.AllowChaos = true })
	t.Cleanup(func() { stop(t, n) })
	if _, err := kadm.NewClient(client(t, n)).CreateTopic(soon(t), 1, 1, configs, "orders"); err != nil {
		t.Fatal(err)
	}
	return n
}

func localFaultRead(t *testing.T, n *node.Node, count int) (records []*kgo.Record) {
	t.Helper()
	consumer, ctx := client(t, n, kgo.ConsumeTopics("orders")), soon(t)
	for len(records) < count && ctx.Err() == nil {
		records = append(records, consumer.PollFetches(ctx).Records()...)
	}
	if len(records) != count {
		t.Fatalf("read %d records, want %d", len(records), count)
	}
	return records
}

func TestLocalFaultsHoldUpAProducerAndLoseNothing(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	all := []chaos.Fault{{Kind: chaos.FillDisk}, {Kind: chaos.StallDisk}, {Kind: chaos.SlowDisk, Delay: chaos.Duration(chaos.MaxDelay)}}
	for _, actor := range []string{"broker", "broker/partition/orders-0"} {
		all = append(all, chaos.Fault{Kind: chaos.PauseActor, Actor: actor}, chaos.Fault{Kind: chaos.KillActor, Actor: actor})
	}
	for _, f := range all {
		t.Run(f.String(), func(t *testing.T) {
			t.Parallel()
			n := localFaultBroker(t, nil)
			producer := client(t, n, kgo.DefaultProduceTopic("orders"), kgo.MetadataMinAge(50*time.Millisecond), kgo.UnknownTopicRetries(-1),
				kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }))
			if err := producer.ProduceSync(soon(t), kgo.StringRecord("before")).FirstErr(); err != nil {
				t.Fatal(err)
			}
			localFaultInject(t, n, f)
			acked := make(chan error, 1)
			producer.Produce(soon(t), kgo.StringRecord("during"), func(_ *kgo.Record, err error) { acked <- err })
			select {
			case err := <-acked:
				t.Fatalf("the produce ended during the fault: %v", err)
			case <-time.After(localFaultQuiet):
			}
			n.Reporter.Status() // must not wait for the actor
			n.Faults.Heal("")
			if err := <-acked; err != nil {
				t.Fatal(err)
			}
			if got := localFaultRead(t, n, 2); string(got[0].Value) != "before" || string(got[1].Value) != "during" {
				t.Errorf("read %q and %q", got[0].Value, got[1].Value)
			}
		})
	}
}

func TestLocalFaultsReachEveryActorOfABroker(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	n := localFaultBroker(t, nil)
	if _, err := kadm.NewClient(client(t, n)).FetchOffsets(soon(t), "g"); err != nil { // starts the group coordinator
		t.Fatal(err)
	}
	var paths []string
	n.Actors.ActorTree().Walk(func(a admin.ActorNode, _ int) {
		if strings.HasPrefix(a.Path, "broker/") && a.Client == nil {
			paths = append(paths, a.Path)
		}
	})
	for _, path := range paths {
		for _, kind := range []chaos.Kind{chaos.PauseActor, chaos.KillActor} {
			localFaultInject(t, n, chaos.Fault{Kind: kind, Actor: path})
			n.Faults.Heal("")
		}
	}
	localFaultInject(t, n, chaos.Fault{Kind: chaos.PauseActor, Actor: "broker/metadata-reconciler"})
	produced := make(chan error, 1)
	client(t, n, kgo.AllowAutoTopicCreation(), kgo.MetadataMinAge(50*time.Millisecond), kgo.UnknownTopicRetries(-1)).
		Produce(soon(t), &kgo.Record{Topic: "later"}, func(_ *kgo.Record, err error) { produced <- err })
	<-time.After(localFaultQuiet)
	if _, err := n.Actors.InspectActor("broker/partition/later-0"); err == nil {
		t.Error("the paused reconciler started a partition")
	}
	n.Faults.Heal("")
	if err := <-produced; err != nil {
		t.Error(err)
	}
}

func TestLocalFaultsShiftTheLogAppendTime(t *testing.T) {
	t.Parallel()
	n := localFaultBroker(t, map[string]*string{"message.timestamp.type": new("LogAppendTime"), "retention.ms": new("3600000")})
	_, err := n.Faults.Inject("x", chaos.Fault{Kind: chaos.ShiftClock, Offset: chaos.Duration(-time.Hour)})
	if !errors.Is(err, faults.ErrInvalid) || !strings.Contains(err.Error(), "retention.ms of topic orders is 1h") {
		t.Errorf("a shift back by the whole retention: %v", err)
	}
	producer := client(t, n, kgo.DefaultProduceTopic("orders"))
	offsets := []time.Duration{48 * time.Hour, -20 * time.Minute, 0}
	for _, offset := range offsets {
		if offset != 0 {
			localFaultInject(t, n, chaos.Fault{Kind: chaos.ShiftClock, Offset: chaos.Duration(offset)})
		}
		if err := producer.ProduceSync(soon(t), kgo.StringRecord("x")).FirstErr(); err != nil {
			t.Fatal(err)
		}
		n.Faults.Heal("")
	}
	for i, r := range localFaultRead(t, n, len(offsets)) {
		if got := time.Until(r.Timestamp); (got - offsets[i]).Abs() > 5*time.Minute {
			t.Errorf("record %d is stamped %v from now, want %v", i, got, offsets[i])
		}
	}
}

func TestLocalFaultsShiftTimestampHeadersAndPathEscapes(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	for _, local := range []bool{false, true} {
		dir := place(t)
		n := start(t, filepath.Join(dir, "data"))
		localFaultInject(t, n, chaos.Fault{Kind: chaos.ShiftClock, Offset: chaos.Duration(100 * 24 * time.Hour)})
		appendLines(t, filepath.Join(dir, "in", "app.log"), 0, 1)
		deploy(t, n, tailToFile(dir, "memory")+fmt.Sprintf(`
a1.sources.r1.interceptors = i1
a1.sources.r1.interceptors.i1.type = timestamp
a1.sinks.k1.type = hdfs
a1.sinks.k1.hdfs.path = file://%s/out/%%s
a1.sinks.k1.hdfs.useLocalTimeStamp = %v
`, dir, local))
		until(t, "the line is delivered", func() bool { return n.Reporter.Status().Ledger.Delivered == 1 })
		stop(t, n)
		folders, err := os.ReadDir(filepath.Join(dir, "out"))
		if err != nil || len(folders) != 1 {
			t.Fatalf("folders %v: %v", folders, err)
		}
		var seconds int64
		if _, err := fmt.Sscan(folders[0].Name(), &seconds); err != nil || time.Until(time.Unix(seconds, 0)) < 99*24*time.Hour {
			t.Errorf("with useLocalTimeStamp = %v the folder is %s, want a time in 100 days", local, folders[0].Name())
		}
	}
}

func TestLocalFaultsHaveNoFaultPointsWithoutAllowChaos(t *testing.T) {
	t.Parallel()
	n := withKafka(t, filepath.Join(t.TempDir(), "data"))
	defer stop(t, n)
	if _, err := n.Faults.Inject("x", chaos.Fault{Kind: chaos.FillDisk}); err == nil || !n.Reporter.Status().Store.Writable {
		t.Errorf("fill-disk without --allow-chaos: %v", err)
	}
}
