package replica

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/sluicehq/sluice/internal/kafka/brokerid"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/raftstate"
)

// membership applies changes of the members, also those that an operator forces. Invariants:
//
//   - The members and confIndex are in one write, and no change up to confIndex is applied again.
//   - alone is what the members say, as soon as a change is applied.
//   - givenUp is on disk for as long as it is here.
type membership struct {
	*env
	writer *writer

	confIndex uint64 // of the change by which the members are what they are
	alone     bool
	// givenUp are the members whose disks will not come back, until all know that they
	// are none any more; buried is the term in which that was proposed.
	givenUp []uint64
	buried  uint64
}

// changeMembers applies e if it changes the members of the group. What comes out
// again after a restart has been applied already.
func (ms *membership) changeMembers(e *raftpb.Entry) error {
	change, err := changeOf(e)
	if err != nil {
		return fmt.Errorf("%s: entry %d: %w", ms.conf.Log.Name(), e.GetIndex(), err)
	}
	if change == nil || e.GetIndex() <= ms.confIndex && !ms.conf.planted(changeTwice) {
		return nil
	}
	w := ms.writer.newWrite()
	if err := ms.state.SetConf(&w.Write, ms.applyMembers(change)); err != nil {
		return err
	}
	ms.setConfIndex(w, e.GetIndex())
	if len(ms.givenUp) > 0 {
		ms.rest(w, change)
	}
	ms.alone = ms.state.Alone()
	// Those that are none any more forget the group once they are told.
	w.Strict, w.members = true, true
	ms.writer.submit(w)
	return nil
}

// pendingChanges are the membership changes that are in the log, and not applied.
func (ms *membership) pendingChanges() (changes []*raftpb.ConfChangeV2, err error) {
	for _, e := range ms.state.RecordlessEntries() {
		if e.Index <= ms.confIndex || raftpb.EntryType(e.Type) == raftpb.EntryNormal {
			continue
		}
		entries, err := ms.state.Entries(e.Index, e.Index+1, All)
		if err != nil {
			return nil, err
		}
		change, err := changeOf(entries[0])
		if err != nil {
			return nil, err
		}
		changes = append(changes, change.AsV2())
	}
	return changes, nil
}

// changeOf is the change of members that e holds; nil: none.
func changeOf(e *raftpb.Entry) (raftpb.ConfChangeI, error) {
	switch e.GetType() {
	case raftpb.EntryConfChange:
		c := &raftpb.ConfChange{}
		return c, proto.Unmarshal(e.GetData(), c)
	case raftpb.EntryConfChangeV2:
		c := &raftpb.ConfChangeV2{}
		return c, proto.Unmarshal(e.GetData(), c)
	}
	return nil, nil
}

// confIndexSuffix is that of the key of confIndex, which lies beside the members.
const confIndexSuffix = 'i'

func (ms *membership) load() error {
	v, ok, err := ms.conf.Log.Get(memberKey(ms.conf.Log, confIndexSuffix))
	if err != nil {
		return err
	}
	if ok && len(v) == 8 {
		ms.confIndex = binary.BigEndian.Uint64(v)
	}
	err = ms.bereave()
	ms.alone = ms.state.Alone()
	return err
}

func (ms *membership) setConfIndex(w *Write, index uint64) {
	ms.confIndex = index
	w.Sets = append(w.Sets, persistence.KV{Key: memberKey(ms.conf.Log, confIndexSuffix), Value: binary.BigEndian.AppendUint64(nil, index)})
}

// confOf is the members by the changes that are applied.
func confOf(state *raftstate.State) *raftpb.ConfState {
	_, conf, _ := state.InitialState()
	return conf
}

func isVoter(conf *raftpb.ConfState, id uint64) bool {
	return slices.Contains(conf.GetVoters(), id) || slices.Contains(conf.GetVotersOutgoing(), id)
}

func soleVoter(conf *raftpb.ConfState, id uint64) bool {
	voters := slices.Concat(conf.GetVoters(), conf.GetVotersOutgoing())
	return len(voters) > 0 && !slices.ContainsFunc(voters, func(v uint64) bool { return v != id })
}

// elects says whether these are enough to elect a leader, and to commit.
func elects(conf *raftpb.ConfState, these map[uint64]bool) bool {
	return quorum(conf.GetVoters(), these) && (len(conf.GetVotersOutgoing()) == 0 || quorum(conf.GetVotersOutgoing(), these))
}

func quorum(voters []uint64, have map[uint64]bool) bool {
	n := 0
	for _, v := range voters {
		if have[v] {
			n++
		}
	}
	return n > len(voters)/2
}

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
// needed. It then sets Config.AcceptLoss, and the first time Config.Unclean.
func (ms *membership) bereave() error {
	v, ok, err := ms.conf.Log.Get(givenUpKey(ms.conf.Log))
	if err != nil || !ok {
		return err
	}
	if len(v)%8 != 1 {
		return errGivenUp
	}
	for b := v[1:]; len(b) > 0; b = b[8:] {
		ms.givenUp = append(ms.givenUp, binary.BigEndian.Uint64(b))
	}
	if v[0] == toJudge {
		left, needed := remaining(confOf(ms.state), ms.givenUp)
		w := ms.writer.newWrite()
		if !needed || !slices.Contains(slices.Concat(left.GetVoters(), left.GetLearners()), ms.conf.ID) {
			ms.givenUp = nil
			w.Deletes = append(w.Deletes, givenUpKey(ms.conf.Log))
			ms.writer.submit(w)
			return nil
		}
		hard, _, _ := ms.state.InitialState()
		term := hard.GetTerm() + doubtTerms
		hard = &raftpb.HardState{Term: &term, Vote: new(uint64(raft.None)), Commit: new(hard.GetCommit())}
		ms.state.Hard(hard)
		// The term goes first, and by itself as in keepHard: without the rest the log is
		// judged once more.
		first := ms.writer.newWrite()
		if err := errors.Join(ms.state.SetHard(&first.Write, hard), ms.state.SetConf(&w.Write, left)); err != nil {
			return err
		}
		ms.writer.submit(first)
		w.Strict = true
		w.Sets = append(w.Sets,
			persistence.KV{Key: givenUpKey(ms.conf.Log), Value: encodeGivenUp(without, ms.givenUp)},
			persistence.KV{Key: persistence.UncleanKey(ms.conf.Log), Value: []byte{1}})
		ms.writer.submit(w)
		ms.conf.Unclean = true
		ms.conf.Logger.Warn("an operator declared a majority of replicas lost; continuing with the remaining ones", "log", ms.conf.Log.Name(),
			"lost", brokerid.Map(ms.givenUp, brokerid.Of), "left", brokerid.Map(left.GetVoters(), brokerid.Of))
	}
	ms.conf.AcceptLoss = true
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
func (ms *membership) bury(unclean bool) {
	if len(ms.givenUp) == 0 || !ms.node.leading() || unclean || ms.node.begun == 0 || ms.node.applied < ms.node.begun || ms.buried == ms.node.term {
		return
	}
	c := &raftpb.ConfChangeV2{}
	with := func(kind raftpb.ConfChangeType, ids []uint64) {
		for _, id := range ids {
			c.Changes = append(c.Changes, &raftpb.ConfChangeSingle{Type: &kind, NodeId: &id})
		}
	}
	with(raftpb.ConfChangeAddNode, confOf(ms.state).GetVoters())
	with(raftpb.ConfChangeRemoveNode, ms.givenUp)
	if err := ms.node.ProposeConfChange(c); err == nil {
		ms.buried = ms.node.term
	}
}

// applyMembers has raft's machine apply a change of members. Where an earlier one was not
// over when disks were lost, those that are left have got over it, and its end comes late.
// Whoever reads the log afterwards gets over it here.
func (ms *membership) applyMembers(change raftpb.ConfChangeI) *raftpb.ConfState {
	conf := confOf(ms.state)
	joint, ends := len(conf.GetVotersOutgoing()) > 0, change.AsV2().LeaveJoint()
	switch {
	case ends && !joint && len(ms.givenUp) > 0:
		return conf
	case joint && !ends:
		conf = ms.node.ApplyConfChange(&raftpb.ConfChangeV2{})
	}
	if !ends && len(ms.givenUp) > 0 {
		spared := ms.spare(change.AsV2(), conf.GetVoters())
		if len(spared.GetChanges()) == 0 {
			return conf
		}
		change = spared
	}
	return ms.node.ApplyConfChange(change)
}

// spare is what those that are left do of a change that was in the log when the others were
// given up: it brings none of those back, and takes no vote of who is left. Whoever joins
// later does all of it, and comes to the same members with the change that bury proposes.
func (ms *membership) spare(change *raftpb.ConfChangeV2, voters []uint64) *raftpb.ConfChangeV2 {
	list := slices.DeleteFunc(slices.Clone(change.GetChanges()), func(c *raftpb.ConfChangeSingle) bool {
		back := c.GetType() != raftpb.ConfChangeRemoveNode && slices.Contains(ms.givenUp, c.GetNodeId())
		return back || c.GetType() != raftpb.ConfChangeAddNode && slices.Contains(voters, c.GetNodeId())
	})
	return &raftpb.ConfChangeV2{Transition: change.Transition, Changes: list}
}

// rest forgets who was given up once that is committed, or has somebody try again.
func (ms *membership) rest(w *Write, change raftpb.ConfChangeI) {
	gone := map[uint64]bool{}
	for _, c := range change.AsV2().GetChanges() {
		gone[c.GetNodeId()] = c.GetType() == raftpb.ConfChangeRemoveNode
	}
	whole := len(ms.spare(change.AsV2(), confOf(ms.state).GetVoters()).GetChanges()) == len(gone)
	ms.buried = 0
	if !whole || slices.ContainsFunc(ms.givenUp, func(id uint64) bool { return !gone[id] }) {
		return
	}
	ms.givenUp = nil
	w.Deletes = append(w.Deletes, givenUpKey(ms.conf.Log))
}
