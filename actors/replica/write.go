package replica

import (
	"errors"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/persistence"
)

// write makes writes of what raft wants to be on disk.
func (m *Member) write(msg *raftpb.Message) error {
	if msg.Term != nil && m.changesTerm(msg) {
		h := &raftpb.HardState{Term: msg.Term, Vote: msg.Vote, Commit: msg.Commit}
		if err := m.keepHard(h); err != nil {
			return err
		}
	}
	if msg.GetSnapshot().GetMetadata().GetIndex() > 0 {
		if err := m.install(msg.GetSnapshot()); err != nil {
			return err
		}
	}
	if m.planted(ackEarly) {
		m.answerOthers(msg)
	}
	entries := msg.GetEntries()
	if len(entries) == 0 {
		// A commit alone is not worth a write: it is learned anew. What raft
		// waits for comes behind the writes that are on their way.
		m.follow(msg.GetResponses())
		return nil
	}
	for {
		w := m.newWrite()
		n, bytes := 0, 0
		for n < len(entries) && n < writeEntries && (n == 0 || bytes+len(entries[n].GetData()) <= writeBytes) {
			bytes += len(entries[n].GetData())
			n++
		}
		w.entries = entries[:n:n]
		w.Strict = m.beginsTerm(w.entries)
		w.Direct = !m.alone && !m.Leading() // consumers and lagging followers read from the leader
		if err := m.state.Append(&w.Write, w.entries, m.records); err != nil {
			return err
		}
		w.Sets = append(w.Sets, m.pending.Sets...)
		m.pending.Sets = m.pending.Sets[:0]
		if entries = entries[n:]; len(entries) == 0 {
			w.responses = msg.GetResponses()
		}
		m.submit(w)
		if len(entries) == 0 {
			return nil
		}
	}
}

// beginsTerm says whether the first entry of a term is among these. It is answered
// for when it is on disk, under every flush policy: whatever a leader has committed,
// most voters then have a log that ends in its term. Were all to lose the end of
// their logs at once, one that had heard nothing of that leader could be elected
// otherwise, with other records at the same offsets. The only member of a group has
// no others, and begins its term once more when some are to come.
func (m *Member) beginsTerm(entries []*raftpb.Entry) bool {
	term := entries[len(entries)-1].GetTerm()
	if m.sole() || term == m.begunTerm || m.planted(termLazily) {
		return false
	}
	m.begunTerm = term
	return true
}

func (m *Member) records(e *raftpb.Entry) (int, int64) { return m.conf.Records(e.GetData()) }

// changesTerm says whether more than the commit is new in a hard state.
func (m *Member) changesTerm(msg *raftpb.Message) bool {
	known, _, _ := m.state.InitialState()
	return known.GetTerm() != msg.GetTerm() || known.GetVote() != msg.GetVote()
}

// keepHard has the hard state written. The only member of a group answers to
// nobody: its term is on disk when its first entry is. In a group of several
// every answer that depends on it comes behind it, under every flush policy:
// writes are answered for in their order.
func (m *Member) keepHard(h *raftpb.HardState) error {
	m.state.Hard(h)
	if m.sole() {
		return errors.Join(m.setHard(&m.pending, h), m.state.SetConf(&m.pending, nil))
	}
	// Under a lazy policy the members are ordered with the entries, and a hard state
	// is not: in one write with them it could be overtaken by the next.
	w := m.newWrite()
	if err := m.state.SetConf(&w.Write, nil); err != nil {
		return err
	}
	if len(w.Sets) > 0 {
		w.Strict = true
		m.submit(w)
		w = m.newWrite()
	}
	if err := m.setHard(&w.Write, h); err != nil {
		return err
	}
	m.submit(w)
	return nil
}

func (m *Member) setHard(w *persistence.Write, h *raftpb.HardState) error {
	if m.planted(voteForgotten) {
		return nil
	}
	return m.state.SetHard(w, h)
}

// follow delivers responses behind what is on its way.
func (m *Member) follow(responses []*raftpb.Message) {
	if n := len(m.flight); n > 0 {
		m.flight[n-1].responses = append(m.flight[n-1].responses, responses...)
		return
	}
	m.answer(responses)
}

func (m *Member) submit(w *Write) {
	m.renew() // it may be between two turns
	m.flight = append(m.flight, w)
	m.out.Writes = append(m.out.Writes, w)
}

func (m *Member) newWrite() *Write {
	if n := len(m.free); n > 0 {
		w := m.free[n-1]
		m.free[n-1] = nil
		m.free = m.free[:n-1]
		return w
	}
	return &Write{}
}
