package replica_test

import (
	"slices"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/internal/testing/totals"
)

// Some plights chance does not bring about: these lives lead into them. What comes
// before and behind is as the seed has it.

// newLife begins a group of three of which nothing else goes wrong.
func newLife(t testing.TB, seed uint64, lazy bool, b replica.Bug) *history {
	x := &history{world: newWorld(t, seed, 3, lazy, b), size: 3}
	for _, id := range x.ids {
		x.hosts[id].start()
	}
	x.load()
	x.await("a leader", func() bool { return x.leader() != nil && len(x.chain) > 5 })
	return x
}

// await lets time pass until done. That it never is says nothing of the member.
func (x *history) await(what string, done func() bool) {
	if !x.until(60*second, done) && x.fault == "" {
		panic("the world does not get there: " + what)
	}
}

// write has n more entries committed.
func (x *history) write(n int) {
	want := len(x.chain) + n
	x.await("more entries", func() bool {
		if l := x.leader(); l != nil {
			l.propose("more")
		}
		return len(x.chain) >= want
	})
}

// others are the two nodes besides h.
func (x *history) others(h *host) (a, b *host) {
	var list []*host
	for _, id := range x.ids {
		if id != h.id {
			list = append(list, x.hosts[id])
		}
	}
	return list[0], list[1]
}

// cutOff has nobody hear h, and h nobody.
func (x *history) cutOff(h *host) {
	for _, id := range x.ids {
		x.cut[[2]uint64{h.id, id}], x.cut[[2]uint64{id, h.id}] = true, true
	}
}

// loseUnsynced has the machine stop, with all gone that was not synced.
func (h *host) loseUnsynced() {
	h.disk.ahead = nil
	h.stop("crash")
}

// A member lost its disk, and has the first of what it lacks again when its leader
// is gone. The third one never had the rest: without the leader nobody can go on.
func curedInPart(t testing.TB, seed uint64, b replica.Bug) *history {
	x := newLife(t, seed, false, b)
	lead := x.leader()
	short, wiped := x.others(lead)
	upTo := uint64(1 << 62)
	x.spoil = func(m *raftpb.Message) (lost bool) {
		if m.GetType() != raftpb.MsgApp || len(m.GetEntries()) == 0 || m.GetTo() == lead.id {
			return false
		}
		if m.GetTo() == short.id {
			return true
		}
		n := 0
		for n < len(m.Entries) && m.Entries[n].GetIndex() <= upTo {
			n++
		}
		m.Entries = m.Entries[:n]
		return false
	}
	x.write(20)
	upTo = 3 + uint64(x.pick(5))
	wiped.stop("wipe")
	x.run(x.pick(second))
	wiped.start()
	x.await("the first entries are there again", func() bool { return wiped.applied == upTo })
	lead.stop("kill")
	x.spoil = nil
	x.run(10 * second)
	x.heal()
	return x
}

// Two members have lost what they did not sync, and the third one, which has it,
// is cut off. What it said of itself in an earlier life of theirs comes late.
func hearsay(t testing.TB, seed uint64, b replica.Bug) *history {
	x := newLife(t, seed, true, b)
	keeper := x.hosts[1+uint64(x.pick(3))]
	one, two := x.others(keeper)
	said := map[uint64][]byte{}
	x.spoil = func(m *raftpb.Message) bool {
		if m.GetType() == replica.MsgHello && m.GetFrom() == keeper.id {
			said[m.GetTo()] = replica.AppendMessage(nil, replica.Group{}, m)
		}
		return false
	}
	for _, h := range []*host{one, two} {
		h.stop("crash")
		h.start()
		x.await("it is clean again", func() bool { return !h.member.Unclean() && x.agreed() })
	}
	x.spoil = nil
	x.run(3 * second)
	x.write(30)
	x.await("the keeper knows", func() bool { return keeper.applied == uint64(len(x.chain))-1 })
	for _, h := range []*host{one, two} {
		h.stop("crash")
	}
	x.cutOff(keeper)
	for _, h := range []*host{one, two} {
		h.start()
		_, late, _, err := replica.ReadMessage(keeper.id, h.id, said[h.id])
		if err != nil {
			panic(err)
		}
		h.do(func() { h.member.Step(late) })
	}
	x.run(10 * second)
	if x.losses > 0 {
		x.violate("a loss is reported, and node %d has all that was committed", keeper.id)
	}
	x.heal()
	return x
}

// One member was cut off, and lacks what the two others have committed since. Both
// lose it with all else that they did not sync: the one that was cut off has the
// longest log then, and is clean.
func leftBehind(t testing.TB, seed uint64, b replica.Bug) *history {
	x := newLife(t, seed, true, b)
	x.run(3 * second)
	one := x.leader()
	two, behind := x.others(one)
	x.cutOff(behind)
	x.write(5)
	one.loseUnsynced()
	two.loseUnsynced()
	clear(x.cut)
	for _, h := range []*host{one, two} {
		h.start()
	}
	x.run(10 * second)
	x.heal()
	return x
}

// A leader was cut off with records that nobody else has, and the others have
// committed their own at the same offsets. Then all lose what they did not sync.
func cutOffWithMore(t testing.TB, seed uint64, b replica.Bug) *history {
	x := newLife(t, seed, true, b)
	x.run(3 * second)
	old := x.leader()
	one, two := x.others(old)
	x.cutOff(old)
	for range 10 {
		old.propose("nobody", "else", "has", "this")
	}
	x.await("another leads", func() bool { l := x.leader(); return l != nil && l != old })
	x.write(3)
	one.loseUnsynced()
	two.loseUnsynced()
	old.disk.sync()
	old.stop("crash")
	clear(x.cut)
	for _, id := range x.ids {
		x.hosts[id].start()
	}
	x.run(10 * second)
	x.heal()
	return x
}

// grown is a group that began with one member and has more by now. Who joins is
// unclean, as it may have been a member once.
func grown(t testing.TB, seed uint64, b replica.Bug) *history {
	return grownTo(t, 2+int(seed/4%3), seed, b, func(*host) {})
}

// grownTo is grown to a size, with something done to the first member before the others come.
func grownTo(t testing.TB, size int, seed uint64, b replica.Bug, before func(first *host)) *history {
	x := &history{world: newWorld(t, seed, 1, seed%2 == 1, b), size: 1, damaged: seed/2%2 == 1}
	first := x.hosts[1]
	first.start()
	x.load()
	x.run(x.pick(second))
	before(first)
	x.join(size, func() {})
	return x
}

// join has others come to the first member. Followed is called when they have all it has,
// and have no say yet.
func (x *history) join(size int, followed func()) {
	var learn, vote []*raftpb.ConfChangeSingle
	for id := uint64(2); id <= uint64(size); id++ {
		h := x.add(id, x.hosts[1].founders)
		h.disk.unclean = true
		h.start()
		learn = append(learn, single(raftpb.ConfChangeAddLearnerNode, id))
		vote = append(vote, single(raftpb.ConfChangeAddNode, id))
	}
	x.await("all are members", func() bool {
		l := x.leader()
		if l == nil {
			return false
		}
		conf := l.member.Status().Conf
		switch {
		case len(conf.GetVoters()) == size:
			return len(conf.GetVotersOutgoing()) == 0
		case len(conf.GetLearners()) == 0:
			l.change(learn...)
		case x.agreed():
			followed()
			l.change(vote...)
		}
		return false
	})
}

// A group that began with one member is none the worse for it: who founded it, and
// comes back with nothing, does not take itself for the only one.
func TestAGroupThatGrewFromOneLosesNothing(t *testing.T) {
	for seed := uint64(1); seed <= worlds(); seed++ {
		x := grown(t, seed, replica.NoBug)
		if x.age(); x.fault != "" {
			t.Fatalf("seed %d: %s", seed, x.fault)
		}
	}
	totals.Add(totals.Seeds, int(worlds()))
}

// Who founded such a group, and fills an empty disk again, is the only member by what it
// has until it gets to where the others came. It goes on from there after a restart.
func TestAFounderThatFillsItsDiskAgainDoesNotBeginTwice(t *testing.T) {
	const upTo = 5
	for seed := uint64(1); seed <= 20; seed++ {
		x := grownTo(t, 3, seed, replica.NoBug, func(first *host) { first.w.run(second) })
		founder := x.hosts[1]
		founder.stop("wipe")
		x.spoil = func(m *raftpb.Message) bool {
			if m.GetType() == raftpb.MsgApp && m.GetTo() == founder.id {
				m.Entries = slices.DeleteFunc(slices.Clone(m.Entries), func(e *raftpb.Entry) bool { return e.GetIndex() > upTo })
			}
			return false
		}
		founder.start()
		x.await("the first entries are there again", func() bool { return founder.applied == upTo })
		if _, conf, _ := founder.member.State().InitialState(); len(conf.GetVoters()) != 1 {
			t.Fatalf("seed %d: at entry %d the members are %v, want the founder alone", seed, upTo, conf)
		}
		founder.stop("kill")
		x.spoil = nil
		founder.start()
		if x.heal(); x.fault != "" { // a log that begins anew where nothing was lost is a fault
			t.Fatalf("seed %d: %s", seed, x.fault)
		}
	}
}

// restored is a group that grew from one, whose founder comes back with its disk as it
// was when nobody else had a say, while the others go on. It takes itself for the only
// voter, runs so several times, and takes writes of its own. Apart: it hears nobody then.
func restored(t testing.TB, seed uint64, b replica.Bug, apart bool) (x *history, founder *host) {
	x = grownTo(t, 1, seed, b, func(*host) {})
	founder = x.hosts[1]
	var old *disk
	keep := func() {
		if old == nil {
			founder.stop("kill")
			old = newDisk(x.world, founder, x.lazy)
			old.seen, old.safe, old.next = founder.disk.seen.clone(), founder.disk.seen.clone(), founder.disk.next
			founder.start()
		}
	}
	alone := seed/8%2 == 0
	if alone {
		keep()
	}
	x.misled = true // a sole voter with followers answers reads before it knows again what it had committed
	x.join(3+int(seed/4%2), keep)
	x.write(1 + int(x.pick(20)))
	founder.stop("kill")
	x.write(1 + int(x.pick(20)))
	founder.disk, founder.astray, founder.unheard, founder.only = old, true, true, alone
	if apart {
		x.cutOff(founder)
	}
	for range 1 + x.pick(5) {
		founder.stop("kill")
		founder.start()
		x.run(x.pick(3 * second))
	}
	clear(x.cut)
	return x, founder
}

// copyNoticed is restored, and the founder hears that its store is an old copy.
func copyNoticed(t testing.TB, seed uint64, b replica.Bug) *history {
	x, founder := restored(t, seed, b, seed%3 > 0)
	founder.only = false // the others know better
	founder.do(func() { founder.member.Step(&raftpb.Message{Type: replica.MsgStale.Enum(), To: &founder.id}) })
	founder.unheard = false
	x.run(x.pick(2 * second))
	if x.heal(); x.fault == "" && founder.chain != x.chain[founder.applied] {
		x.violate("the founder has not what the others have%s", x.state())
	}
	return x
}

// copyUnnoticed is restored where the others do not remember how far the founder's store
// was once. It hears that they are to be members, and would have them take up what it has.
func copyUnnoticed(t testing.TB, seed uint64, b replica.Bug) *history {
	x, founder := restored(t, seed, b, false)
	founder.unheard = false
	for range 5 {
		if founder.member != nil && founder.astray && founder.member.Leading() {
			founder.change(single(raftpb.ConfChangeAddLearnerNode, 2), single(raftpb.ConfChangeAddLearnerNode, 3))
		}
		x.run(second)
	}
	if x.fault == "" {
		x.write(5)
	}
	return x
}

// A founder that comes back with an old copy of its disk takes up what the others have,
// and they keep it, whatever it did alone.
func TestAnOldCopyOfAFounderUndoesNothing(t *testing.T) {
	for seed := uint64(1); seed <= worlds(); seed++ {
		if x := copyNoticed(t, seed, replica.NoBug); x.fault != "" {
			t.Fatalf("seed %d: noticed: %s", seed, x.fault)
		}
		if x := copyUnnoticed(t, seed, replica.NoBug); x.fault != "" {
			t.Fatalf("seed %d: not noticed: %s", seed, x.fault)
		}
	}
	totals.Add(totals.Seeds, int(worlds()))
}

// An old copy has gone on alone into the very term in which another member leads.
func TestNobodyFollowsTwoLeadersOfOneTerm(t *testing.T) {
	if x := copyUnnoticed(t, 8596, replica.NoBug); x.fault != "" {
		t.Error(x.fault)
	}
}

// Who has left a group forgets it, once it is told. The one that is left needs nobody
// then, also if its machine stops at that moment.
func TestTheLastMemberGoesOnWhenTheOthersHaveForgottenTheGroup(t *testing.T) {
	for seed := uint64(1); seed <= 20; seed++ {
		x := newLife(t, seed, seed%2 == 1, replica.NoBug)
		last := x.leader()
		one, two := x.others(last)
		x.await("it is the only one", func() bool {
			last = x.leader()
			if last == nil {
				return false
			}
			one, two = x.others(last)
			if len(last.member.Status().Conf.GetVoters()) == 3 {
				last.change(single(raftpb.ConfChangeRemoveNode, one.id), single(raftpb.ConfChangeRemoveNode, two.id))
			}
			return last.member.Alone() && last.member.MembersStored()
		})
		for _, h := range []*host{one, two} {
			h.stop("kill")
		}
		last.only = true
		last.loseUnsynced()
		last.start()
		if !x.until(10*second, last.member.Leading) || x.fault != "" {
			t.Fatalf("seed %d: node %d does not lead: %s%s", seed, last.id, x.fault, x.state())
		}
	}
}

// What two have committed and lost is told and its offsets are not used again, also
// where the third one is elected, which has lost nothing.
func TestWhatTheOthersHaveLostIsToldByACleanLeader(t *testing.T) {
	tier.Slow(t)
	losses := 0
	for seed := uint64(1); seed <= 30; seed++ {
		x := leftBehind(t, seed, replica.NoBug)
		if x.fault != "" {
			t.Fatalf("seed %d: %s", seed, x.fault)
		}
		losses += x.losses
	}
	if losses == 0 {
		t.Error("30 worlds, and no loss")
	}
}

// Who is unclean waits for what was committed, however much of it he has, and
// whatever he was told in an earlier life; and who has heard nothing of a term does
// not win over those that had committed in it. The fault that each life is made for
// is noticed in it.
func TestWhatWasCommittedStaysSoInRarePlights(t *testing.T) {
	tier.Medium(t)
	for name, x := range map[string]struct {
		life func(testing.TB, uint64, replica.Bug) *history
		bug  replica.Bug
	}{
		"it is clean as soon as it is welcomed":  {curedInPart, replica.CureEarly},
		"hellos of another life count":           {hearsay, replica.StaleHellos},
		"a term begins before that is on disk":   {cutOffWithMore, replica.TermLazily},
		"who leads from an old copy is believed": {copyUnnoticed, replica.CopyBelieved},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := uint64(1); seed <= 10; seed++ {
				if w := x.life(t, seed, replica.NoBug); w.fault != "" {
					t.Errorf("seed %d: %s", seed, w.fault)
				}
			}
			if !replica.Plantable {
				return // the rest needs -tags plantedbugs
			}
			for seed := uint64(1); seed <= 10; seed++ {
				if w := x.life(t, seed, x.bug); w.fault != "" {
					line, _, _ := strings.Cut(w.fault, "\n")
					t.Logf("seed %d: %s", seed, line)
					return
				}
			}
			t.Error("10 worlds with this fault, and nothing was noticed")
		})
	}
}
