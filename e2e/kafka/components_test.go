package kafka

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestKafkaComponentsSurviveTheBadDaysOfAnotherBroker(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	r := harness.NewRelay(t, harness.WorkDir(t), harness.FreeAddr(t))
	var broker *harness.Node
	serve := func() {
		broker = harness.Start(t, filepath.Join(r.Dir, "broker.log"),
			harness.Command(nil, "serve", "--data", filepath.Join(r.Dir, "broker"), "--kafka", r.Addr, "--http", "127.0.0.1:0", "--ready-json", "--auto-create-topics=false"))
		broker.MustBeReady()
	}
	serve()
	r.Create(1, "in", "mid", "out")
	r.StartAgent()
	r.SurvivesOutage(broker.Kill, serve)
	r.SurvivesTopicChanges()
	r.Agent.Stop()
}

func TestKafkaComponentsFollowRecreatedTopicsOfTheirOwnNode(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	r := harness.NewRelay(t, harness.WorkDir(t), harness.FreeAddr(t))
	r.StartAgent("--kafka", r.Addr, "--auto-create-topics=false")
	r.AwaitUnready("source/r", "channel/c")
	r.Create(1, "in", "mid", "out")
	r.SurvivesTopicChanges()
	r.Agent.Stop()
}

func TestJavaKafkaComponentsSurviveTheBadDaysOfApacheKafka(t *testing.T) {
	j := newJava(t)
	r := harness.NewRelay(t, j.Dir, harness.FreeAddr(t))
	kill := r.StartApacheKafka(j)
	r.Create(1, "in", "mid", "out")
	r.StartAgent()
	r.SurvivesOutage(kill, func() { kill = r.StartApacheKafka(j) })
	r.SurvivesTopicChanges()

	r.Arrive("before the truncation", r.Send(0, 10))
	kill()
	for _, partition := range []string{"in-0", "mid-0"} { // their disk is lost
		segments, _ := filepath.Glob(filepath.Join(j.Dir, "kafka", partition, "0*"))
		for _, file := range append(segments, filepath.Join(j.Dir, "kafka", partition, "leader-epoch-checkpoint")) {
			harness.Must(t, os.Remove(file))
		}
	}
	r.StartApacheKafka(j)
	r.Arrive("after the truncation", r.Send(0, 20))
	r.AwaitReady()
	r.Agent.Stop()
}

// The agents run the same file. Whichever joins first leads the groups and assigns the partitions.
func TestJavaKafkaComponentsShareTheirGroupsWithFlume(t *testing.T) {
	j := newJava(t)
	r := harness.NewRelay(t, j.Dir, harness.FreeAddr(t))
	r.StartApacheKafka(j)
	r.Create(4, "in", "mid", "out")
	share := func(when string, members int) {
		t.Helper()
		harness.Until(t, fmt.Sprintf("%s: each group has %d members with partitions", when, members), func() bool {
			return r.With(func(ctx context.Context, c *kgo.Client) error {
				return stableGroups(ctx, c, members, "flume", "channel")
			}) == nil
		})
		for partition := range int32(4) {
			r.Arrive(when, r.Send(partition, 5))
		}
		// Flume repeats what it has not committed when it is interrupted.
		harness.Until(t, when+": all is committed", func() bool {
			return r.With(func(ctx context.Context, c *kgo.Client) error {
				lags, err := kadm.NewClient(c).Lag(ctx, "flume", "channel")
				if err == nil && lags["flume"].Lag.Total()+lags["channel"].Lag.Total() > 0 {
					err = errors.New("a group lags")
				}
				return err
			}) == nil
		})
	}
	r.StartAgent()
	share("sluice alone", 1)
	flume := j.App("flume-kafka", "org.apache.flume.node.Application", "-n", "a", "-f", filepath.Join(r.Dir, "relay.conf"), "--no-reload-conf")
	share("sluice leads", 2)
	r.Agent.Stop()
	share("Flume alone", 1)
	r.StartAgent()
	share("Flume leads", 2)
	harness.Must(t, flume.Process.Signal(os.Interrupt))
	// A JVM that lingers in its shutdown keeps sending heartbeats.
	lingers := time.AfterFunc(30*time.Second, func() { _ = flume.Process.Kill() })
	_, _ = flume.Process.Wait()
	lingers.Stop()
	share("Flume has left", 1)
	harness.Must(t, r.With(func(ctx context.Context, c *kgo.Client) error {
		ends, err := kadm.NewClient(c).ListEndOffsets(ctx, "out")
		total := 0
		ends.Each(func(o kadm.ListedOffset) { total += int(o.Offset) })
		if err == nil && total != r.Sent {
			t.Errorf("%d records were sent and %d arrived", r.Sent, total)
		}
		return err
	}))
}

// stableGroups checks that each group has so many members, all with an assignment.
func stableGroups(ctx context.Context, c *kgo.Client, members int, names ...string) error {
	groups, err := kadm.NewClient(c).DescribeGroups(ctx, names...)
	for _, name := range names {
		if g := groups[name]; err == nil && (g.State != "Stable" || len(g.Members) != members) {
			err = errors.New("it is rebalancing")
		}
		for _, m := range groups[name].Members {
			if assigned, ok := m.Assigned.AsConsumer(); !ok || len(assigned.Topics) == 0 {
				err = errors.New("a member has no partition")
			}
		}
	}
	return err
}
