package partition_test

import (
	"errors"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/record"
)

// wires carry frames between the nodes of a test, in order, but for those that
// are cut.
type wires struct {
	mu    sync.Mutex
	nodes map[uint64]*member
	cut   map[uint64]bool
	lanes map[[2]uint64]chan []byte
	done  sync.WaitGroup
}

// port is a node's end of the wires.
type port struct {
	w    *wires
	self uint64
}

func (p port) Send(to uint64, lane replica.Lane, frame []byte) bool {
	if len(frame) > frameMax {
		return true
	}
	w := p.w
	w.mu.Lock()
	defer w.mu.Unlock()
	key := [2]uint64{p.self<<1 | uint64(lane), to}
	ch := w.lanes[key]
	if ch == nil {
		ch = make(chan []byte, 10000)
		w.lanes[key] = ch
		w.done.Go(func() {
			for f := range ch {
				w.mu.Lock()
				n := w.nodes[to]
				if w.cut[p.self] || w.cut[to] {
					n = nil
				}
				w.mu.Unlock()
				if n != nil {
					n.exchange.Receive(p.self, f)
				}
			}
		})
	}
	select {
	case ch <- frame:
	default: // a network may lose frames
	}
	return true
}

// member is a node of a cluster.
type member struct {
	*node
	id       uint64
	exchange *replica.Exchange
	stop     chan struct{}
	ticking  sync.WaitGroup
}

type cluster struct {
	t     testing.TB
	wires *wires
	nodes []*member
}

// frameMax is the size above which the transport drops a frame.
const frameMax = 32 << 20

// tick is shorter than on a real node.
const tick = 20 * time.Millisecond

func newCluster(t testing.TB, size int) *cluster {
	t.Helper()
	c := &cluster{t: t, wires: &wires{nodes: map[uint64]*member{}, cut: map[uint64]bool{}, lanes: map[[2]uint64]chan []byte{}}}
	t.Cleanup(func() {
		for _, m := range c.nodes {
			c.kill(m)
		}
		c.wires.mu.Lock()
		for _, ch := range c.wires.lanes {
			close(ch)
		}
		c.wires.mu.Unlock()
		c.wires.done.Wait()
	})
	for i := range size {
		c.add(uint64(i + 1))
	}
	return c
}

func (c *cluster) add(id uint64) *member {
	c.t.Helper()
	m := &member{node: newNode(c.t, c.t.TempDir()), id: id}
	c.nodes = append(c.nodes, m)
	c.up(m)
	return m
}

// up gives the node its exchange and its time.
func (c *cluster) up(m *member) {
	m.exchange = replica.NewExchange(m.id, port{c.wires, m.id}, slog.New(slog.DiscardHandler))
	m.stop = make(chan struct{})
	stop, x := m.stop, m.exchange
	m.ticking.Go(func() {
		t := time.NewTicker(tick)
		defer t.Stop()
		for {
			select {
			case <-t.C:
				x.Tick()
			case <-stop:
				return
			}
		}
	})
	c.wires.mu.Lock()
	defer c.wires.mu.Unlock()
	c.wires.nodes[m.id] = m
	delete(c.wires.cut, m.id)
}

// kill stops a node: first nobody hears it any more.
func (c *cluster) kill(m *member) {
	c.wires.mu.Lock()
	delete(c.wires.nodes, m.id)
	c.wires.cut[m.id] = true
	c.wires.mu.Unlock()
	if m.stop != nil {
		close(m.stop)
		m.stop = nil
		m.ticking.Wait()
	}
	m.close()
	m.exchange.Close()
}

// revive starts a node that was killed.
func (c *cluster) revive(m *member) {
	c.t.Helper()
	m.open()
	c.up(m)
}

// start starts a replica on each of the nodes; founders of the group are all of
// them, unless change says otherwise.
func (c *cluster) start(id partition.ID, on []*member, change ...func(*partition.Env)) {
	c.t.Helper()
	for _, m := range on {
		m.begin(id, append([]func(*partition.Env){func(e *partition.Env) {
			e.Node, e.Exchange = m.id, m.exchange
			for _, n := range on {
				e.Founders = append(e.Founders, n.id)
			}
		}}, change...)...)
	}
}

func (m *member) replica(id partition.ID) (partition.Ref, bool) {
	for _, r := range m.refs {
		if r.ID() == id {
			return r, true
		}
	}
	return partition.Ref{}, false
}

// until waits for cond, which ends the test if that takes a minute.
func (c *cluster) until(what string, cond func() bool) {
	c.t.Helper()
	for end := time.Now().Add(time.Minute); !cond(); {
		if time.Now().After(end) {
			c.t.Fatalf("not within a minute: %s", what)
		}
		<-time.After(5 * time.Millisecond)
	}
}

// leader waits for a leader and answers with it.
func (c *cluster) leader(id partition.ID) (lead *member, ref partition.Ref) {
	c.t.Helper()
	c.until("a leader", func() bool {
		for _, m := range c.nodes {
			if r, ok := m.replica(id); ok && r.Leading() && !c.wires.isCut(m.id) {
				lead, ref = m, r
				return true
			}
		}
		return false
	})
	return lead, ref
}

func (w *wires) isCut(id uint64) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.cut[id]
}

// produce appends where the leader is, until it is taken.
func (c *cluster) produce(id partition.ID, b record.Batch) record.Offset {
	c.t.Helper()
	for {
		_, r := c.leader(id)
		a := produce(c.t, r, slices.Clone(b))
		switch {
		case a.Err == nil:
			return a.Base
		case errors.Is(a.Err, partition.ErrNotLeader), errors.Is(a.Err, partition.ErrInterrupted):
			<-time.After(tick)
		default:
			c.t.Fatalf("append: %v", a.Err)
		}
	}
}

func TestEachReplicaHasWhatIsAcknowledged(t *testing.T) {
	c := newCluster(t, 3)
	c.start(orders, c.nodes)
	var want []string
	for i := range 20 {
		v := string(rune('a' + i))
		o := c.produce(orders, by(batch(v), 7, 0, int32(i)))
		want = append(want, stringOf(o, v))
	}
	_, lead := c.leader(orders)
	for _, m := range c.nodes {
		r, _ := m.replica(orders)
		c.until("the follower knows what is committed", func() bool { return r.HighWatermark() == 20 })
		if got := values(t, r); !slices.Equal(got, want) {
			t.Errorf("node %d has %q, want %q", m.id, got, want)
		}
		if r.LeaderEpoch() != lead.LeaderEpoch() {
			t.Errorf("node %d: epoch %d, the leader's is %d", m.id, r.LeaderEpoch(), lead.LeaderEpoch())
		}
		if r != lead {
			if a := produce(t, r, batch("x")); !errors.Is(a.Err, partition.ErrNotLeader) {
				t.Errorf("node %d follows and answers an append: %v", m.id, a.Err)
			}
		}
	}
}

func stringOf(o record.Offset, v string) string { return slog.Int64Value(int64(o)).String() + " " + v }

// The producer repeats what it got no answer for; nothing acknowledged is lost,
// and nothing is there twice.
func TestKillingLeadersLosesAndRepeatsNothing(t *testing.T) {
	tier.Slow(t)
	c := newCluster(t, 3)
	c.start(orders, c.nodes)
	acked := map[int]record.Offset{}
	seq := 0
	for range 3 {
		for range 15 {
			acked[seq] = c.produce(orders, by(batch(valueOf(seq)), 7, 0, int32(seq)))
			seq++
		}
		lead, _ := c.leader(orders)
		c.kill(lead)
		acked[seq] = c.produce(orders, by(batch(valueOf(seq)), 7, 0, int32(seq)))
		seq++
		c.revive(lead)
		on := c.nodes
		lead.begin(orders, func(e *partition.Env) {
			e.Node, e.Exchange = lead.id, lead.exchange
			for _, n := range on {
				e.Founders = append(e.Founders, n.id)
			}
		})
	}
	end := acked[seq-1] + 1
	for _, m := range c.nodes {
		r, _ := m.replica(orders)
		c.until("everyone knows what is committed", func() bool { return r.HighWatermark() >= end })
		got := values(t, r)
		if len(got) != seq {
			t.Errorf("node %d has %d records, want %d", m.id, len(got), seq)
		}
		for i, o := range acked {
			if want := stringOf(o, valueOf(i)); !slices.Contains(got, want) {
				t.Errorf("node %d lacks %.30q", m.id, want)
			}
		}
	}
}
