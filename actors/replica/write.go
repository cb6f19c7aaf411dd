package replica

import (
	"errors"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/persistence"
)

// Write is a write for the store. Its Done is the owner's: it hands the write
// back with Stored.
type Write struct {
	persistence.Write
	Err error // for the owner's use

	entries   []*raftpb.Entry
	own       []*raftpb.Entry // the memory of entries, if it is the write's
	responses []*raftpb.Message
	members   bool // it changes who the members are
	done      bool
}

// writer makes the member's writes, and keeps them until they are on disk. Invariants:
//
//   - Writes are answered for in the order in which they were submitted, however they complete.
//   - A response of raft's waits for every write that was submitted before it.
//   - Term and vote are in a write of their own, unless the member is the only one of its group.
type writer struct {
	*env

	flight    []*Write          // submitted, in order
	pending   persistence.Write // changes that go with the next entries
	free      []*Write          // to be used again
	begunTerm uint64            // the first entry of this term is on disk, or will be before it is answered for
	changing  int               // changes of members that are on their way to the disk
}

// write makes writes of what raft wants to be on disk.
func (m *Member) write(msg *raftpb.Message) error {
	if msg.Term != nil && m.writer.changesTerm(msg) {
		h := &raftpb.HardState{Term: msg.Term, Vote: msg.Vote, Commit: msg.Commit}
		if err := m.writer.keepHard(h, m.sole()); err != nil {
			return err
		}
	}
	if msg.GetSnapshot().GetMetadata().GetIndex() > 0 {
		if err := m.install(msg.GetSnapshot()); err != nil {
			return err
		}
	}
	if m.conf.planted(ackEarly) {
		m.answerOthers(msg)
	}
	entries := msg.GetEntries()
	if len(entries) == 0 {
		// A commit alone is not worth a write: it is learned anew. What raft
		// waits for comes behind the writes that are on their way.
		m.answer(m.writer.follow(msg.GetResponses()))
		return nil
	}
	direct := !m.membership.alone && !m.Leading() // consumers and lagging followers read from the leader
	return m.writer.append(entries, msg.GetResponses(), m.sole(), direct)
}

// append makes writes of entries. The responses wait for the last.
func (wr *writer) append(entries []*raftpb.Entry, responses []*raftpb.Message, sole, direct bool) error {
	for len(entries) > 0 {
		w := wr.newWrite()
		n, bytes := 0, 0
		for n < len(entries) && n < writeEntries && (n == 0 || bytes+len(entries[n].GetData()) <= writeBytes) {
			bytes += len(entries[n].GetData())
			n++
		}
		w.entries = entries[:n:n]
		w.Strict, w.Direct = wr.beginsTerm(w.entries, sole), direct
		if entries = entries[n:]; len(entries) == 0 {
			w.responses = responses
		}
		if err := wr.submitEntries(w); err != nil {
			return err
		}
	}
	return nil
}

// submitEntries submits w with the appends for its entries, and with what is pending.
func (wr *writer) submitEntries(w *Write) error {
	if err := wr.state.Append(&w.Write, w.entries, wr.records); err != nil {
		return err
	}
	w.Sets = append(w.Sets, wr.pending.Sets...)
	wr.pending.Sets = wr.pending.Sets[:0]
	wr.submit(w)
	return nil
}

// beginsTerm says whether the first entry of a term is among these. It is answered
// for when it is on disk, under every flush policy: whatever a leader has committed,
// most voters then have a log that ends in its term. Were all to lose the end of
// their logs at once, one that had heard nothing of that leader could be elected
// otherwise, with other records at the same offsets. The only member of a group has
// no others, and begins its term once more when some are to come.
func (wr *writer) beginsTerm(entries []*raftpb.Entry, sole bool) bool {
	term := entries[len(entries)-1].GetTerm()
	if sole || term == wr.begunTerm || wr.conf.planted(termLazily) {
		return false
	}
	wr.begunTerm = term
	return true
}

func (wr *writer) records(e *raftpb.Entry) (int, int64) { return wr.conf.Records(e.GetData()) }

// changesTerm says whether more than the commit is new in a hard state.
func (wr *writer) changesTerm(msg *raftpb.Message) bool {
	known, _, _ := wr.state.InitialState()
	return known.GetTerm() != msg.GetTerm() || known.GetVote() != msg.GetVote()
}

// keepHard has the hard state written. The only member of a group answers to
// nobody: its term is on disk when its first entry is. In a group of several
// every answer that depends on it comes behind it, under every flush policy:
// writes are answered for in their order.
func (wr *writer) keepHard(h *raftpb.HardState, sole bool) error {
	wr.state.Hard(h)
	if sole {
		return errors.Join(wr.setHard(&wr.pending, h), wr.state.SetConf(&wr.pending, nil))
	}
	// Under a lazy policy the members are ordered with the entries, and a hard state
	// is not: in one write with them it could be overtaken by the next.
	w := wr.newWrite()
	if err := wr.state.SetConf(&w.Write, nil); err != nil {
		return err
	}
	if len(w.Sets) > 0 {
		w.Strict = true
		wr.submit(w)
		w = wr.newWrite()
	}
	if err := wr.setHard(&w.Write, h); err != nil {
		return err
	}
	wr.submit(w)
	return nil
}

func (wr *writer) setHard(w *persistence.Write, h *raftpb.HardState) error {
	if wr.conf.planted(voteForgotten) {
		return nil
	}
	return wr.state.SetHard(w, h)
}

// follow puts responses behind what is on its way. If nothing is, it returns them.
func (wr *writer) follow(responses []*raftpb.Message) (due []*raftpb.Message) {
	if n := len(wr.flight); n > 0 {
		wr.flight[n-1].responses = append(wr.flight[n-1].responses, responses...)
		return nil
	}
	return responses
}

// mark keeps on disk that what key stands for is so.
func (wr *writer) mark(key []byte) {
	w := wr.newWrite()
	w.Sets = append(w.Sets, persistence.KV{Key: key, Value: []byte{1}})
	wr.submit(w)
}

func (wr *writer) idle() bool { return len(wr.flight) == 0 }

func (wr *writer) submit(w *Write) {
	wr.out.renew() // it may be between two turns
	wr.flight = append(wr.flight, w)
	wr.out.Writes = append(wr.out.Writes, w)
	if w.members {
		wr.changing++
	}
}

// takeStored removes the oldest write if it is on disk; else it returns nil.
func (wr *writer) takeStored() *Write {
	if len(wr.flight) == 0 || !wr.flight[0].done {
		return nil
	}
	first := wr.flight[0]
	n := copy(wr.flight, wr.flight[1:])
	wr.flight[n] = nil
	wr.flight = wr.flight[:n]
	wr.state.Stored(&first.Write, first.entries)
	if first.members {
		wr.changing--
	}
	return first
}

func (wr *writer) newWrite() *Write {
	if n := len(wr.free); n > 0 {
		w := wr.free[n-1]
		wr.free[n-1] = nil
		wr.free = wr.free[:n-1]
		return w
	}
	return &Write{}
}

// What is kept for reuse follows the current load. Else each member would in time hold the
// memory of its worst burst.
const (
	freeWrites   = 8
	spareAppends = 8
)

func (wr *writer) reuse(w *Write) {
	keep := len(wr.free) < freeWrites && cap(w.Appends) <= spareAppends+4*len(w.Appends)
	clear(w.Appends)
	clear(w.Sets)
	w.Appends, w.Sets, w.Deletes, w.Trims, w.Strict, w.Direct = w.Appends[:0], w.Sets[:0], nil, nil, false, false
	clear(w.own)
	w.entries, w.own, w.responses, w.members, w.done = nil, w.own[:0], nil, false, false
	if keep {
		wr.free = append(wr.free, w)
	}
}

// Stored takes back a write that is on disk. They come in any order that the
// store gives them.
func (m *Member) Stored(w *Write) {
	w.done = true
	for first := m.writer.takeStored(); first != nil; first = m.writer.takeStored() {
		if m.solo != nil {
			m.solo.committed = append(m.solo.committed, first.entries...)
		}
		if m.conf.planted(commitEarly) && m.Leading() {
			m.out.renew()
			m.out.Committed = append(m.out.Committed, first.entries...)
		}
		m.answer(first.responses)
		m.writer.reuse(first)
	}
}
