package partition_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/record"
)

// join starts a replica on a node that is no founder of its group.
func (c *cluster) join(id partition.ID, on *member, change ...func(*partition.Env)) {
	c.t.Helper()
	on.begin(id, append([]func(*partition.Env){func(e *partition.Env) {
		e.Node, e.Exchange, e.Founders = on.id, on.exchange, []uint64{1}
	}}, change...)...)
}

// target has the replicas become those of ids, whoever leads.
func (c *cluster) target(id partition.ID, ids ...uint64) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	for {
		_, r := c.leader(id)
		done := make(chan error, 1)
		r.Target(ids, func(err error) { done <- err })
		select {
		case err := <-done:
			if err == nil {
				return
			}
			if !errors.Is(err, partition.ErrNotLeader) {
				c.t.Fatal(err)
			}
		case <-ctx.Done():
			_, r := c.leader(id)
			c.t.Fatalf("replicas %v: not within a minute: %+v", ids, r.Status())
		}
		<-time.After(tick)
	}
}

// A partition moves from the only node that has it to three others while it is
// written to; what was deleted stays so.
func TestAPartitionMovesToOtherNodesWithAllThatIsInIt(t *testing.T) {
	tier.Slow(t)
	c := newCluster(t, 4)
	c.start(orders, c.nodes[:1])
	seq := 0
	put := func(n int) {
		for range n {
			c.produce(orders, by(batch(valueOf(seq)), 7, 0, int32(seq)))
			seq++
		}
	}
	put(20)
	_, r := c.leader(orders)
	low := make(chan error, 1)
	r.DeleteRecords(12, func(_ record.Offset, err error) { low <- err })
	if err := <-low; err != nil {
		t.Fatal(err)
	}
	for _, m := range c.nodes[1:] {
		c.join(orders, m)
	}
	c.target(orders, 1, 2, 3)
	put(5)
	c.target(orders, 2, 3, 4)
	put(5)
	first, _ := c.leader(orders)
	if first.id == 1 {
		t.Fatal("a node leads that is no replica any more")
	}
	c.kill(first) // the next leader knows as much
	put(5)
	for _, m := range c.nodes[1:] {
		if m == first {
			continue
		}
		r, _ := m.replica(orders)
		c.until("everyone has all", func() bool { return r.HighWatermark() == record.Offset(seq) })
		got := values(t, r)
		if r.LogStart() != 12 || len(got) != seq-12 {
			t.Errorf("node %d: from %d, %d records, want from 12, %d", m.id, r.LogStart(), len(got), seq-12)
		}
		for i, v := range got {
			if want := stringOf(record.Offset(12+i), valueOf(12+i)); v != want {
				t.Errorf("node %d has %.30q, want %.30q", m.id, v, want)
			}
		}
	}
}

// The first replica of a partition that has others by now comes back with nothing.
// Its log begins where it was the only one, and it must not take that for the truth.
func TestTheFirstReplicaDoesNotLeadWhenItComesBackWithNothing(t *testing.T) {
	tier.Slow(t)
	c := newCluster(t, 3)
	unclean := func(e *partition.Env) { e.Unclean = true }
	c.start(orders, c.nodes[:1])
	c.produce(orders, batch("a"))
	for _, m := range c.nodes[1:] {
		c.join(orders, m, unclean)
	}
	c.target(orders, 1, 2, 3)
	c.produce(orders, batch("b"))
	first := c.nodes[0]
	c.kill(first)
	if err := os.RemoveAll(first.dir); err != nil {
		t.Fatal(err)
	}
	c.revive(first)
	c.wires.mu.Lock()
	c.wires.cut[first.id] = true
	c.wires.mu.Unlock()
	c.join(orders, first, unclean)
	r, _ := first.replica(orders)
	c.produce(orders, batch("c"))
	for range 30 {
		<-time.After(tick)
		if r.Leading() || r.Status().Leader != 0 {
			t.Fatalf("it leads: %+v", r.Status())
		}
	}
	c.wires.mu.Lock()
	delete(c.wires.cut, first.id)
	c.wires.mu.Unlock()
	c.until("it has all again", func() bool { return r.HighWatermark() == 3 && !r.Status().Unclean && r.Serves() })
	if got, want := values(t, r), []string{"0 a", "1 b", "2 c"}; !slices.Equal(got, want) {
		t.Errorf("it has %q, want %q", got, want)
	}
}

// Entries that compaction has left out are not there for a new replica; offsets
// and what is left are.
func TestANewReplicaOfACompactedPartitionHasWhatIsLeftOfIt(t *testing.T) {
	c := newCluster(t, 2)
	id := partition.ID{Topic: "table"}
	config := parseConfig(t, map[string]string{"cleanup.policy": "compact", "segment.ms": "1", "min.cleanable.dirty.ratio": "0", "delete.retention.ms": "0"})
	c.start(id, c.nodes[:1], func(e *partition.Env) { e.Config, e.TendEvery = config, time.Millisecond })
	_, r := c.leader(id)
	for i := range 12 {
		mustProduce(t, r, old("a", fmt.Sprint("a", i)))
		mustProduce(t, r, old("a", fmt.Sprint("b", i), fmt.Sprint("only", i), "x"))
	}
	c.until("compacted", func() bool { return len(values(t, r)) < 16 })
	c.join(id, c.nodes[1])
	c.target(id, 1, 2)
	fresh, _ := c.nodes[1].replica(id)
	o := c.produce(id, old("z", "last"))
	c.until("the new replica has all", func() bool { return fresh.HighWatermark() == o+1 })
	want := values(t, r)
	got := values(t, fresh)
	for _, v := range want {
		if !slices.Contains(got, v) {
			t.Errorf("the new replica lacks %q: it has %q", v, got)
		}
	}
}

// A replica whose disk lies gives up what it has, and gets it from the others.
func TestAReplicaThatFindsDamageIsRefilledFromItsPeers(t *testing.T) {
	c := newCluster(t, 3)
	c.start(orders, c.nodes)
	for i := range 12 {
		c.produce(orders, by(batch(valueOf(i)), 7, 0, int32(i)))
	}
	lead, _ := c.leader(orders)
	victim := c.nodes[int(lead.id)%3]
	r, _ := victim.replica(orders)
	c.until("the follower has all", func() bool { return r.HighWatermark() == 12 })
	flipSegments(t, victim.dir)
	if readsUpTo(r, 12) {
		t.Fatal("what was flipped is read")
	}
	c.until("the replica is refilled", func() bool {
		return readsUpTo(r, 12) && !r.Status().Unclean
	})
	if got := values(t, r); len(got) != 12 {
		t.Errorf("refilled: %d records, want 12", len(got))
	}
	if o := c.produce(orders, by(batch(valueOf(12)), 7, 0, 12)); o != 12 {
		t.Errorf("the next is at %d, want 12", o)
	}
}

// flipSegments changes a byte in the middle of every segment.
func flipSegments(t *testing.T, dir string) {
	t.Helper()
	flipped := 0
	err := filepath.WalkDir(filepath.Join(dir, "segments"), func(path string, d os.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		b, err := os.ReadFile(path)
		if err != nil || len(b) < 4000 {
			return err
		}
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		defer f.Close()
		flipped++
		for at := 2000; at < len(b); at += 8000 {
			if _, err := f.WriteAt([]byte{b[at] ^ 1}, int64(at)); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil || flipped == 0 {
		t.Fatalf("flipped %d segments: %v", flipped, err)
	}
}

func TestLeadershipIsHandedToWhoeverIsNamed(t *testing.T) {
	c := newCluster(t, 3)
	c.start(orders, c.nodes)
	c.produce(orders, batch("a"))
	for _, m := range c.nodes {
		lead, r := c.leader(orders)
		done := make(chan error, 1)
		r.Transfer(m.id, func(err error) { done <- err })
		if err := <-done; err != nil {
			t.Fatalf("from %d to %d: %v", lead.id, m.id, err)
		}
		ref, _ := m.replica(orders)
		c.until("it leads", func() bool { return ref.Leading() })
		if in := ref.InSync(); !slices.Contains(in, m.id) {
			t.Errorf("%d leads and is not in sync: %v", m.id, in)
		}
	}
	c.produce(orders, batch("b"))
}

// leaderCutOff is three replicas with one record, whose leader has just lost the others.
func leaderCutOff(t *testing.T) (*cluster, *member, partition.Ref) {
	t.Helper()
	c := newCluster(t, 3)
	c.start(orders, c.nodes)
	c.produce(orders, batch("a"))
	lead, r := c.leader(orders)
	c.wires.mu.Lock()
	c.wires.cut[lead.id] = true
	c.wires.mu.Unlock()
	return c, lead, r
}

// A leader that is cut off confirms nothing: others may have acknowledged more.
func TestALeaderThatIsCutOffConfirmsNothing(t *testing.T) {
	tier.Slow(t)
	c, _, r := leaderCutOff(t)
	done := make(chan error, 1)
	r.Confirm(func(_ record.Offset, err error) { done <- err })
	c.produce(orders, batch("b"))
	if err := <-done; !errors.Is(err, partition.ErrNotLeader) {
		t.Errorf("confirmed, cut off: %v", err)
	}
	if _, fresh := c.leader(orders); fresh.HighWatermark() < 2 {
		t.Errorf("the new leader knows %d", fresh.HighWatermark())
	}
}

func TestThoseWhoWaitForALeaderAreAnsweredWhenItRestarts(t *testing.T) {
	tier.Slow(t)
	c, lead, r := leaderCutOff(t)
	answers, taken := make(chan error, 3), make(chan error, 1)
	r.Confirm(func(_ record.Offset, err error) { answers <- err })
	r.DeleteRecords(1, func(_ record.Offset, err error) { answers <- err })
	r.Target([]uint64{lead.id}, func(err error) { answers <- err })
	r.Transfer(lead.id, func(err error) { taken <- err }) // answered at once, behind the others
	<-taken
	if err := lead.tree.Kill(r.PID().Id, "a test"); err != nil {
		t.Fatal(err)
	}
	c.until("all three are answered", func() bool { return len(answers) == 3 })
	for range 3 {
		if err := <-answers; !errors.Is(err, partition.ErrNotLeader) {
			t.Errorf("the answer is %v, want ErrNotLeader", err)
		}
	}
}
