package replica

import (
	"encoding/binary"
	"errors"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/internal/brokerid"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/raftstate"
)

// Where the disks of most members are gone for good, those that are left can
// neither elect a leader nor change who the members are. An operator says then
// whose disks will not come back: GiveUp notes it in the logs that are left, and
// when their members are opened they go on without the others.
//
//   - A group that can elect a leader without them takes no notice: its members
//     change in order.
//   - Otherwise the voters that are left are the voters; where none is, those that
//     only followed. What they lack of what was committed is lost. So they are
//     unclean: all of them say hello, the one whose log ends last is elected, and
//     no offset or term that was given out is used again.
//   - The leader then has the change committed as well: who joins later learns from
//     the log who the members are.

// givenUpKey is where a log says whose disks will not come back.
func givenUpKey(log raftstate.Log) []byte { return log.StateKey(persistence.KeyConfState, 'g') }

// doubtTerms is more terms than there were of which nobody who is left has heard:
// clients know them as epochs.
const doubtTerms = 1000

const (
	toJudge = 0 // whether the group can do without them is not known yet
	without = 1 // the members are those that are left; what is committed does not say so
)

// Needs says whether the group of log needs some of lost to elect a leader, and who
// its voters are and who would be left. It is false for a group that has not stored
// yet who its members are.
func Needs(log raftstate.Log, lost []uint64) (voters, left []uint64, needed bool, err error) {
	s, err := raftstate.Open(log, raft.None, nil)
	if err != nil {
		return nil, nil, false, err
	}
	_, conf, _ := s.InitialState()
	if voters = conf.GetVoters(); len(voters) == 0 {
		return nil, nil, false, nil
	}
	rest, needed := remaining(conf, lost)
	return voters, rest.GetVoters(), needed, nil
}

// GiveUp is the change that has the member of a log go on without the members in
// lost, whose disks will not come back. The member must be closed.
func GiveUp(log raftstate.Log, lost []uint64) persistence.KV {
	return persistence.KV{Key: givenUpKey(log), Value: encodeGivenUp(toJudge, lost)}
}

func encodeGivenUp(state byte, lost []uint64) []byte {
	b := []byte{state}
	for _, id := range lost {
		b = binary.BigEndian.AppendUint64(b, id)
	}
	return b
}

var errGivenUp = errors.New("the stored list of lost replicas is corrupt")

// bereave reads whom an operator has given up, and goes on without them if they are
// needed.
func (m *Member) bereave() error {
	v, ok, err := m.conf.Log.Get(givenUpKey(m.conf.Log))
	if err != nil || !ok {
		return err
	}
	if len(v)%8 != 1 {
		return errGivenUp
	}
	for b := v[1:]; len(b) > 0; b = b[8:] {
		m.givenUp = append(m.givenUp, binary.BigEndian.Uint64(b))
	}
	if v[0] == toJudge {
		_, conf, _ := m.state.InitialState()
		left, needed := remaining(conf, m.givenUp)
		w := m.newWrite()
		if !needed || !slices.Contains(slices.Concat(left.GetVoters(), left.GetLearners()), m.conf.ID) {
			m.givenUp = nil
			w.Deletes = append(w.Deletes, givenUpKey(m.conf.Log))
			m.submit(w)
			return nil
		}
		hard, _, _ := m.state.InitialState()
		term := hard.GetTerm() + doubtTerms
		hard = &raftpb.HardState{Term: &term, Vote: new(uint64(raft.None)), Commit: new(hard.GetCommit())}
		m.state.Hard(hard)
		// The term goes first, and by itself as in keepHard: without the rest the log is
		// judged once more.
		first := m.newWrite()
		if err := errors.Join(m.state.SetHard(&first.Write, hard), m.state.SetConf(&w.Write, left)); err != nil {
			return err
		}
		m.submit(first)
		w.Strict = true
		w.Sets = append(w.Sets,
			persistence.KV{Key: givenUpKey(m.conf.Log), Value: encodeGivenUp(without, m.givenUp)},
			persistence.KV{Key: m.uncleanKey(), Value: []byte{1}})
		m.submit(w)
		m.conf.Unclean = true
		m.conf.Logger.Warn("an operator declared a majority of replicas lost; continuing with the remaining ones", "log", m.conf.Log.Name(),
			"lost", brokerid.Map(m.givenUp, brokerid.Of), "left", brokerid.Map(left.GetVoters(), brokerid.Of))
	}
	m.conf.AcceptLoss = true
	return nil
}

// remaining are the members without those that were given up. Needed: the others
// cannot elect a leader.
func remaining(conf *raftpb.ConfState, givenUp []uint64) (left *raftpb.ConfState, needed bool) {
	alive := map[uint64]bool{}
	keep := func(lists ...[]uint64) []uint64 {
		ids := slices.Concat(lists...)
		slices.Sort(ids)
		return slices.DeleteFunc(slices.Compact(ids), func(id uint64) bool { return slices.Contains(givenUp, id) })
	}
	voters := keep(conf.GetVoters(), conf.GetVotersOutgoing())
	learners := slices.DeleteFunc(keep(conf.GetLearners(), conf.GetLearnersNext()), func(id uint64) bool { return slices.Contains(voters, id) })
	for _, id := range voters {
		alive[id] = true
	}
	if elects(conf, alive) {
		return conf, false
	}
	if len(voters) == 0 {
		voters, learners = learners, nil
	}
	return &raftpb.ConfState{Voters: voters, Learners: learners}, true
}

// bury has the group commit that the members are those that are left. By the log they may
// have had no vote so far.
func (m *Member) bury() {
	if len(m.givenUp) == 0 || !m.Leading() || m.greeting.unclean || m.begun == 0 || m.applied < m.begun || m.buried == m.term {
		return
	}
	c := &raftpb.ConfChangeV2{}
	with := func(kind raftpb.ConfChangeType, ids []uint64) {
		for _, id := range ids {
			c.Changes = append(c.Changes, &raftpb.ConfChangeSingle{Type: &kind, NodeId: &id})
		}
	}
	_, left, _ := m.state.InitialState()
	with(raftpb.ConfChangeAddNode, left.GetVoters())
	with(raftpb.ConfChangeRemoveNode, m.givenUp)
	if err := m.node.ProposeConfChange(c); err == nil {
		m.buried = m.term
	}
}

// applyMembers has raft's machine apply a change of members. Where an earlier one was not
// over when disks were lost, those that are left have got over it, and its end comes late.
// Whoever reads the log afterwards gets over it here.
func (m *Member) applyMembers(change raftpb.ConfChangeI) *raftpb.ConfState {
	_, conf, _ := m.state.InitialState()
	joint, ends := len(conf.GetVotersOutgoing()) > 0, change.AsV2().LeaveJoint()
	switch {
	case ends && !joint && len(m.givenUp) > 0:
		return conf
	case joint && !ends:
		conf = m.node.ApplyConfChange(&raftpb.ConfChangeV2{})
	}
	if !ends && len(m.givenUp) > 0 {
		spared := m.spare(change.AsV2(), conf.GetVoters())
		if len(spared.GetChanges()) == 0 {
			return conf
		}
		change = spared
	}
	return m.node.ApplyConfChange(change)
}

// spare is what those that are left do of a change that was in the log when the others were
// given up: it brings none of those back, and takes no vote of who is left. Whoever joins
// later does all of it, and comes to the same members with the change that bury proposes.
func (m *Member) spare(change *raftpb.ConfChangeV2, voters []uint64) *raftpb.ConfChangeV2 {
	list := slices.DeleteFunc(slices.Clone(change.GetChanges()), func(c *raftpb.ConfChangeSingle) bool {
		back := c.GetType() != raftpb.ConfChangeRemoveNode && slices.Contains(m.givenUp, c.GetNodeId())
		return back || c.GetType() != raftpb.ConfChangeAddNode && slices.Contains(voters, c.GetNodeId())
	})
	return &raftpb.ConfChangeV2{Transition: change.Transition, Changes: list}
}

// rest forgets who was given up once that is committed, or has somebody try again.
func (m *Member) rest(w *Write, change raftpb.ConfChangeI) {
	gone := map[uint64]bool{}
	for _, c := range change.AsV2().GetChanges() {
		gone[c.GetNodeId()] = c.GetType() == raftpb.ConfChangeRemoveNode
	}
	_, conf, _ := m.state.InitialState()
	whole := len(m.spare(change.AsV2(), conf.GetVoters()).GetChanges()) == len(gone)
	if m.buried = 0; !whole || slices.ContainsFunc(m.givenUp, func(id uint64) bool { return !gone[id] }) {
		return
	}
	m.givenUp = nil
	w.Deletes = append(w.Deletes, givenUpKey(m.conf.Log))
}
