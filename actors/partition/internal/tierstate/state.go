// Package tierstate is a replica's part in tiered storage: the tierstore.Head that its Raft group has
// agreed on, and the holds that keep a log from serving until it was compared with the tier. The
// objects in the bucket belong to internal/tierstore, and the uploads to runtime/internal/tiering.
//
// A tiered partition has two starts. View.Start, trim entries and the Raft log know only the local
// one. The log start that clients see is in the tierstore.Head, which entries without records replace.
// While the tier is not empty, a leader has head.Start <= View.Start <= head.End.
package tierstate

import (
	"fmt"
	"hash/crc32"
	"slices"
	"sync/atomic"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/internal/encoding/checksum"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// State outlives a restart of the actor. Any goroutine may read it.
//
//   - Only a later Head, or a snapshot, replaces the Head.
//   - A hold is set before the offsets that it guards are published, and cleared afterwards.
type State struct {
	Tier    *tierstore.Tier // nil: the node has no tier
	Enabled func() bool     // remote.storage.enable
	Mirror  func() bool     // a link owns the partition

	// RepairMarked: the log has a repair's mark. RepairHeld: it waits for the tier because of that.
	RepairMarked, RepairHeld atomic.Bool

	head         atomic.Pointer[tierstore.Head] // nil: never tiered
	startedOver  atomic.Bool                    // see AwaitsTier
	gapUnchecked atomic.Bool                    // see awaitsGapCheck
	refillBegins atomic.Bool                    // see refillProposed
}

// Head returns the committed Head.
func (s *State) Head() tierstore.Head {
	if h := s.head.Load(); h != nil {
		return *h
	}
	return tierstore.Head{}
}

// Tiered reports that the partition has ever had a Head.
func (s *State) Tiered() bool { return s.head.Load() != nil }

// StartOf returns the log start over both tiers.
func (s *State) StartOf(local, hw record.Offset) record.Offset {
	if h := s.head.Load(); h != nil && !h.Empty() {
		return min(h.Start, hw)
	}
	return local
}

// TrimState trims state to the local start. It keeps the leader epochs of tiered records.
func (s *State) TrimState(state *partitionlog.State, local record.Offset) {
	state.TrimLocal(local, s.StartOf(local, local))
}

// ApplyHead applies a committed entry, and returns the least local start that it allows. A snapshot
// may have brought a later Head already. It is called with the lock of state held.
func (s *State) ApplyHead(state *partitionlog.State, data []byte) record.Offset {
	h := tierstore.ParseHead(data)
	if h.After(s.Head()) {
		s.head.Store(&h)
		s.TrimState(state, state.Start())
	}
	if h.Resumes() {
		state.Trim(h.End) // with the epochs, which are not those of the tiered records
		return h.End
	}
	return h.Start
}

// Refilling reports that the log is a mirror of the tier; see BeginRefill.
func (s *State) Refilling() bool {
	h := s.head.Load()
	return h != nil && h.Refilling
}

// AwaitsTier reports that the replica must not serve yet. A mirror has gaps of its own, and a source.
func (s *State) AwaitsTier() bool { return s.AwaitsHead() || s.AwaitsBackupCheck() }

// AwaitsHead reports that a new Head ends the wait.
func (s *State) AwaitsHead() bool {
	if s.refillBegins.Load() || s.Refilling() {
		return true
	}
	return (s.startedOver.Load() || s.awaitsGapCheck()) && s.Enabled() && !s.Mirror()
}

// awaitsGapCheck is false in a fenced cluster, whose restore compares the logs and rewinds the groups.
func (s *State) awaitsGapCheck() bool {
	return s.gapUnchecked.Load() && s.Tier != nil && !s.Tier.Settings().Paused
}

// AwaitsBackupCheck is false in a fenced cluster, whose restore compares the logs.
func (s *State) AwaitsBackupCheck() bool {
	return s.RepairHeld.Load() && s.Tier != nil && !s.Tier.Settings().Paused && !s.Mirror()
}

// MayBeHead reports whether e has the size and type of a Head entry.
func MayBeHead(e persistence.Entry) bool {
	return e.Bytes == tierstore.HeadBytes && raftpb.EntryType(e.Type) == raftpb.EntryNormal
}

// HasHead reports whether w stores a Head entry.
func HasHead(w *replica.Write) bool {
	for i := range w.Appends {
		if a := &w.Appends[i]; a.Count == 0 && tierstore.IsHead(a.Payload) {
			return true
		}
	}
	return false
}

// HeadPrefix is what precedes the state in a snapshot: nothing, unless the partition is tiered.
func HeadPrefix(h *tierstore.Head) []byte {
	if h == nil {
		return nil
	}
	b := h.Append(nil)
	return checksum.Append(b, 0)
}

// Prefix is the HeadPrefix of the current Head.
func (s *State) Prefix() []byte { return HeadPrefix(s.head.Load()) }

// DecodeSnapshot returns the state of a snapshot, and makes its Head the current one.
func (s *State) DecodeSnapshot(b []byte) (*partitionlog.State, error) {
	var head *tierstore.Head
	if size := tierstore.HeadBytes + crc32.Size; len(b) >= size && b[0] == tierstore.HeadKind {
		head = new(tierstore.ParseHead(b[:tierstore.HeadBytes]))
		if !slices.Equal(b[:size], HeadPrefix(head)) {
			return nil, fmt.Errorf("%w: checksum mismatch in the tier's state", partitionlog.ErrSnapshot)
		}
		b = b[size:]
	}
	s.head.Store(head)
	return partitionlog.Decode(b)
}

// EmptyState is DecodeSnapshot for a log without a snapshot.
func (s *State) EmptyState() *partitionlog.State {
	s.head.Store(nil)
	return partitionlog.New()
}
