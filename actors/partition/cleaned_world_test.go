package partition

import (
	"fmt"
	"maps"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/actors/internal/sim"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// addShortLived adds a key that is never written again, and the tombstone of an earlier one.
func (c *client) addShortLived(b *record.Builder) {
	b.Add(fmt.Appendf(nil, "%s once %d", c.name, c.n), []byte("short-lived"))
	b.Add(fmt.Appendf(nil, "%s once %d", c.name, c.n-3), nil)
}

// noteCleaned stores what Actor.prepared does, at once as the simulated compaction is.
func (n *simNode) noteCleaned(index uint64, markers []record.Offset) {
	c := n.core
	c.storeCleaned(&partitionlog.Pass{LastCleaned: index}, func(*core, error) {})
	c.producers.DropAborted(markers)
	c.keepNow()
	for _, o := range n.disk.small {
		n.disk.image.apply(o, 0)
		*o = operation{done: o.done}
	}
}

// refill is Actor.refill and Store.RenewLog.
func (n *simNode) refill() {
	n.w.trace("%d is refilled", n.id)
	n.w.truth.count.refills++
	n.disk.killed()
	kv := n.disk.image.kv
	maps.DeleteFunc(kv, func(key, _ string) bool {
		return key[0] != persistence.KeyHardState && key[0] != persistence.KeyConfState
	})
	kv[string(persistence.UncleanKey(n.disk))] = n.core.member.RefillReason()
	n.disk = newSimDisk(n)
	n.disk.image.kv = kv
	n.open()
}

func TestReplicasAgreeInWorldsWhereDeletesExpire(t *testing.T) {
	first, count, trace := sim.Seeds(t, 2, 30, uint64(tier.Count(30, 5000)))
	refills := 0
	for seed := first; seed < first+count; seed++ {
		w := simulate(t, seed, sound, trace, func(w *world, _ *bool) { w.table, w.deletesExpire = true, true })
		if w.fault != "" {
			t.Fatalf("SLUICE_SEED=%d: %s", seed, w.fault)
		}
		refills += w.truth.count.refills
	}
	t.Logf("%d refills in %d worlds", refills, count)
	if refills == 0 && count >= 30 {
		t.Error("no replica was refilled: nothing was tried")
	}
}

// deletedKey is a world in which node 1 leads, and node 3 has stopped between a key's value and its tombstone.
type deletedKey struct {
	scenario
	leader, late *simNode
	more         record.Offset // records besides the usual four
}

func newDeletedKey(t *testing.T) *deletedKey {
	d := &deletedKey{scenario: scenario{t: t}}
	d.play("nodes 3 3\nlead 1")
	d.w.table, d.w.deletesExpire = true, true
	d.leader, d.late = d.w.nodes[1], d.w.nodes[3]
	d.put("deleted", []byte("value"))
	d.play("kill 3")
	d.put("deleted", nil)
	d.put("kept", []byte("first"))
	d.put("kept", []byte("last"))
	return d
}

func (d *deletedKey) put(key string, value []byte) {
	b := record.Builder{At: 1}
	b.Add([]byte(key), value)
	d.append(d.leader, key, b.Batch(), false)
	d.play("run 1")
}

// clean has n date the tombstone, and remove it if it may.
func (d *deletedKey) clean(n *simNode) {
	n.compactTo(3 + d.more)
	n.compactTo(3 + d.more)
}

// want checks how many records of the deleted key n has, and how many refills there were.
func (d *deletedKey) want(n *simNode, records, refills int) {
	d.t.Helper()
	got := 0
	for _, e := range n.disk.image.entries {
		if e.count() > 0 {
			eachRecord(e.data, func(_ record.Offset, key, _ string) {
				if key == "deleted" {
					got++
				}
			})
		}
	}
	if got != records || d.w.truth.count.refills != refills || n.hw != 4+d.more {
		d.t.Fatalf("node %d has %d records of the key and high watermark %d after %d refills, want %d, %d and %d",
			n.id, got, n.hw, d.w.truth.count.refills, records, 4+d.more, refills)
	}
}

func TestAReplicaIsNotRefilledWhileTheLeaderHasTheTombstone(t *testing.T) {
	d := newDeletedKey(t)
	d.leader.compactTo(3)
	d.clean(d.w.nodes[2])
	d.play("start 3\nrun 10")
	d.want(d.late, 2, 0)
}

func TestWhatAFollowerRemovedCountsWhenItLeadsAfterARestart(t *testing.T) {
	d := newDeletedKey(t)
	d.clean(d.w.nodes[2])
	d.play("kill 2\nstart 2\nrun 5\nlead 2\nstart 3\nrun 10")
	d.want(d.late, 0, 1)
}

// The leader's probe finds an entry that the follower has, so the first new thing is the whole gap.
func TestAReplicaIsRefilledIfTheGapThatItIsSentHidesATombstone(t *testing.T) {
	d := &deletedKey{scenario: scenario{t: t}, more: 2}
	d.play("nodes 3 3\nlead 1")
	d.w.table, d.w.deletesExpire = true, true
	d.leader, d.late = d.w.nodes[1], d.w.nodes[3]
	d.w.isolate(3, false, true)
	d.put("deleted", []byte("value"))
	d.play("kill 3")
	d.put("deleted", nil)
	for i := range 4 {
		d.put("kept", fmt.Append(nil, i))
	}
	d.clean(d.leader)
	d.w.heal()
	d.play("start 3\nrun 10")
	d.want(d.late, 0, 1)
}

func TestDeletesStayForAFollowerThatIsUpUntilItStalls(t *testing.T) {
	d := newDeletedKey(t)
	d.w.paused = 3
	d.play("start 3\nrun 5")
	d.clean(d.leader)
	d.want(d.leader, 1, 0)
	d.play("run 301")
	d.clean(d.leader)
	d.want(d.leader, 0, 0)
	d.w.paused = 0
	d.play("run 10")
	d.want(d.late, 0, 1)
}

// beginRefill returns when node 3 has just discarded its log.
func (d *deletedKey) beginRefill() {
	d.clean(d.leader)
	d.play("kill 2\nstart 3")
	for end := d.w.now + 60*second; d.w.truth.count.refills == 0 && d.w.now < end; {
		d.w.run(ms)
	}
}

func TestARefillNeedsOnlyTheLeaderEvenAcrossRestarts(t *testing.T) {
	d := newDeletedKey(t)
	d.beginRefill()
	d.play("kill 3\nkill 1\nstart 3\nstart 1\nrun 20")
	d.want(d.late, 0, 1)
}

func TestARefilledReplicaVotesAsItsDiscardedLogWould(t *testing.T) {
	for name, c := range map[string]struct {
		behind uint64
		events string
		votes  bool
	}{
		"an equal log":      {0, "kill 3\nstart 3", true},
		"a shorter log":     {1, "kill 3\nstart 3", false},
		"after a real loss": {0, "damage 3\nstart 3\nrun 1\nkill 3\nstart 3", false},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDeletedKey(t)
			end := d.late.disk.LastEntry()
			d.beginRefill()
			d.play("kill 1\n" + c.events)
			d.late.do(func() {
				d.late.core.step(&raftpb.Message{
					Type: raftpb.MsgVote.Enum(), From: new(uint64(2)), To: &d.late.id, Term: new(uint64(100)),
					LogTerm: &end.Term, Index: new(end.Index - c.behind),
				})
			})
			hard, _, _ := d.late.core.member.State().InitialState()
			if votes := hard.GetTerm() == 100 && hard.GetVote() == 2; votes != c.votes {
				t.Errorf("it votes: %v, want %v", votes, c.votes)
			}
		})
	}
}
