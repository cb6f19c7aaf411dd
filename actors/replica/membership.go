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
//   - lost is on disk for as long as it is here.
type membership struct {
	*env
	writer *writer

	confIndex uint64 // the log index of the last membership change that was applied
	alone     bool   // this member is the only one
	// lost are the members that an operator has declared permanently lost. The list is kept until
	// their removal is committed.
	lost []uint64
	// removalTerm is the term in which this leader has proposed that removal; 0: it has to be proposed.
	removalTerm uint64
}

// changeMembers applies e if it is a membership change. After a restart raft delivers committed
// entries again; applying an old change to the newer membership would corrupt that.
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
	if len(ms.lost) > 0 {
		ms.finishRemoval(w, change)
	}
	ms.alone = ms.state.Alone()
	// Removed replicas delete their logs once they are told. If a crash then lost this write, the member
	// would wait for their votes for ever, so it is fsynced whatever the flush policy.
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
	err = ms.loadLost()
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

// When a majority of the disks is permanently lost, the surviving members can neither elect a
// leader nor change the membership. An operator then declares the lost members: DeclareLost records
// them in the surviving logs, and each member acts on that when it is opened.
//
//   - A group that still has a quorum ignores the declaration, and changes its membership
//     through the log as usual.
//   - Otherwise the surviving voters become the only voters, or the learners if no voter survives.
//     Committed entries that they lack are lost, so they are unclean: they do the recovery
//     handshake, the most up-to-date one is elected, and no offset or term is reused.
//   - The leader then also commits the change, so that a replica that joins later learns the
//     membership from the log.

// lostKey is the key of the members that were declared lost.
func lostKey(log raftstate.Log) []byte { return log.StateKey(persistence.KeyConfState, 'g') }

// skippedTerms is how many terms a forced recovery skips. The lost members may have reached terms that
// no survivor has seen, and clients that know those as leader epochs would reject a lower one.
const skippedTerms = 1000

const (
	undecided = 0 // the member has not checked yet whether the group has a quorum without them
	forced    = 1 // the survivors are the members, but that change is not committed yet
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

// DeclareLost returns the write that declares the members in lost permanently lost. The log's own
// member must be closed.
func DeclareLost(log raftstate.Log, lost []uint64) persistence.KV {
	return persistence.KV{Key: lostKey(log), Value: encodeLost(undecided, lost)}
}

func encodeLost(state byte, lost []uint64) []byte {
	b := []byte{state}
	for _, id := range lost {
		b = binary.BigEndian.AppendUint64(b, id)
	}
	return b
}

var errLostList = errors.New("the stored list of lost replicas is corrupt")

// loadLost loads the members that were declared lost, and removes them by force if there is no quorum
// without them. It then sets Config.AcceptLoss, and the first time Config.Unclean.
func (ms *membership) loadLost() error {
	v, ok, err := ms.conf.Log.Get(lostKey(ms.conf.Log))
	if err != nil || !ok {
		return err
	}
	if len(v)%8 != 1 {
		return errLostList
	}
	for b := v[1:]; len(b) > 0; b = b[8:] {
		ms.lost = append(ms.lost, binary.BigEndian.Uint64(b))
	}
	if v[0] == undecided {
		left, needed := remaining(confOf(ms.state), ms.lost)
		w := ms.writer.newWrite()
		if !needed || !slices.Contains(slices.Concat(left.GetVoters(), left.GetLearners()), ms.conf.ID) {
			ms.lost = nil
			w.Deletes = append(w.Deletes, lostKey(ms.conf.Log))
			ms.writer.submit(w)
			return nil
		}
		hard, _, _ := ms.state.InitialState()
		term := hard.GetTerm() + skippedTerms
		hard = &raftpb.HardState{Term: &term, Vote: new(uint64(raft.None)), Commit: new(hard.GetCommit())}
		ms.state.Hard(hard)
		// The term goes first, and by itself as in keepHard: after a crash between the two writes
		// the recovery is repeated. In the other order, a crash could let the group reuse terms.
		first := ms.writer.newWrite()
		if err := errors.Join(ms.state.SetHard(&first.Write, hard), ms.state.SetConf(&w.Write, left)); err != nil {
			return err
		}
		ms.writer.submit(first)
		w.Strict = true
		w.Sets = append(w.Sets,
			persistence.KV{Key: lostKey(ms.conf.Log), Value: encodeLost(forced, ms.lost)},
			persistence.KV{Key: persistence.UncleanKey(ms.conf.Log), Value: []byte{1}})
		ms.writer.submit(w)
		ms.conf.Unclean = true
		ms.conf.Logger.Warn("an operator declared a majority of replicas lost; continuing with the remaining ones", "log", ms.conf.Log.Name(),
			"lost", brokerid.Map(ms.lost, brokerid.Of), "left", brokerid.Map(left.GetVoters(), brokerid.Of))
	}
	ms.conf.AcceptLoss = true
	return nil
}

// remaining returns the membership without the lost members. needed says that the survivors are
// no quorum; if they are one, the membership is returned unchanged.
func remaining(conf *raftpb.ConfState, lost []uint64) (left *raftpb.ConfState, needed bool) {
	alive := map[uint64]bool{}
	keep := func(lists ...[]uint64) []uint64 {
		ids := slices.Concat(lists...)
		slices.Sort(ids)
		return slices.DeleteFunc(slices.Compact(ids), func(id uint64) bool { return slices.Contains(lost, id) })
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

// proposeRemoval proposes the removal of the lost members. It also adds the survivors as voters, since the log
// may know them only as learners.
func (ms *membership) proposeRemoval(unclean bool) {
	// Raft silently drops a membership change until the leader has applied the entries of earlier terms.
	if len(ms.lost) == 0 || !ms.node.leading() || unclean || ms.node.begun == 0 || ms.node.applied < ms.node.begun || ms.removalTerm == ms.node.term {
		return
	}
	c := &raftpb.ConfChangeV2{}
	with := func(kind raftpb.ConfChangeType, ids []uint64) {
		for _, id := range ids {
			c.Changes = append(c.Changes, &raftpb.ConfChangeSingle{Type: &kind, NodeId: &id})
		}
	}
	with(raftpb.ConfChangeAddNode, confOf(ms.state).GetVoters())
	with(raftpb.ConfChangeRemoveNode, ms.lost)
	if err := ms.node.ProposeConfChange(c); err == nil {
		ms.removalTerm = ms.node.term
	}
}

// applyMembers has raft apply a membership change. A forced recovery ends a joint configuration outside
// the log. So a survivor may meet the entry that leaves it when it is not joint any more, and a later
// replica may meet the next change while it still is. Raft would panic at either.
func (ms *membership) applyMembers(change raftpb.ConfChangeI) *raftpb.ConfState {
	conf := confOf(ms.state)
	joint, ends := len(conf.GetVotersOutgoing()) > 0, change.AsV2().LeaveJoint()
	switch {
	case ends && !joint && len(ms.lost) > 0:
		return conf
	case joint && !ends:
		conf = ms.node.ApplyConfChange(&raftpb.ConfChangeV2{})
	}
	if !ends && len(ms.lost) > 0 {
		kept := ms.forSurvivors(change.AsV2(), conf.GetVoters())
		if len(kept.GetChanges()) == 0 {
			return conf
		}
		change = kept
	}
	return ms.node.ApplyConfChange(change)
}

// forSurvivors returns what survivors apply of a change that was in the log before the forced recovery: it
// adds no lost member, and demotes or removes no surviving voter. A replica that joins later applies
// all of it, and reaches the same membership through the change of proposeRemoval.
func (ms *membership) forSurvivors(change *raftpb.ConfChangeV2, voters []uint64) *raftpb.ConfChangeV2 {
	list := slices.DeleteFunc(slices.Clone(change.GetChanges()), func(c *raftpb.ConfChangeSingle) bool {
		back := c.GetType() != raftpb.ConfChangeRemoveNode && slices.Contains(ms.lost, c.GetNodeId())
		return back || c.GetType() != raftpb.ConfChangeAddNode && slices.Contains(voters, c.GetNodeId())
	})
	return &raftpb.ConfChangeV2{Transition: change.Transition, Changes: list}
}

// finishRemoval forgets the lost members if change has removed them all. Otherwise the leader proposes
// their removal again.
func (ms *membership) finishRemoval(w *Write, change raftpb.ConfChangeI) {
	gone := map[uint64]bool{}
	for _, c := range change.AsV2().GetChanges() {
		gone[c.GetNodeId()] = c.GetType() == raftpb.ConfChangeRemoveNode
	}
	whole := len(ms.forSurvivors(change.AsV2(), confOf(ms.state).GetVoters()).GetChanges()) == len(gone)
	ms.removalTerm = 0
	if !whole || slices.ContainsFunc(ms.lost, func(id uint64) bool { return !gone[id] }) {
		return
	}
	ms.lost = nil
	w.Deletes = append(w.Deletes, lostKey(ms.conf.Log))
}
