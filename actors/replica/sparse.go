package replica

import (
	"go.etcd.io/raft/v3/raftpb"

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
	// acceptsSparse is the Context of a MsgAppResp from a follower that is catching up. Without
	// it, a follower gets every entry.
	acceptsSparse = "s"
	// sparseBytes bounds a sparse append. It exceeds messageBytes because only one is in flight.
	sparseBytes = 1 << 20
	// deferredMax bounds the peers' messages that wait for a sparse append to be stored.
	deferredMax = 256
	// scanPage is how many entries raft gets at a time when it looks for membership changes.
	scanPage = 1 << 16
)

// sparseReceiver is a follower's side of sparse appends; storage is the leader's.
type sparseReceiver struct {
	*env

	leaderCommit uint64            // in the last append that a follower got
	received     *raftpb.Message   // to be taken or dropped in this turn
	storing      *raftpb.Entry     // the last entry of the one that is being stored
	deferred     []*raftpb.Message // came while storing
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

// DataBytes is the size of the entries' data.
func DataBytes(entries []*raftpb.Entry) (n int) {
	for _, e := range entries {
		n += len(e.GetData())
	}
	return n
}

// advertise marks the acknowledgements of a follower that lacks committed entries, or that
// the leader may take to lack many.
func (s *sparseReceiver) advertise(ack *raftpb.Message) {
	behind := s.leaderCommit > min(s.node.newest, ack.GetIndex()+catchUpEntries)
	if behind && ack.GetType() == raftpb.MsgAppResp && !ack.GetReject() {
		ack.Context = []byte(acceptsSparse)
	}
}

// intercept sees a message before raft does, and reports whether raft must not get it.
func (s *sparseReceiver) intercept(msg *raftpb.Message) bool {
	if msg.GetType() != raftpb.MsgApp {
		return false
	}
	s.leaderCommit = msg.GetCommit()
	if isSparse(msg.GetIndex(), msg.GetEntries()) {
		s.received = msg
	}
	return s.received != nil // raft would reject the appends that follow it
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
		Type: raftpb.MsgApp.Enum(), From: new(m.node.lead), To: &m.conf.ID, Term: new(m.node.term), Index: &index, LogTerm: &term, Commit: &index,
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
	if msg.GetFrom() != m.node.lead || msg.GetTerm() != m.node.term {
		return nil
	}
	prev := msg.GetIndex()
	term, err := m.state.Term(prev)
	if err != nil || term != msg.GetLogTerm() || prev != m.node.newest || prev != m.node.BasicStatus().Applied {
		// The log may have a part of it already. The answer tells the leader where to go on.
		shared := min(max(m.node.newest, prev), lastIndex(msg.GetEntries()))
		return m.confirm(shared, termAt(msg, shared))
	}
	const direct = false // they are read back to be applied
	entries := msg.GetEntries()
	if err := m.writer.append(entries, nil, m.sole(), direct); err != nil {
		return err
	}
	m.sparse.storing = entries[len(entries)-1]
	return nil
}

// withholds reports whether msg is deferred or dropped while a sparse append is being stored.
func (s *sparseReceiver) withholds(msg *raftpb.Message) bool {
	kind := msg.GetType()
	fromPeer, _ := crosses(kind)
	switch {
	case kind == raftpb.MsgHeartbeat && msg.GetFrom() == s.node.lead && msg.GetTerm() == s.node.term:
		return false
	case kind == raftpb.MsgApp, kind == raftpb.MsgSnap, kind == msgTick:
		// Dropped: the owner checks entries in the turn in which they arrive.
	case !fromPeer || len(s.deferred) < deferredMax:
		s.deferred = append(s.deferred, msg)
	}
	return true
}

// resumeRaft replaces the RawNode with one that has the stored sparse append.
func (m *Member) resumeRaft() error {
	last, deferred := m.sparse.storing, m.sparse.deferred
	m.sparse.storing, m.sparse.deferred = nil, nil
	m.node.newest = last.GetIndex()
	m.state.Committed(m.node.newest)
	if err := m.build(&m.storage, m.node.applied); err != nil {
		return err
	}
	if err := m.confirm(m.node.newest, last.GetTerm()); err != nil {
		return err
	}
	for _, msg := range deferred {
		m.Step(msg)
	}
	m.handshake.hellos()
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
