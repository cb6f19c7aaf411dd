package replica

import (
	"errors"
	"fmt"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
)

// catchUpEntries is from how many entries on their way a member that catches up gets no more.
// Raft bounds only bytes and messages. These hold tens of thousands of small batches, which keep
// the leader from its producers, and the store of the member from its other logs, for seconds.
const catchUpEntries = 1024

// Entries implements raft.Storage. Raft takes it for a full window when there are none for
// a message, and asks again with the member's next answer.
func (s storage) Entries(lo, hi, maxSize uint64) ([]*raftpb.Entry, error) {
	forMessage := maxSize == messageBytes
	var entries []*raftpb.Entry
	var err error
	switch {
	case s.m.sparse.applying:
		entries, err = s.SparseEntries(lo, hi, maxSize)
	case !forMessage:
		entries = s.m.entryTypes(lo, hi)
	case lo > s.m.applied:
		entries, err = s.State.Entries(lo, hi, maxSize)
	case !s.m.sated(lo):
		entries, err = s.m.backlog(lo, hi)
	}
	if err == nil || errors.Is(err, raft.ErrCompacted) {
		return entries, err
	}
	// Raft panics on any other error.
	s.m.unreadable(err)
	if forMessage {
		return nil, nil // this follower waits for the repair; the others go on
	}
	// The entry is to be applied, so the member cannot go on. Turn fails, and nobody sees the placeholder.
	s.m.failed = fmt.Errorf("%s: read committed entry %d: %w", s.m.conf.Log.Name(), lo, err)
	term, _ := s.Term(lo)
	return []*raftpb.Entry{{Index: &lo, Term: &term}}, nil
}

func (m *Member) unreadable(err error) {
	if m.conf.Unreadable != nil {
		m.conf.Unreadable(err)
	}
}

// sated says that all whose next entry is index have enough on their way.
func (m *Member) sated(index uint64) bool {
	sated := true
	m.node.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		if p.Next == index && (p.State != tracker.StateReplicate || p.Next-p.Match <= catchUpEntries) && !m.paused(id, index) {
			sated = false
		}
	})
	return sated
}

// paused says that member id would only drop the entry at index.
func (m *Member) paused(id, index uint64) bool {
	return m.conf.Paused != nil && m.conf.Paused(id) && !m.state.Recordless(index)
}
