package replica_test

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
)

func (g *group) roles() (leader, second, third *owner) {
	leader = g.leader()
	return leader, g.members[leader.id%3+1], g.members[(leader.id+1)%3+1]
}

func TestOnlyAMemberWithEveryCommittedEntryCoversAnother(t *testing.T) {
	tier.Medium(t)
	g := newGroup(t, persistence.Always)
	leader, current, behind := g.roles()
	g.members[behind.id] = nil
	leader.propose("committed")
	g.settle()
	g.members[current.id] = nil
	leader.propose("only on the leader")
	g.settle()
	if !current.member.Covers(leader.member.Promised()) {
		t.Error("a follower that lacks only uncommitted entries does not cover the leader")
	}
	if behind.member.Covers(leader.member.Promised()) || behind.member.Covers(current.member.Promised()) {
		t.Error("a follower that lacks a committed entry covers another member")
	}
	if current.member.Covers(nil) {
		t.Error("one of three covers a log whose end is unknown")
	}
}

func TestOneOfTwoCoversTheOtherUnlessTheVotersChange(t *testing.T) {
	tier.Medium(t)
	for name, test := range map[string]struct {
		kind  raftpb.ConfChangeType
		stays bool
	}{"it is removed": {raftpb.ConfChangeRemoveNode, false}, "a third joins": {raftpb.ConfChangeAddNode, true}} {
		g := &group{t: t, members: map[uint64]*owner{}}
		for id := uint64(1); id <= 2; id++ {
			g.members[id] = newOwner(t, id, t.TempDir(), persistence.Always, 1, 2)
		}
		leader := g.leader()
		follower := g.members[3-leader.id]
		if !follower.member.Covers(nil) {
			t.Fatal("one of two does not cover the other")
		}
		node := follower.id
		if test.stays {
			node = 3
		}
		if err := leader.member.ProposeMembers(&raftpb.ConfChangeV2{Changes: []*raftpb.ConfChangeSingle{{Type: &test.kind, NodeId: &node}}}); err != nil {
			t.Fatal(err)
		}
		leader.turn()
		for _, m := range leader.sent { // the follower never hears whether that is committed
			follower.member.Step(m)
			follower.turn()
		}
		leader.settle()
		follower.settle()
		if unknown, known := follower.member.Covers(nil), follower.member.Covers(leader.member.Promised()); unknown || known != test.stays {
			t.Errorf("%s: it covers an unknown end: %t, a known one: %t; want false and %t", name, unknown, known, test.stays)
		}
	}
}

func TestAnOfflineLeaderIsReplacedBeforeTheElectionTimeout(t *testing.T) {
	tier.Medium(t)
	g := newGroup(t, persistence.Always)
	leader, second, third := g.roles()
	g.members[leader.id] = nil
	second.member.PeerOffline(leader.id)
	second.turn()
	third.member.PeerOffline(leader.id)
	third.turn()
	for range 3 {
		for _, o := range []*owner{second, third} {
			o.member.Tick()
			o.turn()
		}
		g.settle()
	}
	if !second.member.Leading() && !third.member.Leading() {
		t.Error("nobody leads after 3 ticks")
	}
}
