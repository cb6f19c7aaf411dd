package replica

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/sluicehq/sluice/persistence/raftstate"
)

// catchUpEntries is from how many entries on their way a member that catches up gets no more.
// Raft bounds only bytes and messages. These hold tens of thousands of small batches, which keep
// the leader from its producers, and the store of the member from its other logs, for seconds.
const catchUpEntries = 1024

const stuckTicks = 3 // of electionTicks each

// storage is what raft reads: the group's memory, with the owner's part of snapshots. It decides
// what a follower that lags is sent. Invariants:
//
//   - Raft sees no error that it would panic on.
//   - Only a follower that has said so gets a sparse append, and only of applied entries.
type storage struct {
	*raftstate.State
	*env
	membership *membership

	// followers are those that accept sparse appends, with the index at which the last one that was
	// read for each ends. Raft advances Next by the number of entries, so up to there Next is right
	// only when nothing is in flight.
	followers map[uint64]uint64
	stuck     map[uint64]int // how long a member has been waiting for a snapshot
	ticks     int
	applying  bool // raft reads entries in order to apply them
}

// led takes note of a change of leader.
func (s *storage) led() {
	clear(s.stuck)
	s.followers = nil
}

// Entries implements raft.Storage. Raft takes it for a full window when there are none for
// a message, and asks again with the member's next answer.
func (s *storage) Entries(lo, hi, maxSize uint64) ([]*raftpb.Entry, error) {
	forMessage := maxSize == messageBytes
	var entries []*raftpb.Entry
	var err error
	switch {
	case s.applying:
		entries, err = s.SparseEntries(lo, hi, maxSize)
	case !forMessage:
		entries = s.entryTypes(lo, hi)
	case lo > s.node.applied:
		entries, err = s.State.Entries(lo, hi, maxSize)
	case !s.sated(lo):
		entries, err = s.backlog(lo, hi)
	}
	if err == nil || errors.Is(err, raft.ErrCompacted) {
		return entries, err
	}
	// Raft panics on any other error.
	s.conf.Unreadable(err)
	if forMessage {
		return nil, nil // this follower waits for the repair; the others go on
	}
	// The entry is to be applied, so the member cannot go on. Turn fails, and nobody sees the placeholder.
	s.failed = fmt.Errorf("%s: read committed entry %d: %w", s.conf.Log.Name(), lo, err)
	term, _ := s.Term(lo)
	return []*raftpb.Entry{{Index: &lo, Term: &term}}, nil
}

// sated says that all whose next entry is index have enough on their way.
func (s *storage) sated(index uint64) bool {
	sated := true
	s.node.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		if p.Next == index && (p.State != tracker.StateReplicate || p.Next-p.Match <= catchUpEntries) && !s.paused(id, index) {
			sated = false
		}
	})
	return sated
}

// paused says that member id would only drop the entry at index.
func (s *storage) paused(id, index uint64) bool {
	return s.conf.Paused != nil && s.conf.Paused(id) && !s.Recordless(index)
}

// tick has a snapshot sent again that has got lost.
func (s *storage) tick() {
	if s.ticks++; s.ticks%electionTicks != 0 {
		return
	}
	now := map[uint64]int{}
	s.node.WithProgress(func(id uint64, kind raft.ProgressType, p tracker.Progress) {
		if p.State == tracker.StateSnapshot {
			now[id] = s.stuck[id] + 1
		}
	})
	for _, id := range slices.Sorted(maps.Keys(now)) {
		if now[id] > stuckTicks {
			now[id] = 0
			s.node.ReportSnapshot(id, raft.SnapshotFailure)
		}
	}
	s.stuck = now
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
func (s *storage) backlog(lo, hi uint64) ([]*raftpb.Entry, error) {
	policy, followers := s.gapPolicyAt(lo)
	switch policy {
	case awaitKnownGap:
		return nil, nil
	case sendDense:
		return s.State.Entries(lo, hi, messageBytes)
	}
	entries, err := s.SparseEntries(lo, hi, messageBytes)
	if err != nil || !isSparse(lo-1, entries) {
		return entries, err
	}
	entries = slices.DeleteFunc(entries, func(e *raftpb.Entry) bool { return e.GetIndex() > s.node.applied })
	if policy == sendProbe || len(entries) == 0 {
		return s.State.Entries(lo, lo+1, 0)
	}
	if policy == sendSparse {
		entries = s.extendSparse(entries, min(hi, s.node.applied+1))
	}
	for _, id := range followers {
		s.followers[id] = lastIndex(entries)
	}
	if policy == awaitAck {
		return nil, nil
	}
	return entries, nil
}

func (s *storage) gapPolicyAt(index uint64) (policy gapPolicy, followers []uint64) {
	s.node.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		if p.Next == index && id != s.conf.ID {
			sparseTo, accepts := s.followers[id]
			policy = max(policy, gapPolicyFor(&p, sparseTo, accepts))
			followers = append(followers, id)
		}
	})
	return policy, followers
}

// extendSparse adds entries below hi to a sparse append while they fit.
func (s *storage) extendSparse(entries []*raftpb.Entry, hi uint64) []*raftpb.Entry {
	for lastIndex(entries)+1 < hi && len(entries) < catchUpEntries && DataBytes(entries)+messageBytes <= sparseBytes {
		more, err := s.SparseEntries(lastIndex(entries)+1, hi, messageBytes)
		if err != nil || DataBytes(entries)+DataBytes(more) > sparseBytes {
			break // the next append begins there, and reports the error
		}
		entries = append(entries, more...)
	}
	return entries
}

// entryTypes serves raft's search for unapplied membership changes before an election. That counts
// entries and looks only at their types, so batches and gaps are not read.
func (s *storage) entryTypes(lo, hi uint64) []*raftpb.Entry {
	for _, e := range s.RecordlessEntries() {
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

// noteAck learns from an acknowledgement whether its sender accepts sparse appends.
func (s *storage) noteAck(from uint64, context []byte) {
	if string(context) != acceptsSparse {
		delete(s.followers, from)
		return
	}
	if s.followers == nil {
		s.followers = map[uint64]uint64{}
	}
	if _, known := s.followers[from]; !known {
		s.followers[from] = 0
	}
}
