//go:build long

package clusterstate

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
)

// stateNode is a node without a broker, whose one source receives 100 events a second.
type stateNode struct {
	*Collector
	peers              *peerhttp.Network
	reports            atomic.Int64
	down, hung, resets atomic.Bool
	latency            atomic.Int64
}

func stateCluster(t *testing.T, size int) []*stateNode {
	nodes, began := make([]*stateNode, size), time.Now()
	clockStart = began.Add(-time.Second) // a bubble has a clock of its own
	for i := range nodes {
		n, name := new(stateNode), fmt.Sprint("n", i+1)
		n.peers = peerhttp.New(peerhttp.Options{
			Members: func() (list []peerhttp.Member) {
				for k, other := range nodes {
					list = append(list, peerhttp.Member{ID: int32(k + 1), Name: fmt.Sprint("n", k+1), Self: k == i, Up: !other.down.Load()})
				}
				return list
			},
			Join: func(conn net.Conn, to int32) { go nodes[to-1].accept(conn) },
		})
		n.Collector = NewCollector(Options{Peers: n.peers, Broker: func() *broker.Broker { return nil }, Local: func() Local {
			n.reports.Add(1)
			source := agent.SourceStatus{Part: agent.Part{Name: "r", State: agent.Running}}
			source.Counts.EventReceived = time.Since(began).Milliseconds() / 10
			return Local{Node: admin.NodeState{Name: name}, Agents: []agent.Status{{Name: "a", Sources: []agent.SourceStatus{source}}}}
		}})
		n.peers.Serve(http.HandlerFunc(n.ServeReport), slog.New(slog.DiscardHandler))
		nodes[i] = n
	}
	t.Cleanup(func() { time.Sleep(reportTimeout) }) // requests end
	return nodes
}

func (n *stateNode) accept(conn net.Conn) {
	defer func() { _ = conn.Close() }()
	switch {
	case n.resets.Load():
	case n.hung.Load():
		_, _ = io.Copy(io.Discard, conn)
	default:
		server := n.peers.Accept()
		go func() {
			_, _ = io.Copy(server, conn)
			_ = server.Close()
		}()
		time.Sleep(time.Duration(n.latency.Load()))
		_, _ = io.Copy(conn, server)
	}
}

// poll waits a second, as a viewer does, and returns a snapshot with the time that it took.
func (n *stateNode) poll(t *testing.T) (*Snapshot, time.Duration) {
	t.Helper()
	time.Sleep(time.Second)
	began := time.Now()
	s, err := n.Snapshot(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return s, time.Since(began)
}

func TestStateHasRatesFromTheFirstSnapshotOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := stateCluster(t, 3)
		for i := range 12 {
			s, _ := nodes[0].poll(t)
			if got := s.totals().ReceiveRate; len(s.Agents) != 3 || got < 299 || got > 301 {
				t.Fatalf("snapshot %d has %d agents that receive %v events a second, want 3 and 300", i, len(s.Agents), got)
			}
		}
	})
}

func TestStateViewersShareASnapshotUntilAChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := stateCluster(t, 2)
		nodes[0].poll(t)
		nodes[1].reports.Store(0)
		var viewers sync.WaitGroup
		for range 50 {
			viewers.Go(func() { nodes[0].poll(t) })
		}
		viewers.Wait()
		nodes[0].Invalidate()
		_, err := nodes[0].Snapshot(t.Context())
		time.Sleep(time.Hour)
		if got := nodes[1].reports.Load(); got != 2 || err != nil {
			t.Errorf("n2 was asked %d times (%v), want once for 50 viewers, once after the change, and not without viewers", got, err)
		}
	})
}

func TestStateAHungNodeDelaysOneSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := stateCluster(t, 3)
		nodes[0].poll(t)
		nodes[2].hung.Store(true)
		var s *Snapshot
		var waited time.Duration
		for range 40 {
			var took time.Duration
			s, took = nodes[0].poll(t)
			waited += took
		}
		if n3 := s.Nodes[2]; waited != reportWait || n3.Reporting || !strings.Contains(n3.Reason, "in time") || len(s.Agents) != 2 {
			t.Errorf("waited %s in all, with %d agents and %+v", waited, len(s.Agents), n3)
		}
		nodes[2].hung.Store(false)
		for range reportTimeout/time.Second + 2 {
			s, _ = nodes[0].poll(t)
		}
		if len(s.Failures) != 0 || len(s.Agents) != 3 {
			t.Errorf("after its return there are %d agents and the failures %v", len(s.Agents), s.Failures)
		}
	})
}

func TestStateASlowNodeIsShownLateWithTrueRates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := stateCluster(t, 2)
		nodes[1].latency.Store(int64(1500 * time.Millisecond))
		for range 12 {
			nodes[0].poll(t)
		}
		if s, took := nodes[0].poll(t); took != 0 || len(s.Agents) != 2 || int(s.Agents[1].Components[0].InRate+0.5) != 100 {
			t.Errorf("after %s the agents are %+v", took, s.Agents)
		}
	})
}

func TestStateDeadNodesAndClosedStreamsCostNoWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := stateCluster(t, 3)
		nodes[0].poll(t)
		nodes[1].resets.Store(true)
		nodes[2].down.Store(true)
		s, took := nodes[0].poll(t)
		if f := s.Failures; took != 0 || len(f) != 2 || f[0].Health != admin.HealthError || !strings.Contains(f[0].Reason, "n3 is down") || !strings.Contains(f[1].Reason, "n2 is unreachable: the connection ended") {
			t.Errorf("after %s the failures are %+v", took, f)
		}
	})
}

func TestStateACallerThatLeavesSpoilsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := stateCluster(t, 2)
		ctx, cancel := context.WithTimeout(t.Context(), firstWindow/2)
		defer cancel()
		if _, err := nodes[0].Snapshot(ctx); err == nil {
			t.Error("it outlasted its context")
		}
		if s, err := nodes[0].Snapshot(t.Context()); err != nil || len(s.Failures) != 0 {
			t.Errorf("the next caller got %+v and %v", s, err)
		}
	})
}

func TestStateEdgesFollowEscapesAndPatterns(t *testing.T) {
	s := &Snapshot{
		Groups: []Group{{
			GroupState: admin.GroupState{ID: "group:g", Name: "g", Topics: []string{"logs-a"}},
			Offsets:    []GroupOffset{{Topic: "logs-a", Lag: 2}, {Topic: "logs-a", Partition: 1, Lag: 3}},
		}},
		Agents: []admin.AgentState{{Components: []admin.ComponentState{
			{ID: "pattern", Category: Source, Group: "g"},
			{ID: "lake", Category: Channel, Name: "lake", Topics: []string{"other"}},
			{ID: "escaped", Category: Sink, Topics: []string{"logs-%{app}"}},
			{ID: "anywhere", Category: Sink, Topics: []string{"%{topic}"}},
		}}},
	}
	for _, name := range []string{"logs-a", "logs-b", "other", "unused"} {
		s.Topics = append(s.Topics, Topic{TopicState: admin.TopicState{ID: topicID(name), Name: name}})
	}
	var got []string
	for _, e := range s.Overview(admin.OverviewQuery{Limit: 3}).Edges {
		got = append(got, fmt.Sprint(e.From, " ", e.To, " ", e.Lag))
	}
	want := []string{"group:g pattern 0", "topic:other lake 0", "escaped topic:logs-a 0", "escaped topic:logs-b 0", "topic:logs-a group:g 5"}
	if !slices.Equal(got, want) {
		t.Errorf("got the edges %q, want %q", got, want)
	}
}

func TestStateByteRateSurvivesRetention(t *testing.T) {
	was := Partition{Start: 0, End: 1000, liveBytes: 10_000, at: 1}
	is := Partition{Start: 900, End: 1100, liveBytes: 2000, at: 1 + int64(time.Second)}
	if is.setRates(&was); is.Rate != 100 || is.ByteRate != 1000 {
		t.Errorf("got %v records and %v bytes a second, want 100 and 1000", is.Rate, is.ByteRate)
	}
}

func TestStateAFirstCommitCountsInTheGroupsRate(t *testing.T) {
	topics := func(end, at int64) []Topic {
		return []Topic{{TopicState: admin.TopicState{Name: "t"}, Partitions: []Partition{{End: end, at: at}}}}
	}
	const later = 1 + int64(time.Second)
	before := &Snapshot{Topics: topics(1000, 1)}
	j := join{s: &Snapshot{Topics: topics(1200, later)}, previous: before, baseline: before}
	for committed, want := range map[int64]float64{1150: 150, 900: 0} {
		g := Group{Offsets: []GroupOffset{{Topic: "t", Committed: committed}}, at: later}
		if j.addLag(&g); g.Rate != want {
			t.Errorf("first commit at %d: got %v a second, want %v", committed, g.Rate, want)
		}
	}
}

func TestStateAMoveIsAsFarAsItsSlowestNewReplica(t *testing.T) {
	copied := func(node int32, end int64) answer {
		return answer{Member: peerhttp.Member{ID: node}, report: &report{Topics: []topicReport{{Name: "t", Incoming: []partitionReport{{End: end}}}}}}
	}
	j := join{answers: []answer{copied(2, 100), copied(3, 175), copied(4, 150)}}
	topic, p := &Topic{TopicState: admin.TopicState{Name: "t"}}, &Partition{Leader: 1, Replicas: []int32{1, 2}, Target: []int32{2, 3, 4}, Start: 100, End: 200}
	if got := j.progress(topic, p); got != 0.5 {
		t.Errorf("got %v, want 0.5", got)
	}
	if got := j.progress(topic, &Partition{Leader: -1, Replicas: p.Replicas, Target: p.Target, End: -1}); got != 0 {
		t.Errorf("got %v without a leader, want 0", got)
	}
	j.answers[1].report = nil
	if got := j.progress(topic, p); got != 0 {
		t.Errorf("got %v while a new replica's node is silent, want 0", got)
	}
}

func TestStateLagLookupsAreBoundedAndReachEveryGroup(t *testing.T) {
	led, hung := &Partition{Leader: 1}, &Partition{Leader: 2}
	j := &join{s: &Snapshot{}, answers: []answer{{Member: peerhttp.Member{ID: 1}, timely: true}, {Member: peerhttp.Member{ID: 2}}}}
	for range 10 {
		j.s.Groups = append(j.s.Groups, Group{Offsets: []GroupOffset{{Lag: 1, partition: led}, {Lag: 5, partition: led}, {Lag: 9, partition: hung}}})
	}
	timer, seen := newLagTimer(), map[*GroupOffset]bool{}
	for range 2 {
		for _, o := range timer.choose(j, 5) {
			if seen[o] = true; o.Lag != 5 {
				t.Errorf("chose the lag %d, want the greatest whose leader answers", o.Lag)
			}
		}
	}
	if len(seen) != 10 {
		t.Errorf("two rounds of 5 lookups reached %d groups", len(seen))
	}
}

func TestStateSaysWhichSumsAreUnknown(t *testing.T) {
	for name, c := range map[string]struct {
		partition Partition
		size, lag bool
	}{
		"led":             {Partition{Leader: 1, End: 9}, false, false},
		"last known":      {Partition{Leader: -1, End: 9}, false, true},
		"never reported":  {Partition{Leader: -1, Start: -1, End: -1}, true, true},
		"a silent leader": {Partition{Leader: 1, Start: -1, End: -1}, true, true},
	} {
		s := &Snapshot{
			Topics: []Topic{{TopicState: admin.TopicState{Name: "t"}, Partitions: []Partition{c.partition, {Leader: 1}}}},
			Groups: []Group{{Offsets: []GroupOffset{{Topic: "t"}, {Topic: "t", Partition: 1}}}},
		}
		j := join{s: s, previous: &Snapshot{}, baseline: &Snapshot{}}
		j.sumUp(&s.Topics[0])
		j.addLag(&s.Groups[0])
		if got := s.totals(); got.SizeUnknown != c.size || got.LagUnknown != c.lag {
			t.Errorf("%s: size unknown %v and lag unknown %v, want %v and %v", name, got.SizeUnknown, got.LagUnknown, c.size, c.lag)
		}
	}
}
