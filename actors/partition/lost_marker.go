package partition

import (
	"fmt"

	"github.com/sluicehq/sluice/internal/markerhint"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// A log that has lost its tail on all replicas goes on after an offset gap. A transaction that is
// open there may have lost its abort marker, and must not be committed with another of its producer.

// noteSkip is called by a new leader whose log ended at end.
func (c *core) noteSkip(end record.Offset) {
	if next := c.member.State().Next(); c.leads && next > end {
		c.skippedTo = next
	}
}

// guardAcrossGap refuses more records for a transaction that began before a gap, so that its
// producer aborts. It turns a commit marker that may be of another transaction into an abort marker.
func (c *core) guardAcrossGap(b record.Batch, o Origin, now int64) error {
	ownGapEnd := max(c.blanksTo, c.skippedTo)
	gapEnd := ownGapEnd
	if b.Control() && markerhint.Of(b).Stale { // the gap is in the coordinator's log
		gapEnd = c.next
	}
	if c.view.stable >= gapEnd || gapEnd > c.next || !b.Transactional() {
		return nil
	}
	p, known := c.state.Producer(b.ProducerID())
	if !known || p.TxnFirst < 0 || p.TxnFirst >= gapEnd {
		return nil
	}
	if !b.Control() {
		refusal := ErrOutOfOrder
		if o != Client { // a group's offsets have no sequence
			refusal = ErrTxnState
		}
		return fmt.Errorf("%w: offsets were lost since producer %d began its transaction at %d; abort it", refusal, p.ID, p.TxnFirst)
	}
	marker, err := partitionlog.ParseMarker(b)
	if !marker.Commit {
		return err
	}
	previous, err := c.markerAt(p.LastMarker())
	if err != nil {
		return err
	}
	unverifiable := previous == nil && p.LastMarker() >= 0 && mayRepeatTrimmed(b, c.index.Load().StoredAt(p.LastMarker()))
	abortLost := p.TxnFirst < ownGapEnd && lacksTimedAbort(b, previous)
	if !unverifiable && !abortLost && mayCommit(p, b, previous, o, gapEnd) {
		return nil
	}
	marker.Commit = false
	copy(b, partitionlog.AppendMarker(nil, p.ID, b.ProducerEpoch(), marker, now)) // coordinators' markers have one size
	c.slog.Warn("aborted a transaction whose outcome was lost", "partition", c.id.String(), "producer", p.ID, "offset", p.TxnFirst)
	return nil
}

// mayCommit reports whether a commit marker may end p's open transaction. previous is p's last marker, or nil.
func mayCommit(p partitionlog.Producer, marker, previous record.Batch, o Origin, gapEnd record.Offset) bool {
	if o == Coordinator {
		return marker.ProducerEpoch() == p.Epoch+1
	}
	abort := record.Offset(markerhint.Of(marker).LastAbort)
	abortLost := p.TxnFirst < abort && abort < gapEnd
	// Within an epoch, each transaction's markers have a later timestamp.
	repeated := previous != nil && previous.ProducerEpoch() == p.Epoch && previous.MaxTimestamp() >= marker.MaxTimestamp()
	return marker.ProducerEpoch() == p.Epoch && !abortLost && !repeated
}

// lacksTimedAbort reports whether the log may end, for this producer, before an abort marker of which
// the coordinator knows only the time.
func lacksTimedAbort(marker, previous record.Batch) bool {
	after, byTime := markerhint.Of(marker).LastAbort.After()
	return byTime && (previous == nil || previous.MaxTimestamp() <= after)
}

// mayRepeatTrimmed reports whether a marker may repeat one that the log stored no later than storedBy
// (0: unknown), and has trimmed since. Only a coordinator that has lost state sends one that late.
func mayRepeatTrimmed(marker record.Batch, storedBy int64) bool {
	return markerhint.Of(marker).Stale && (storedBy == 0 || marker.MaxTimestamp() <= storedBy+markerhint.MaxSkewMillis)
}

// markerAt returns nil if the log no longer has that marker.
func (c *core) markerAt(at record.Offset) (record.Batch, error) {
	if at < c.log.Start() {
		return nil, nil
	}
	b, err := c.log.ReadBatches(at, at+1, 1, nil)
	if err != nil || len(b) == 0 || record.Batch(b).BaseOffset() != at {
		return nil, err
	}
	return b, nil
}
