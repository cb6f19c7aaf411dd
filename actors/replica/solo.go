package replica

import (
	"fmt"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// solo is what a member goes by while it is the only one of its group and leads
// it: there is nobody to agree with, so what is on disk is committed. It numbers
// entries, and keeps term, vote and members, exactly as raft would. Raft's own
// machine is built, of the state, when a member is to be added or when a message
// says that there is a later term; the member leads on in its term.
//
// A machine takes over when no write is on its way, so that all it has to know
// is in the state. Until then proposals wait that came later than the reason.
type solo struct {
	*env
	writer *writer

	term  uint64
	last  uint64   // index of the newest entry
	queue [][]byte // data to make entries of

	// committed are the entries that the next turn gives out.
	committed []*raftpb.Entry
	// given are the entries that the owner has not applied yet, in order; free
	// ones are used again.
	given, free []*soloEntry

	reads [][]byte // asked for by ReadIndex

	// Reasons for a machine. The first limit of queue came before the first.
	changes []*raftpb.ConfChangeV2
	heard   []*raftpb.Message
	limit   int
	// stale: heard says that the store is an old copy. A later proposal would get offsets that were given out.
	stale bool
}

// heardMax bounds the messages that wait for a machine; raft repeats the others.
const heardMax = 64

// soloEntry is an entry with the number that it points to.
type soloEntry struct {
	raftpb.Entry
	index uint64
}

// begin makes the only member the leader of a new term. It reports false when a
// change of members has to be applied first, which takes a machine.
func (m *Member) begin(applied uint64) (bool, error) {
	last, _ := m.state.LastIndex()
	s := &solo{env: &m.env, writer: &m.writer, term: m.node.term + 1, last: last}
	s.queue = append([][]byte{nil}, m.state.Skip(0, s.term)...) // a term begins with an entry of its own
	if applied < last {
		entries, err := m.state.SparseEntries(applied+1, last+1, All)
		if err != nil {
			return false, fmt.Errorf("replica of %s: %w", m.conf.Log.Name(), err)
		}
		for _, e := range entries {
			if e.GetType() != raftpb.EntryNormal {
				return false, nil
			}
		}
		s.committed = slices.Clone(entries)
	}
	commit := m.state.Commit()
	if err := m.writer.keepHard(&raftpb.HardState{Term: &s.term, Vote: &m.conf.ID, Commit: &commit}, m.sole()); err != nil {
		return false, err
	}
	m.node.term, m.node.lead, m.solo = s.term, m.conf.ID, s
	return true, nil
}

// wanted says whether a machine is.
func (s *solo) wanted() bool { return len(s.changes)+len(s.heard) > 0 }

// want notes that a machine is wanted from now on.
func (s *solo) want() {
	if !s.wanted() {
		s.limit = len(s.queue)
	}
}

func (s *solo) change(c *raftpb.ConfChangeV2) {
	s.want()
	s.changes = append(s.changes, c)
}

// step takes a message of a former or future member. Who leads without a rival
// heeds what comes of a later term, and that its store is an old copy; to a vote it
// would say that it leads.
func (s *solo) step(msg *raftpb.Message) {
	vote := msg.GetType() == raftpb.MsgVote || msg.GetType() == raftpb.MsgPreVote
	late := msg.GetTerm() <= s.term && msg.GetType() != msgStale
	if vote || late || len(s.heard) == heardMax {
		return
	}
	s.want()
	s.heard = append(s.heard, msg)
	s.stale = s.stale || msg.GetType() == msgStale
}

// turn makes writes of what was proposed, and gives out what is on disk.
func (s *solo) turn() error {
	s.out.Committed = append(s.out.Committed, s.committed...)
	clear(s.committed)
	s.committed = s.committed[:0]
	index, _ := s.state.LastIndex()
	for _, ctx := range s.reads {
		s.out.Reads = append(s.out.Reads, Read{Context: ctx, Index: index})
	}
	s.reads = nil
	n := len(s.queue)
	if s.wanted() {
		n = s.limit
	}
	if err := s.write(s.queue[:n]); err != nil {
		return err
	}
	rest := copy(s.queue, s.queue[n:])
	clear(s.queue[rest:])
	s.queue, s.limit = s.queue[:rest], 0
	return nil
}

// write makes entries of data, and writes of them.
func (s *solo) write(data [][]byte) error {
	for len(data) > 0 {
		w := s.writer.newWrite()
		n, bytes := 0, 0
		for n < len(data) && n < writeEntries && (n == 0 || bytes+len(data[n]) <= writeBytes) {
			w.own = append(w.own, s.entry(data[n]))
			bytes += len(data[n])
			n++
		}
		data, w.entries = data[n:], w.own
		if err := s.writer.submitEntries(w); err != nil {
			return err
		}
	}
	return nil
}

func (s *solo) entry(data []byte) *raftpb.Entry {
	var e *soloEntry
	if n := len(s.free); n > 0 {
		e, s.free = s.free[n-1], s.free[:n-1]
	} else {
		e = &soloEntry{}
		e.Index, e.Term = &e.index, &s.term
	}
	s.last++
	e.index, e.Data = s.last, data
	s.given = append(s.given, e)
	return &e.Entry
}

// applied takes back the entries up to index.
func (s *solo) applied(index uint64) {
	n := 0
	for n < len(s.given) && s.given[n].index <= index {
		s.given[n].Data = nil
		n++
	}
	s.free = append(s.free, s.given[:n]...)
	rest := copy(s.given, s.given[n:])
	clear(s.given[rest:])
	s.given = s.given[:rest]
}

// hand has a machine go on from here: everything that was written is on disk,
// and committed. A machine leads only after an election. It is shown the vote of
// the term as not given yet, and elects itself once more: nobody else can have
// been elected in it.
func (m *Member) hand() error {
	s := m.solo
	term, vote := s.term-1, uint64(raft.None)
	m.solo, m.writer.begunTerm = nil, 0
	if err := m.build(retold{&m.storage, &raftpb.HardState{Term: &term, Vote: &vote, Commit: &s.last}}, s.last); err != nil {
		return err
	}
	if err := m.elect(); err != nil {
		return err
	}
	for _, c := range s.changes {
		if err := m.ProposeMembers(c); err != nil {
			return fmt.Errorf("change the replicas of %s: %w", m.conf.Log.Name(), err)
		}
	}
	if len(s.queue) > 0 {
		for i, data := range s.queue { // followers may need them longer than their owners
			s.queue[i] = slices.Clone(data)
		}
		if err := m.Propose(s.queue...); err != nil {
			return err
		}
	}
	for _, msg := range s.heard {
		m.Step(msg)
	}
	return nil
}

// retold is a state with another beginning.
type retold struct {
	raft.Storage
	hard *raftpb.HardState
}

// InitialState implements raft.Storage.
func (r retold) InitialState() (*raftpb.HardState, *raftpb.ConfState, error) {
	_, conf, err := r.Storage.InitialState()
	return r.hard, conf, err
}

// elect makes the only member the leader.
func (m *Member) elect() error {
	if err := m.node.Campaign(); err != nil {
		return fmt.Errorf("replica of %s: %w", m.conf.Log.Name(), err)
	}
	return m.ready()
}

// rejoin goes on without the machine once the other members are gone: all is on
// disk, and what is on disk is committed.
func (m *Member) rejoin() {
	status := m.node.BasicStatus()
	last, _ := m.state.LastIndex()
	if !m.Leading() || !m.Idle() || status.Applied != last || status.GetCommit() != last {
		return
	}
	m.node.RawNode, m.solo = nil, &solo{env: &m.env, writer: &m.writer, term: m.node.term, last: last}
}
