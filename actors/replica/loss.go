package replica

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/internal/brokerid"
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
func (m *Member) weigh() {
	g := &m.greeting
	if g.best = raft.None; !g.unclean {
		return
	}
	conf := m.members()
	clean, unclean := map[uint64]bool{}, map[uint64]bool{}
	voters := map[uint64]hello{}
	for _, id := range slices.Concat(conf.GetVoters(), conf.GetVotersOutgoing()) {
		h, ok := g.heard[id]
		if id == m.conf.ID {
			end := m.end()
			_, own, _ := m.state.InitialState()
			h, ok = hello{unclean: true, logTerm: end.Term, last: end.Index, changed: m.confIndex, votes: isVoter(own, id), unused: m.unused()}, true
		}
		if !ok {
			return
		}
		clean[id], unclean[id], voters[id] = !h.unclean, h.unclean, h
	}
	if !elects(conf, clean) {
		// A change that somebody knows was committed, be it by a member that it
		// took away: whose log does not reach it has lost it.
		g.best = furthest(voters)
		g.doubt = elects(conf, unclean) || voters[g.best].last < max(m.confIndex, g.changed)
		for _, h := range voters {
			g.unused, g.told = max(g.unused, h.unused), max(g.told, h.term)
		}
		unsure := g.doubt && !m.conf.AcceptLoss || g.best == m.conf.ID && m.alone && len(m.givenUp) == 0 // others may have joined since
		if unsure && (m.conf.Only == nil || !m.conf.Only()) || g.doubt && m.learnerObjects(voters[g.best]) {
			g.best = raft.None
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

// lost reports a Loss.
func (m *Member) lost() {
	end := m.end()
	l := &Loss{Commit: m.applied, Index: end.Index, Term: end.Term, End: m.state.Next()}
	g := &m.greeting
	if g.unclean {
		l.Unclean = append(l.Unclean, m.conf.ID)
	}
	for _, id := range m.others() {
		if _, lent := g.lent[id]; lent && !g.unclean || g.heard[id].unclean {
			l.Unclean = append(l.Unclean, id)
		}
	}
	m.out.Loss = l
	if m.conf.Lost != nil {
		m.conf.Lost()
	}
	m.conf.Logger.Error("unclean leader election: committed entries that this replica lacks are lost", "log", m.conf.Log.Name(), "certain", l.Commit, "index", l.Index, "term", l.Term, "unclean", brokerid.Map(l.Unclean, brokerid.Of))
}

// agrees says whether what a leader sends begins with what this member has applied. If
// not the two would refuse each other's word for ever: the log has to begin anew.
//
// But not that of a clean voter among several. What it has applied they have committed,
// and whom they elect has it: the other one leads from an old copy.
func (m *Member) agrees(msg *raftpb.Message) bool {
	if kind := msg.GetType(); m.failed != nil || kind != raftpb.MsgApp && kind != raftpb.MsgSnap || msg.GetTerm() < m.term {
		return m.failed == nil
	}
	_, conf, _ := m.state.InitialState()
	switch {
	case m.ownLog && soleVoter(conf, m.conf.ID):
	case msg.GetType() == raftpb.MsgSnap || m.begins(msg):
		return true
	case m.vouches():
		m.foreign = reign{msg.GetFrom(), msg.GetTerm()}
		m.conf.Logger.Error("ignoring a leader whose log lacks committed entries; check whether it runs on an old copy of its data directory", "log", m.conf.Log.Name(), "leader", msg.GetFrom(), "term", msg.GetTerm())
		return false
	}
	m.lead = msg.GetFrom()
	m.failed = fmt.Errorf("%s: entry %d: %w", m.conf.Log.Name(), msg.GetIndex(), ErrElsewhere)
	return false
}

// vouches says that the member is a clean voter among several.
func (m *Member) vouches() bool {
	_, conf, _ := m.state.InitialState()
	return !m.greeting.unclean && isVoter(conf, m.conf.ID) && len(conf.GetVoters()) > 1 && !m.planted(copyBelieved)
}

// usurps says that msg is of a second leader in the term of the one whom this member
// follows. One of the two has elected itself with an old copy. Their entries have the
// same terms and indexes, so that raft would take those of one for those of the other.
func (m *Member) usurps(msg *raftpb.Message) bool {
	kind, claim := msg.GetType(), reign{msg.GetFrom(), msg.GetTerm()}
	leads := kind == raftpb.MsgApp || kind == raftpb.MsgHeartbeat || kind == raftpb.MsgSnap
	follows := m.lead != raft.None && m.foreign != (reign{m.lead, m.term})
	if !leads || !follows || claim.term != m.term || claim.leader == m.lead || !m.vouches() {
		return false
	}
	if m.rival != claim {
		m.rival = claim
		m.conf.Logger.Error("ignoring a second leader in the same term: one of the two runs on an old copy of its data directory",
			"log", m.conf.Log.Name(), "term", m.term, "first", m.lead, "second", claim.leader)
	}
	return true
}

// reign is a leader in its term.
type reign struct{ leader, term uint64 }

// begins says whether the entries of msg, and the one before, are those that this
// member has applied, as far as it has.
func (m *Member) begins(msg *raftpb.Message) bool {
	same := func(index, term uint64) bool {
		has, err := m.state.Term(index)
		return index > m.applied || err != nil || has == term
	}
	return same(msg.GetIndex(), msg.GetLogTerm()) && !slices.ContainsFunc(msg.GetEntries(), func(e *raftpb.Entry) bool { return !same(e.GetIndex(), e.GetTerm()) })
}

// A clean voter may be the one whose log ends last, and yet lack what the unclean
// ones had committed without it. It has not weighed what they said to each other, so
// their votes tell it.

// lend notes in a vote of this unclean member that there is such a doubt.
func (m *Member) lend(vote *raftpb.Message) {
	if g := &m.greeting; g.discarded != nil {
		if h := g.heard[vote.GetTo()]; upToDate(persistence.EntryID{Index: h.last, Term: h.logTerm}, *g.discarded) {
			return // the candidate has all that was discarded
		}
	}
	if g := &m.greeting; g.unclean && g.doubt && vote.GetType() == raftpb.MsgVoteResp && !vote.GetReject() {
		vote.Context = binary.BigEndian.AppendUint64(nil, uint64(g.unused))
	}
}

// borrow takes note of such a vote.
func (m *Member) borrow(msg *raftpb.Message) {
	if msg.GetType() != raftpb.MsgVoteResp || msg.GetReject() || len(msg.GetContext()) != 8 {
		return
	}
	g := &m.greeting
	if g.lentIn != msg.GetTerm() {
		g.lent, g.lentIn = map[uint64]record.Offset{}, msg.GetTerm()
	}
	g.lent[msg.GetFrom()] = record.Offset(binary.BigEndian.Uint64(msg.GetContext()))
}

// borrowed says whether this clean member was elected by such votes: it had no more
// than it needed.
func (m *Member) borrowed() bool {
	g := &m.greeting
	if g.lentIn != m.term || len(g.lent) == 0 {
		return false
	}
	if m.ledIn != 0 && m.ledIn == m.end().Term {
		return false // it led last: what was committed, it has
	}
	g.unused = m.unused()
	for _, o := range g.lent {
		g.unused = max(g.unused, o)
	}
	return true
}

// pass has the log go on behind every offset that may have been given out, and takes the
// others over what was given up here. Who is unclean is welcome with that only, so that
// whoever leads next has it; and until it is committed this member would be unclean again
// after a stop.
func (m *Member) pass() error {
	batches := m.state.Skip(m.skip, m.term)
	m.skip = 0
	if m.recreated && m.state.Next() == 0 && m.conf.Refill != nil {
		if entry := m.conf.Refill(m.term); entry != nil {
			batches = [][]byte{entry}
		}
	}
	if len(batches) == 0 {
		return nil
	}
	if err := m.propose(batches); err != nil {
		return fmt.Errorf("%s: skip lost offsets: %w", m.conf.Log.Name(), err)
	}
	m.begun += uint64(len(batches))
	m.marked = max(m.marked, m.begun)
	return nil
}
