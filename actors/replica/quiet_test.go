package replica_test

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/actors/replica"
)

func (w *world) quiet() bool {
	for _, id := range w.ids {
		if !w.hosts[id].member.Status().Quiet {
			return false
		}
	}
	return true
}

// Whoever lists the offsets of ten thousand idle partitions must not have them
// all tick for seconds.
func TestAReadDoesNotWakeAQuietGroup(t *testing.T) {
	w := newWorld(t, 1, 3, false, replica.NoBug)
	startUntilQuiescent(t, w)
	lead := w.leader()
	lead.ask()
	w.run(tick / 2)
	if lead.told != 1 || !w.quiet() {
		t.Errorf("half a tick later: %d reads confirmed, want 1; all are quiet: %v", lead.told, w.quiet())
	}

	w.fates.drop = 1
	lead.ask()
	w.run(tick / 2)
	w.fates.drop = 0
	if !w.until(2*second, func() bool { return lead.told == 2 }) {
		t.Errorf("the question got lost, and is not asked again: %d reads confirmed, want 2", lead.told)
	}
	if !w.until(30*second, w.quiet) {
		t.Error("the group does not fall quiet again")
	}
}

// A message may be late, and come after the word that nothing happens any more.
func TestALateMessageElectsNobody(t *testing.T) {
	w := newWorld(t, 1, 3, false, replica.NoBug)
	startUntilQuiescent(t, w)
	lead := w.leader()
	term := lead.member.Status().Term
	for _, id := range w.ids {
		if h := w.hosts[id]; h != lead {
			h.do(func() {
				h.member.Step(&raftpb.Message{Type: raftpb.MsgHeartbeat.Enum(), From: &lead.id, To: &h.id, Term: &term})
			})
		}
	}
	w.run(10 * second)
	if is := w.leader(); is != lead || is.member.Status().Term != term {
		t.Errorf("node %v leads in term %d, want node %d in term %d", is, is.member.Status().Term, lead.id, term)
	}
	if !w.quiet() {
		t.Error("the group does not fall quiet again")
	}
}

// Who makes a partition wants to write to it now, and not when its replicas have
// missed a leader that never was.
func TestANewGroupIsLedAtOnce(t *testing.T) {
	for _, late := range []uint64{1, 2, 3} {
		w := newWorld(t, late, 3, false, replica.NoBug)
		w.hosts[2].first = true
		for _, id := range w.ids {
			if id != late {
				w.hosts[id].start()
			}
		}
		w.run(tick / 4)
		w.hosts[late].start()
		w.run(tick / 2)
		if lead := w.leader(); lead == nil || lead.id != 2 {
			t.Errorf("node %d starts last: half a tick later %v leads, want node 2", late, lead)
		}
	}
}

// In a crowd a group falls quiet sooner than its leader counts who answers.
func TestALeaderWithoutAMajorityStepsDownInsteadOfFallingQuiet(t *testing.T) {
	for size := 2; size <= 5; size++ {
		w := newWorld(t, 1, size, false, replica.NoBug)
		w.crowded = true
		startUntilQuiescent(t, w)
		lead, up := w.leader(), size
		for _, id := range w.ids {
			if id != lead.id && 2*up > size {
				w.hosts[id].stop("kill")
				up--
			}
		}
		if !w.until(3*second, func() bool { return !lead.member.Leading() }) {
			t.Errorf("with %d of %d members left, the leader stays", up, size)
		}
		if !w.until(10*second, func() bool { return lead.member.Status().Quiet }) {
			t.Errorf("with %d of %d members left, the last leader stays awake", up, size)
		}
	}
}
