package replica_test

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/actors/replica"
)

// atRest is a world of three that has fallen quiet, with its leader and another.
func atRest(t *testing.T) (w *world, lead, other *host) {
	t.Helper()
	w = newWorld(t, 1, 3, false, replica.NoBug)
	startUntilQuiescent(t, w)
	lead = w.leader()
	return w, lead, w.hosts[lead.id%3+1]
}

func startUntilQuiescent(t *testing.T, w *world) {
	t.Helper()
	for _, id := range w.ids {
		w.hosts[id].start()
	}
	if !w.until(30*second, w.quiet) {
		t.Fatal("the group does not become quiescent")
	}
}

func TestWhoDoesNotTakeOverIsToldAgain(t *testing.T) {
	w, lead, heir := atRest(t)
	w.spoil = func(m *raftpb.Message) bool { return m.GetType() == raftpb.MsgTimeoutNow }
	lead.do(func() { lead.member.Transfer(heir.id) })
	w.spoil = nil
	if !w.until(5*tick, func() bool { return w.leader() == heir }) {
		t.Errorf("%d does not lead after five ticks", heir.id)
	}
}

func TestAChangeOfMembersIsOpenHoweverLongItsCommitTakes(t *testing.T) {
	w, lead, other := atRest(t)
	for _, h := range w.hosts {
		h.slow = 11 * second
	}
	if err := lead.change(&raftpb.ConfChangeSingle{Type: raftpb.ConfChangeRemoveNode.Enum(), NodeId: &other.id}); err != nil {
		t.Fatal(err)
	}
	if w.run(10 * second); !lead.member.Status().Changing {
		t.Error("no change is open, though nobody has stored it")
	}
	for _, h := range w.hosts {
		h.slow = 0
	}
	w.run(2 * second)
	if s := lead.member.Status(); s.Changing || len(s.Conf.GetVoters()) != 2 {
		t.Errorf("the voters are %v, want two; a change is open: %v", s.Conf.GetVoters(), s.Changing)
	}
}
