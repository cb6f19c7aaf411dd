package replica

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/internal/kafka/brokerid"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// Where too few members are clean to elect one, the voter whose log ends last may
// be elected all the same. If there was anything committed behind its end, that is lost.

// Loss says that a member was elected by unclean ones, or is one itself, which may have
// committed what it lacks. Entries up to Commit are what was
// committed; those behind it, up to Index, may be others, and what was committed
// behind Index is gone, if there was anything.
type Loss struct {
	Commit, Index, Term uint64
	End                 record.Offset // behind the entry at Index
	Unclean             []uint64      // voters
}

// weigh finds the voter that may be elected although too few are clean. Where the
// unclean ones cannot have committed anything by themselves, one of the others has all
// that was, and nothing is lost by it.
func (hs *handshake) weigh() {
	hs.best = raft.None
	if !hs.unclean {
		return
	}
	conf := hs.members()
	clean, unclean := map[uint64]bool{}, map[uint64]bool{}
	voters := map[uint64]hello{}
	for _, id := range slices.Concat(conf.GetVoters(), conf.GetVotersOutgoing()) {
		h, ok := hs.heard[id]
		if id == hs.conf.ID {
			end := endOf(hs.state)
			h, ok = hello{unclean: true, logTerm: end.Term, last: end.Index, changed: hs.membership.confIndex, votes: isVoter(confOf(hs.state), id), unused: hs.conf.Unused()}, true
		}
		if !ok {
			return
		}
		clean[id], unclean[id], voters[id] = !h.unclean, h.unclean, h
	}
	if !elects(conf, clean) {
		// A change that somebody knows was committed, be it by a member that it
		// took away: whose log does not reach it has lost it.
		hs.best = furthest(voters)
		hs.doubt = elects(conf, unclean) || voters[hs.best].last < max(hs.membership.confIndex, hs.changed)
		for _, h := range voters {
			hs.unused, hs.told = max(hs.unused, h.unused), max(hs.told, h.term)
		}
		unsure := hs.doubt && !hs.conf.AcceptLoss || hs.best == hs.conf.ID && hs.membership.alone && len(hs.membership.lost) == 0 // others may have joined since
		if unsure && (hs.conf.Only == nil || !hs.conf.Only()) || hs.doubt && hs.learnerObjects(voters[hs.best]) {
			hs.best = raft.None
		}
	}
}

// furthest is the voter whose log ends last, of those that can stand: it has
// what any of the others has that was committed, since a log loses nothing but
// its end.
func furthest(voters map[uint64]hello) (best uint64) {
	for _, id := range slices.Sorted(maps.Keys(voters)) {
		h, b := voters[id], voters[best]
		if h.votes && (best == raft.None || cmp.Or(cmp.Compare(h.logTerm, b.logTerm), cmp.Compare(h.last, b.last), cmp.Compare(h.changed, b.changed)) > 0) {
			best = id
		}
	}
	return best
}

// A clean voter may be the one whose log ends last, and yet lack what the unclean
// ones had committed without it. It has not weighed what they said to each other, so
// their votes tell it.

// lend notes in a vote of this unclean member that there is such a doubt.
func (hs *handshake) lend(vote *raftpb.Message) {
	if hs.discarded != nil {
		if h := hs.heard[vote.GetTo()]; upToDate(persistence.EntryID{Index: h.last, Term: h.logTerm}, *hs.discarded) {
			return // the candidate has all that was discarded
		}
	}
	if hs.unclean && hs.doubt && vote.GetType() == raftpb.MsgVoteResp && !vote.GetReject() {
		vote.Context = binary.BigEndian.AppendUint64(nil, uint64(hs.unused))
	}
}

// borrow takes note of such a vote.
func (hs *handshake) borrow(msg *raftpb.Message) {
	if msg.GetType() != raftpb.MsgVoteResp || msg.GetReject() || len(msg.GetContext()) != 8 {
		return
	}
	if hs.lentIn != msg.GetTerm() {
		hs.lent, hs.lentIn = map[uint64]record.Offset{}, msg.GetTerm()
	}
	hs.lent[msg.GetFrom()] = record.Offset(binary.BigEndian.Uint64(msg.GetContext()))
}

// borrowed says whether this clean member was elected by such votes: it had no more
// than it needed.
func (hs *handshake) borrowed() bool {
	if hs.lentIn != hs.node.term || len(hs.lent) == 0 {
		return false
	}
	if hs.ledIn != 0 && hs.ledIn == endOf(hs.state).Term {
		return false // it led last: what was committed, it has
	}
	hs.unused = hs.conf.Unused()
	for _, o := range hs.lent {
		hs.unused = max(hs.unused, o)
	}
	return true
}

// lossRecovery is what a leader owes after an election that may have lost entries. Invariants:
//
//   - The loss is reported before the member acts as the leader.
//   - The offset gap is proposed in the turn of the election, before the owner can propose.
type lossRecovery struct {
	*env
	handshake *handshake

	skip      record.Offset // the term begins with a leap to there; 0: without
	recreated bool          // the log was lost, and has begun again; see recreatedSuffix
}

// elected reports a loss if the election may have caused one, and decides on the offset gap.
func (lr *lossRecovery) elected() {
	hs := lr.handshake
	if hs.unclean && hs.doubt || !hs.unclean && hs.borrowed() {
		lr.lost()
		if !lr.conf.planted(offsetsAgain) {
			lr.skip = hs.unused
		}
	}
	if lr.state.Void() > 0 {
		lr.skip = max(lr.skip, lr.state.Next())
	}
}

// lost reports a Loss.
func (lr *lossRecovery) lost() {
	end := endOf(lr.state)
	l := &Loss{Commit: lr.node.applied, Index: end.Index, Term: end.Term, End: lr.state.Next()}
	if lr.handshake.unclean {
		l.Unclean = append(l.Unclean, lr.conf.ID)
	}
	for _, id := range lr.handshake.others() {
		if _, lent := lr.handshake.lent[id]; lent && !lr.handshake.unclean || lr.handshake.heard[id].unclean {
			l.Unclean = append(l.Unclean, id)
		}
	}
	lr.out.Loss = l
	if lr.conf.Lost != nil {
		lr.conf.Lost()
	}
	lr.conf.Logger.Error("unclean leader election: committed entries that this replica lacks are lost", "log", lr.conf.Log.Name(), "certain", l.Commit, "index", l.Index, "term", l.Term, "unclean", brokerid.Map(l.Unclean, brokerid.Of))
}

// pass has the log go on behind every offset that may have been given out, and takes the
// others over what was given up here. Who is unclean is welcome with that only, so that
// whoever leads next has it; and until it is committed this member would be unclean again
// after a stop.
func (lr *lossRecovery) pass() error {
	batches := lr.state.Skip(lr.skip, lr.node.term)
	lr.skip = 0
	if lr.recreated && lr.state.Next() == 0 && lr.conf.Refill != nil {
		if entry := lr.conf.Refill(lr.node.term); entry != nil {
			batches = [][]byte{entry}
		}
	}
	if len(batches) == 0 {
		return nil
	}
	if err := lr.node.propose(batches); err != nil {
		return fmt.Errorf("%s: skip lost offsets: %w", lr.conf.Log.Name(), err)
	}
	lr.node.begun += uint64(len(batches))
	lr.handshake.markUntil(lr.node.begun)
	return nil
}
