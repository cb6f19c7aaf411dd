package replica_test

import (
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/internal/testing/totals"
)

// Most disks of a group are gone for good. An operator says so to those that are
// left, of which some may stop once more meanwhile; then others come in their place.
func bereaved(t testing.TB, seed uint64) *history {
	size := 3 + 2*int(seed%2)
	x := &history{world: newWorld(t, seed, size, seed/2%2 == 1, replica.NoBug), size: size}
	if *simSeed != 0 {
		x.trace = func(format string, args ...any) {
			t.Logf("%9.3f "+format, append([]any{float64(x.now) / float64(second)}, args...)...)
		}
	}
	for _, id := range x.ids {
		x.hosts[id].start()
	}
	x.load()
	x.await("a leader", func() bool { return x.leader() != nil && len(x.chain) > 5 })
	x.fates = fates{slow: 0.1, stall: 0.03}
	x.run(x.pick(2 * second))

	order := x.rand.Perm(size)
	left := 1 + int(x.pick(int64(size/2)))
	var lost []uint64
	if x.chance(0.5) {
		lost = x.moving(order)
	}
	for i, n := range order {
		h := x.hosts[uint64(n+1)]
		h.stop([]string{"kill", "crash"}[x.pick(2)])
		x.run(x.pick(second))
		if i >= left {
			lost, h.life = append(lost, h.id), 0 // it never comes back
		}
	}
	x.bereaved = true
	for _, n := range order[:left] {
		h := x.hosts[uint64(n+1)]
		h.giveUp(lost)
		x.run(x.pick(second))
		if x.chance(0.5) {
			h.stop("kill")
			x.run(x.pick(second))
			h.start()
		}
	}
	x.fates = fates{}
	if !x.until(60*second, func() bool { return x.leader() != nil && !x.leader().member.Unclean() }) {
		x.violate("those that are left do not go on: %s", x.state())
		return x
	}
	x.write(10)

	for range 2 {
		x.another()
	}
	x.write(10)
	x.heal()
	want := x.leader().member.Status().Conf.GetVoters()
	for _, id := range want {
		if !x.until(10*second, func() bool { return slices.Equal(x.hosts[id].member.Status().Conf.GetVoters(), want) }) {
			x.violate("node %d takes %v for the voters, the leader %v", id, x.hosts[id].member.Status().Conf.GetVoters(), want)
		}
	}
	if slices.ContainsFunc(lost, func(id uint64) bool { return slices.Contains(want, id) }) {
		x.violate("%v are voters, and %v were given up", want, lost)
	}
	return x
}

// moving has new nodes, which will not come back either, take the place of the last ones in
// order. Those that are left may have heard of it, or of its end.
func (x *history) moving(order []int) (lost []uint64) {
	x.await("a leader", func() bool { return x.leader() != nil })
	var changes []*raftpb.ConfChangeSingle
	for i := range 1 + int(x.pick(int64(len(order)-1))) {
		h := x.add(uint64(len(order)+i+1), x.hosts[1].founders)
		if h.disk.unclean = true; x.chance(0.5) {
			h.start()
		}
		lost = append(lost, h.id)
		changes = append(changes, single(raftpb.ConfChangeAddNode, h.id), single(raftpb.ConfChangeRemoveNode, uint64(order[len(order)-1-i]+1)))
	}
	x.leader().change(changes...)
	x.run(x.pick(second / 5))
	for _, id := range lost {
		x.hosts[id].stop("kill")
		x.hosts[id].life = 0
	}
	return lost
}

// giveUp starts a node whose operator says that the disks of others will not come back.
func (h *host) giveUp(lost []uint64) {
	gone := replica.DeclareLost(h.disk, lost)
	h.disk.seen.kv[string(gone.Key)] = string(gone.Value)
	h.disk.safe.kv[string(gone.Key)] = string(gone.Value)
	h.start()
}

// another node comes to the group, and takes up its log from the beginning.
func (x *history) another() *host {
	h := x.add(x.ids[len(x.ids)-1]+1, x.hosts[1].founders)
	h.start()
	x.await("it is a member", func() bool {
		l := x.leader()
		if l == nil {
			return false
		}
		if slices.Contains(l.member.Status().Conf.GetVoters(), h.id) {
			return true
		}
		l.change(single(raftpb.ConfChangeAddNode, h.id))
		return false
	})
	return h
}

func TestThoseThatAreLeftGoOnWhenAnOperatorGivesTheOthersUp(t *testing.T) {
	losses := 0
	for seed := uint64(1); seed <= worlds(); seed++ {
		if *simSeed != 0 {
			seed = *simSeed
		}
		x := bereaved(t, seed)
		if x.fault != "" {
			t.Fatalf("seed %d: %s", seed, x.fault)
		}
		totals.Add(totals.Seeds, 1)
		losses += x.losses
		if *simSeed != 0 {
			break
		}
	}
	if losses == 0 {
		t.Error("no loss was reported")
	}
}

// Who can elect a leader without them does not lose a member by a word.
func TestAGroupThatCanDoWithoutThoseGivenUpStaysAsItIs(t *testing.T) {
	x := newLife(t, 1, false, replica.NoBug)
	gone, other := x.others(x.leader())
	gone.stop("kill")
	gone.life = 0
	other.stop("kill")
	note := replica.DeclareLost(other.disk, []uint64{gone.id})
	other.disk.seen.kv[string(note.Key)] = string(note.Value)
	other.start()
	x.write(10)
	x.run(10 * second)
	if _, still := other.disk.seen.kv[string(note.Key)]; still || other.member.Unclean() || len(other.member.Status().Conf.GetVoters()) != 3 || x.losses > 0 {
		t.Errorf("unclean %v, members %v, %d losses, noted still: %v", other.member.Unclean(), other.member.Status().Conf, x.losses, still)
	}
}

// By the log the members were others when the disks were lost: who is left had no say, or
// a change was not over, or not known as committed.
func TestWhoJoinsAfterALossComesToTheSameMembers(t *testing.T) {
	for name, life := range map[string]func(seed uint64) (x *history, left *host){
		"who is left only followed": func(seed uint64) (*history, *host) {
			x := grownTo(t, 1, seed, replica.NoBug, func(*host) {})
			left := x.add(2, x.hosts[1].founders)
			left.disk.unclean = true
			left.start()
			x.leader().change(single(raftpb.ConfChangeAddLearnerNode, 2))
			x.await("it follows", func() bool { return len(left.member.Status().Conf.GetLearners()) == 1 && x.agreed() })
			return x, left
		},
		"a change was not over": func(seed uint64) (*history, *host) {
			x := newLife(t, seed, false, replica.NoBug)
			lead := x.leader()
			left, other := x.others(lead)
			if seed%2 == 1 { // it has not heard either that the change was to end
				x.spoil = func(m *raftpb.Message) bool {
					return m.GetTo() == left.id && slices.ContainsFunc(m.GetEntries(), func(e *raftpb.Entry) bool {
						return e.GetType() == raftpb.EntryConfChangeV2 && len(e.GetData()) == 0
					})
				}
			}
			for id := uint64(4); id <= 5; id++ { // which never run
				x.add(id, lead.founders)
			}
			lead.change(single(raftpb.ConfChangeAddNode, 4), single(raftpb.ConfChangeAddNode, 5), single(raftpb.ConfChangeRemoveNode, lead.id), single(raftpb.ConfChangeRemoveNode, other.id))
			x.await("it has begun", func() bool { return len(left.member.Status().Conf.GetVotersOutgoing()) > 0 })
			return x, left
		},
		"a change was not known as committed": func(seed uint64) (*history, *host) {
			x := newLife(t, seed, false, replica.NoBug)
			lead := x.leader()
			left, other := x.others(lead)
			x.run(second)
			known, last := left.member.Status().Commit, left.member.Status().Last
			x.spoil = func(m *raftpb.Message) bool {
				if m.GetTo() == left.id && m.GetCommit() > known && (m.GetType() == raftpb.MsgApp || m.GetType() == raftpb.MsgHeartbeat) {
					m.Commit = &known
				}
				return false
			}
			for id := uint64(4); id <= 5; id++ { // which never run
				x.add(id, lead.founders)
			}
			goes := lead
			if seed%2 == 1 { // by the log nobody is left
				goes = left
			}
			lead.change(single(raftpb.ConfChangeAddNode, 4), single(raftpb.ConfChangeAddNode, 5), single(raftpb.ConfChangeRemoveNode, goes.id), single(raftpb.ConfChangeRemoveNode, other.id))
			x.await("it has begun", func() bool {
				return len(lead.member.Status().Conf.GetVotersOutgoing()) > 0 && left.member.Status().Last > last
			})
			return x, left
		},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := uint64(1); seed <= 10; seed++ {
				x, left := life(seed)
				var lost []uint64
				for _, id := range x.ids {
					h := x.hosts[id]
					h.stop("kill")
					if h != left {
						lost, h.life = append(lost, id), 0
					}
				}
				x.spoil, x.bereaved = nil, true
				left.giveUp(lost)
				x.await("the rest goes on", func() bool { return x.leader() != nil })
				x.write(5)
				h := x.another()
				if x.heal(); x.fault != "" {
					t.Fatalf("seed %d: %s", seed, x.fault)
				}
				if got := h.member.Status().Conf.GetVoters(); !slices.Equal(got, []uint64{left.id, h.id}) {
					t.Errorf("seed %d: node %d takes %v for the voters, want %d and itself", seed, h.id, got, left.id)
				}
			}
		})
	}
}
