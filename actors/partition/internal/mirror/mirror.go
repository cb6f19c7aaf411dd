// Package mirror decides what the leader of a copied log accepts, and how the copy ends.
package mirror

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/sluicehq/sluice/actors/internal/producers"
	"github.com/sluicehq/sluice/actors/partition/internal/view"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// Mode says what a partition that belongs to a link accepts.
type Mode uint8

// The modes. Only None accepts batches of producers and coordinators.
const (
	None Mode = iota
	Copying
	Stopped
)

// ErrReadOnly answers writes to a mirror topic.
var ErrReadOnly = errors.New("the topic is a read-only mirror; sluice link promote makes it writable")

// ErrBusy makes the link look at the partition again.
var ErrBusy = fmt.Errorf("%w, or the mirror has changed", view.ErrNotLeader)

const (
	// EpochMargin is how far the leader epoch is raised above the source's, so that few of the
	// source's elections cause one here.
	EpochMargin = 1000
	// sourceEpochMax leaves room for later elections and restores.
	sourceEpochMax = math.MaxInt32 - 1<<26
	// ForgetKind is the Raft entry at which all replicas drop their producers; see FORMAT.md.
	ForgetKind = 2
	// ForgetHostsKind also drops the sinks of edge hosts, which ForgetKind keeps.
	ForgetHostsKind = 3
	forgetBytes     = 9
)

// ForgetEntry returns an entry of one of these kinds, for a log that ends at end.
func ForgetEntry(kind byte, end record.Offset) []byte {
	return binary.BigEndian.AppendUint64([]byte{kind}, uint64(end))
}

// IsForget reports whether data is a ForgetEntry.
func IsForget(data []byte) bool {
	return len(data) == forgetBytes && (data[0] == ForgetKind || data[0] == ForgetHostsKind)
}

// Raft is what a Leader uses of a replica.Member.
type Raft interface {
	Propose(data ...[]byte) error
	RaiseTerm(term uint64) error
}

// Leader is the leader's side of a mirror.
//
//   - A copied batch keeps its offset and its leader epoch, which is below this leader's.
//   - At most one mirror.ForgetEntry is on its way, and it is answered only when a snapshot has its effect.
type Leader struct {
	View      *view.View
	Raft      Raft
	Producers *producers.Table
	Mode      func() Mode
	KeepThen  func(func(error)) // stores a snapshot, and tells when it is on disk

	done    func(error) // of the leader that proposed a ForgetEntry
	applied bool        // one was, and no snapshot is on its way yet
}

// Check returns why a mirror refuses b, or nil. A batch must begin exactly at the log end, so a repeat
// is refused, and so is everything after a refused batch.
func (l *Leader) Check(b record.Batch, o partitionlog.Origin, mode Mode) error {
	switch {
	case o != partitionlog.Mirror && b.Control():
		return partitionlog.ErrCoordinatorFenced // the source ends the transaction; this stops the retries
	case o != partitionlog.Mirror:
		return ErrReadOnly
	case mode != Copying || b.BaseOffset() != l.View.Next || b.LeaderEpoch() >= l.View.Epoch:
		return ErrBusy
	}
	return nil
}

// RaiseEpoch begins an election for an epoch above the source's. A Java consumer ignores a leader
// whose epoch is below one that it has seen.
func (l *Leader) RaiseEpoch(source int32) error {
	if source < l.View.Epoch {
		return nil
	}
	return l.Raft.RaiseTerm(uint64(min(source, sourceEpochMax)) + EpochMargin)
}

// SettledAs reports whether this node leads a mirror in that mode, with all its batches committed.
func (l *Leader) SettledAs(mode Mode) bool {
	return l.View.Leading && l.Mode() == mode && l.View.Next == l.View.HW
}

// Forget has every replica drop the source's producers, whose ids this cluster assigns
// too. A stopped mirror first aborts their open transactions. kind is that of a ForgetEntry.
// It first proposes entries, so that the same snapshot stores them.
func (l *Leader) Forget(kind byte, mode Mode, done func(error), entries ...[]byte) {
	if !l.SettledAs(mode) || l.done != nil {
		done(ErrBusy)
		return
	}
	next := l.View.Next
	if mode == Stopped {
		for _, open := range l.Producers.State.NewestProducers(0) {
			marker := partitionlog.AppendMarker(nil, open.ID, open.Epoch, partitionlog.Marker{}, l.View.Now)
			record.SetBaseOffset(marker, next)
			record.SetLeaderEpoch(marker, l.View.Epoch)
			entries, next = append(entries, marker), next+1
		}
	}
	if l.Raft.Propose(append(entries, ForgetEntry(kind, next))...) != nil {
		done(ErrBusy)
		return
	}
	l.View.Next, l.done = next, done
}

// Forgotten takes note that a ForgetEntry was applied.
func (l *Leader) Forgotten() { l.applied = true }

// KeepForgotten stores the state after that: a sole replica replays only batches.
func (l *Leader) KeepForgotten() {
	if l.applied {
		l.applied = false
		l.KeepThen(l.take())
	}
}

// Drop answers whoever waits for a ForgetEntry of a leader that is deposed.
func (l *Leader) Drop() { l.take()(view.ErrNotLeader) }

// take returns the callback, at most once.
func (l *Leader) take() func(error) {
	done := l.done
	l.done = nil
	if done == nil {
		return func(error) {}
	}
	return done
}

// SkipTo returns nil once a stopped mirror continues at next, and proposes that gap before.
func (l *Leader) SkipTo(next record.Offset) error {
	if !l.SettledAs(Stopped) {
		return ErrBusy
	}
	if l.View.Next >= next {
		return nil
	}
	return cmp.Or(l.ProposeGap(next), ErrBusy)
}

// ProposeGap moves View.Next to next, unless Raft takes no proposal now.
func (l *Leader) ProposeGap(next record.Offset) error {
	entries, err := GapEntries(l.View.Next, GapEnd(l.View.Next, next, l.View.Epoch), next)
	if err != nil {
		return err
	}
	if l.Raft.Propose(entries...) == nil {
		l.View.Next = next
	}
	return nil
}

const (
	// gapMax bounds a gap between batches, which takes an entry for each 2^31 offsets.
	gapMax = 1 << 46
	// mirroredMax is just below what the store and a message between nodes hold.
	mirroredMax = 255 << 20
)

// FillGaps returns batches with blank ones in between, so that they take all offsets from next on,
// and at least those below end.
func FillGaps(next record.Offset, batches []record.Batch, end record.Offset) (all []record.Batch, err error) {
	skipTo := func(to record.Offset) error {
		if to < next || to-next > gapMax {
			return fmt.Errorf("%w: offset %d cannot follow the log end offset %d", partitionlog.ErrInvalid, to, next)
		}
		for next < to {
			blank := record.Blank(next, min(to, next+math.MaxInt32), -1)
			all, next = append(all, blank), blank.LastOffset()+1
		}
		return nil
	}
	for _, b := range batches {
		if err := checkMirrored(b); err != nil {
			return nil, fmt.Errorf("the batch after offset %d: %w", next-1, err)
		}
		if b.Blank() { // the source's replicas split their gaps differently
			end = max(end, b.LastOffset()+1)
			continue
		}
		if err := skipTo(b.BaseOffset()); err != nil {
			return nil, err
		}
		all, next = append(all, b), b.LastOffset()+1
	}
	err = skipTo(max(end, next))
	return all, err
}

// checkMirrored refuses only what the log or its state could not hold.
func checkMirrored(b record.Batch) error {
	switch err := b.Validate(); {
	case err != nil:
		return err
	case len(b) > mirroredMax:
		return fmt.Errorf("%w: %d bytes, the limit for a mirror is %d", partitionlog.ErrInvalid, len(b), mirroredMax)
	case b.LastOffsetDelta() < 0, b.LeaderEpoch() > sourceEpochMax, b.ProducerID() >= 0 && b.ProducerEpoch() < 0:
		return fmt.Errorf("%w: last offset delta %d, leader epoch %d, producer epoch %d", partitionlog.ErrInvalid, b.LastOffsetDelta(), b.LeaderEpoch(), b.ProducerEpoch())
	}
	return nil
}

// GapEnd returns the marker that ends a gap, unless that is empty. Clients hide blank batches, so
// a reader that waits for the log's end needs it.
func GapEnd(from, next record.Offset, epoch int32) []record.Batch {
	if from >= next {
		return nil
	}
	marker := AppendGapMarker(nil, next)
	record.SetLeaderEpoch(marker, epoch)
	return []record.Batch{marker}
}

// GapEntries returns the entries that take a log from end to next. last is the gap's GapEnd.
func GapEntries(end record.Offset, last []record.Batch, next record.Offset) (entries [][]byte, err error) {
	gap, err := FillGaps(end, last, next)
	for _, b := range gap {
		entries = append(entries, b)
	}
	return entries, err
}

// AppendGapMarker appends a control batch that moves a reader to end.
func AppendGapMarker(buf []byte, end record.Offset) []byte {
	out := partitionlog.AppendMarker(buf, -1, -1, partitionlog.Marker{Commit: true}, -1)
	record.SetBaseOffset(out[len(buf):], end-1)
	return out
}
