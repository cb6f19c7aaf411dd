package replica

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/sluicehq/sluice/persistence/record"
)

// etcd raft needs an entry for every index, also for those that compaction has dropped. A sparse
// append is a MsgApp in which one blank batch stands for each run of these, with the index of the
// last. The follower stores it without its RawNode, and then builds a new RawNode from the log, as
// after a restart. Invariants:
//
//   - A sparse append holds only committed entries.
//   - A follower takes one only from its current leader, and only if it continues the last entry
//     of the log, which is applied. So it never truncates.
//   - The RawNode changes neither log, term nor vote until the entries are stored.
//   - The new RawNode acknowledges them, so not before they are stored.
//   - A follower may drop one. Raft recovers from that as from any lost message.

const (
	// acceptsSparse is the Context of a MsgAppResp from a follower that is catching up. Earlier
	// releases neither send nor read it, and get every entry.
	acceptsSparse = "s"
	// sparseBytes bounds a sparse append. It exceeds messageBytes because only one is in flight.
	sparseBytes = 1 << 20
	// deferredMax bounds the peers' messages that wait for a sparse append to be stored.
	deferredMax = 256
	// scanPage is how many entries raft gets at a time when it looks for membership changes.
	scanPage = 1 << 16
)

// sparseState is what a member remembers about sparse appends.
type sparseState struct {
	// peers are a leader's followers that accept them, with the index at which the last one that was
	// read for each ends. Raft advances Next by the number of entries, so up to there Next is right
	// only when nothing is in flight.
	peers map[uint64]uint64

	leaderCommit uint64            // in the last append that a follower got
	received     *raftpb.Message   // to be taken or dropped in this turn
	storing      *raftpb.Entry     // the last entry of the one that is being stored
	deferred     []*raftpb.Message // came while storing

	// applying says that raft reads entries in order to apply them.
	applying bool
}

// isSparse reports whether entries, which continue the index prev, omit any.
func isSparse(prev uint64, entries []*raftpb.Entry) bool {
	return len(entries) > 0 && lastIndex(entries) != prev+uint64(len(entries))
}

func lastIndex(entries []*raftpb.Entry) uint64 { return entries[len(entries)-1].GetIndex() }

// endsGap reports whether e may follow the index prev in msg although it is not the next entry.
func endsGap(msg *raftpb.Message, prev uint64, e *raftpb.Entry) bool {
	blank := e.GetType() == raftpb.EntryNormal && record.Batch(e.GetData()).Blank()
	return blank && e.GetIndex() > prev && e.GetIndex()-prev < record.BlankMax && lastIndex(msg.GetEntries()) <= msg.GetCommit()
}

// gapPolicy is what a follower is sent if its next entries have a gap. Raft does not say for whom it
// reads, so the highest policy of the followers at that index counts.
type gapPolicy int

const (
	awaitKnownGap gapPolicy = iota // as awaitAck, and there is no need to read
	awaitAck                       // nothing, until what is in flight is acknowledged
	sendSparse
	sendProbe // one entry; the answer tells what the follower accepts
	sendDense
)

func gapPolicyFor(p *tracker.Progress, sparseTo uint64, accepts bool) gapPolicy {
	switch {
	case p.State != tracker.StateReplicate:
		return sendProbe
	case !accepts:
		return sendDense
	case p.Match+1 == p.Next:
		return sendSparse
	case p.Next <= sparseTo:
		return awaitKnownGap
	}
	return awaitAck
}

// backlog reads the next append of the followers whose next entry is lo, which is applied.
func (m *Member) backlog(lo, hi uint64) ([]*raftpb.Entry, error) {
	policy, followers := m.gapPolicyAt(lo)
	switch policy {
	case awaitKnownGap:
		return nil, nil
	case sendDense:
		return m.state.Entries(lo, hi, messageBytes)
	}
	entries, err := m.state.SparseEntries(lo, hi, messageBytes)
	if err != nil || !isSparse(lo-1, entries) {
		return entries, err
	}
	entries = slices.DeleteFunc(entries, func(e *raftpb.Entry) bool { return e.GetIndex() > m.applied })
	if policy == sendProbe || len(entries) == 0 {
		return m.state.Entries(lo, lo+1, 0)
	}
	if policy == sendSparse {
		entries = m.extendSparse(entries, min(hi, m.applied+1))
	}
	for _, id := range followers {
		m.sparse.peers[id] = lastIndex(entries)
	}
	if policy == awaitAck {
		return nil, nil
	}
	return entries, nil
}

func (m *Member) gapPolicyAt(index uint64) (policy gapPolicy, followers []uint64) {
	m.node.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		if p.Next == index && id != m.conf.ID {
			sparseTo, accepts := m.sparse.peers[id]
			policy = max(policy, gapPolicyFor(&p, sparseTo, accepts))
			followers = append(followers, id)
		}
	})
	return policy, followers
}

// extendSparse adds entries below hi to a sparse append while they fit.
func (m *Member) extendSparse(entries []*raftpb.Entry, hi uint64) []*raftpb.Entry {
	for lastIndex(entries)+1 < hi && len(entries) < catchUpEntries && DataBytes(entries)+messageBytes <= sparseBytes {
		more, err := m.state.SparseEntries(lastIndex(entries)+1, hi, messageBytes)
		if err != nil || DataBytes(entries)+DataBytes(more) > sparseBytes {
			break // the next append begins there, and reports the error
		}
		entries = append(entries, more...)
	}
	return entries
}

// DataBytes is the size of the entries' data.
func DataBytes(entries []*raftpb.Entry) (n int) {
	for _, e := range entries {
		n += len(e.GetData())
	}
	return n
}

// entryTypes serves raft's search for unapplied membership changes before an election. That counts
// entries and looks only at their types, so batches and gaps are not read.
func (m *Member) entryTypes(lo, hi uint64) []*raftpb.Entry {
	for _, e := range m.state.RecordlessEntries() {
		kind := raftpb.EntryType(e.Type)
		if e.Index < lo || kind == raftpb.EntryNormal {
			continue
		}
		if e.Index == lo {
			return []*raftpb.Entry{{Type: &kind}}
		}
		hi = min(hi, e.Index)
	}
	return slices.Repeat([]*raftpb.Entry{{}}, int(min(hi-lo, scanPage)))
}

// advertiseSparse marks the acknowledgements of a follower that lacks committed entries, or that
// the leader may take to lack many.
func (m *Member) advertiseSparse(ack *raftpb.Message) {
	behind := m.sparse.leaderCommit > min(m.newest, ack.GetIndex()+catchUpEntries)
	if behind && ack.GetType() == raftpb.MsgAppResp && !ack.GetReject() {
		ack.Context = []byte(acceptsSparse)
	}
}

// intercept sees a message before raft does, and reports whether raft must not get it.
func (s *sparseState) intercept(msg *raftpb.Message) bool {
	switch msg.GetType() {
	case raftpb.MsgAppResp:
		s.noteAck(msg.GetFrom(), msg.GetContext())
	case raftpb.MsgApp:
		s.leaderCommit = msg.GetCommit()
		if isSparse(msg.GetIndex(), msg.GetEntries()) {
			s.received = msg
		}
		return s.received != nil // raft would reject the appends that follow it
	}
	return false
}

func (s *sparseState) noteAck(from uint64, context []byte) {
	if string(context) != acceptsSparse {
		delete(s.peers, from)
		return
	}
	if s.peers == nil {
		s.peers = map[uint64]uint64{}
	}
	if _, known := s.peers[from]; !known {
		s.peers[from] = 0
	}
}

// termAt returns the term of an index that msg covers.
func termAt(msg *raftpb.Message, index uint64) uint64 {
	term := msg.GetLogTerm()
	for _, e := range msg.GetEntries() {
		if e.GetIndex() <= index {
			term = e.GetTerm()
		}
	}
	return term
}

// confirm gives raft an empty append from the leader, which has committed the entry at index.
// Raft acknowledges it if the log has that entry.
func (m *Member) confirm(index, term uint64) error {
	err := m.node.Step(&raftpb.Message{
		Type: raftpb.MsgApp.Enum(), From: new(m.lead), To: &m.conf.ID, Term: new(m.term), Index: &index, LogTerm: &term, Commit: &index,
	})
	if err != nil {
		return err
	}
	return m.ready()
}

// storeSparse writes the sparse append of this turn, if it continues the log. Raft has no work pending.
func (m *Member) storeSparse() error {
	msg := m.sparse.received
	m.sparse.received = nil
	if msg.GetFrom() != m.lead || msg.GetTerm() != m.term {
		return nil
	}
	prev := msg.GetIndex()
	term, err := m.state.Term(prev)
	if err != nil || term != msg.GetLogTerm() || prev != m.newest || prev != m.node.BasicStatus().Applied {
		// The log may have a part of it already. The answer tells the leader where to go on.
		shared := min(max(m.newest, prev), lastIndex(msg.GetEntries()))
		return m.confirm(shared, termAt(msg, shared))
	}
	entries, before := msg.GetEntries(), len(m.flight)
	if err := m.write(&raftpb.Message{Entries: entries}); err != nil {
		return err
	}
	for _, w := range m.flight[before:] {
		w.Direct = false // they are read back to be applied
	}
	m.sparse.storing = entries[len(entries)-1]
	return nil
}

// withholds reports whether msg is deferred or dropped while a sparse append is being stored.
func (m *Member) withholds(msg *raftpb.Message) bool {
	kind := msg.GetType()
	fromPeer, _ := crosses(kind)
	switch {
	case kind == raftpb.MsgHeartbeat && msg.GetFrom() == m.lead && msg.GetTerm() == m.term:
		return false
	case kind == raftpb.MsgApp, kind == raftpb.MsgSnap, kind == msgTick:
		// Dropped: the owner checks entries in the turn in which they arrive.
	case !fromPeer || len(m.sparse.deferred) < deferredMax:
		m.sparse.deferred = append(m.sparse.deferred, msg)
	}
	return true
}

// resumeRaft replaces the RawNode with one that has the stored sparse append.
func (m *Member) resumeRaft() error {
	last, deferred := m.sparse.storing, m.sparse.deferred
	m.sparse.storing, m.sparse.deferred = nil, nil
	m.newest = last.GetIndex()
	m.state.Committed(m.newest)
	if err := m.build(m.storage(), m.applied); err != nil {
		return err
	}
	if err := m.confirm(m.newest, last.GetTerm()); err != nil {
		return err
	}
	for _, msg := range deferred {
		m.Step(msg)
	}
	m.hellos()
	m.collect()
	return m.failed
}

// advanceSparse is a follower's part of a turn, once raft has no work pending.
func (m *Member) advanceSparse() {
	switch {
	case m.failed != nil:
	case m.sparse.received != nil:
		m.failed = m.storeSparse()
	case m.sparse.storing != nil && m.Idle():
		m.failed = m.resumeRaft()
	}
}
