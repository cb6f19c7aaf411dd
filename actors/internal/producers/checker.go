package producers

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// NoRepeat says that a batch is no repeat.
const NoRepeat = record.Offset(-2)

// Log is what a Checker reads of the replica's log.
type Log interface {
	Start() record.Offset
	Next() record.Offset
	Rewritten() record.Offset
	Find(from record.Offset) (persistence.Entry, bool, error)
	ReadBatches(from, to record.Offset, max int, buf []byte) ([]byte, error)
}

// Checker decides whether a leader appends a batch. It lasts for one incarnation of the actor.
//
//   - A batch that it admits is in the Table when Check returns, so the next is checked against it.
//   - No transaction that began before an offset gap gets more records.
type Checker struct {
	Table     *Table
	Log       Log
	Compacted func() bool               // the topic is
	StoredAt  func(record.Offset) int64 // see partitionlog.Index
	Expiry    func() time.Duration      // producer.id.expiration.ms; nil: unlimited

	// LastGapEnd is 0 without a gap. It counts every gap of the log, also the holes of a repair.
	LastGapEnd func() record.Offset
	// GapKnownAt is a time, in ms since the epoch, at which the log had all its gaps.
	GapKnownAt int64

	// SkippedTo ends the gap of this leader, which takes appends before it has applied that.
	SkippedTo record.Offset
	blanksTo  record.Offset // the end of the last blank batch that this replica has applied
}

// Check checks b, and takes note of it at base when it is new. dup is
// where its repeat lies, -1 where that is not known any more. stable is the last stable offset.
func (c *Checker) Check(b record.Batch, o partitionlog.Origin, g partitionlog.Guard, base, stable record.Offset, now int64) (dup record.Offset, err error) {
	c.Table.Mu.Lock()
	defer c.Table.Mu.Unlock()
	if o == Inquiry {
		return c.answer(b, now)
	}
	found, err := c.Table.State.Check(b, o, g)
	if errors.Is(err, partitionlog.ErrOutOfOrder) && o == partitionlog.Client && c.compactedTo() > 0 {
		err = c.Table.State.CheckRelearned(b, err, func(last record.Offset) bool { return c.expiredAt(last, now) })
	}
	switch {
	case err != nil:
		return NoRepeat, err
	case found != nil:
		return found.Base, nil
	}
	if err := c.guardAcrossGap(b, o, base, stable, now); err != nil {
		return NoRepeat, err
	}
	if o == partitionlog.Client {
		if err := c.Table.admitProducer(b, now); err != nil {
			return NoRepeat, err
		}
		if err := c.Table.checkOvertaking(b); err != nil {
			return NoRepeat, err
		}
	}
	c.Table.State.Propose(base, b, now)
	return NoRepeat, nil
}

// NoteBlank takes note of a committed blank batch.
func (c *Checker) NoteBlank(b record.Batch) { c.blanksTo = max(c.blanksTo, b.LastOffset()+1) }

// EncodeBlanks is needed because a start does not apply the batches below the state snapshot again.
func (c *Checker) EncodeBlanks() []byte {
	if c.blanksTo == 0 {
		return nil
	}
	return binary.BigEndian.AppendUint64(nil, uint64(c.blanksTo))
}

// RestoreBlanks takes a stored value of EncodeBlanks.
func (c *Checker) RestoreBlanks(value []byte) {
	if len(value) == 8 {
		stored := min(record.Offset(binary.BigEndian.Uint64(value)), c.Log.Next())
		c.blanksTo = max(c.blanksTo, stored) // the replay may have found later ones
	}
}

// compactedTo is the offset below which batches may have been dropped, by the compaction of this
// log or of the one that it was copied from.
func (c *Checker) compactedTo() record.Offset {
	if !c.Compacted() {
		return c.Log.Rewritten() // its blanks are those of a restore or a repair
	}
	return max(c.Log.Rewritten(), c.blanksTo)
}

// expiredAt says whether a producer whose last known batch is at last may have expired on another
// replica, and lost later batches there. Only the timestamp tells how old a copied batch is.
func (c *Checker) expiredAt(last record.Offset, now int64) bool {
	if c.Expiry == nil || last >= c.compactedTo() {
		return false
	}
	e, ok, err := c.Log.Find(max(last, c.Log.Start()))
	return err == nil && ok && now-e.MaxTime > c.Expiry().Milliseconds()
}

// A log that has lost its tail on all replicas goes on after an offset gap. A transaction that is
// open there may have lost its abort marker, and must not be committed with another of its producer.

// guardAcrossGap refuses more records for a transaction that began before a gap, so that its
// producer aborts. It turns a commit marker that may be of another transaction into an abort marker.
func (c *Checker) guardAcrossGap(b record.Batch, o partitionlog.Origin, base, stable record.Offset, now int64) error {
	ownGapEnd := max(c.blanksTo, c.SkippedTo)
	gapEnd := ownGapEnd
	if b.Control() && hintOf(b).Stale { // the gap is in the coordinator's log
		gapEnd = base
	}
	if stable >= gapEnd || gapEnd > base || !b.Transactional() {
		return nil
	}
	p, known := c.Table.State.Producer(b.ProducerID())
	if !known || p.TxnFirst < 0 || p.TxnFirst >= gapEnd {
		return nil
	}
	if !b.Control() {
		refusal := partitionlog.ErrOutOfOrder
		if o != partitionlog.Client { // a group's offsets have no sequence
			refusal = partitionlog.ErrTxnState
		}
		return fmt.Errorf("%w: offsets were lost since producer %d began its transaction at %d; abort it", refusal, p.ID, p.TxnFirst)
	}
	marker, err := partitionlog.ParseMarker(b)
	if !marker.Commit || hintOf(b).First == Fingerprint(p.TxnFirst) {
		return err
	}
	previous, err := c.markerAt(p.LastMarker())
	if err != nil {
		return err
	}
	unverifiable := previous == nil && p.LastMarker() >= 0 && mayRepeatTrimmed(b, c.StoredAt(p.LastMarker()))
	abortLost := p.TxnFirst < ownGapEnd && lacksTimedAbort(b, previous)
	if !unverifiable && !abortLost && mayCommit(p, b, previous, o, gapEnd) {
		return nil
	}
	marker.Commit = false
	copy(b, partitionlog.AppendMarker(nil, p.ID, b.ProducerEpoch(), marker, now)) // coordinators' markers have one size
	c.Table.Logger.Warn("aborted a transaction whose outcome was lost", "partition", c.Table.ID.String(), "producer", p.ID, "offset", p.TxnFirst)
	return nil
}

// mayCommit reports whether a commit marker may end p's open transaction. previous is p's last marker, or nil.
func mayCommit(p partitionlog.Producer, marker, previous record.Batch, o partitionlog.Origin, gapEnd record.Offset) bool {
	if o == partitionlog.Coordinator {
		return marker.ProducerEpoch() == p.Epoch+1
	}
	abort := record.Offset(hintOf(marker).LastAbort)
	abortLost := p.TxnFirst < abort && abort < gapEnd
	// Within an epoch, each transaction's markers have a later timestamp.
	repeated := previous != nil && previous.ProducerEpoch() == p.Epoch && previous.MaxTimestamp() >= marker.MaxTimestamp()
	return marker.ProducerEpoch() == p.Epoch && !abortLost && !repeated
}

// lacksTimedAbort reports whether the log may end, for this producer, before an abort marker of which
// the coordinator knows only the time.
func lacksTimedAbort(marker, previous record.Batch) bool {
	after, byTime := hintOf(marker).LastAbort.After()
	return byTime && (previous == nil || previous.MaxTimestamp() <= after)
}

// mayRepeatTrimmed reports whether a marker may repeat one that the log stored no later than storedBy
// (0: unknown), and has trimmed since. Only a coordinator that has lost state sends one that late.
func mayRepeatTrimmed(marker record.Batch, storedBy int64) bool {
	return hintOf(marker).Stale && (storedBy == 0 || marker.MaxTimestamp() <= storedBy+MaxSkewMillis)
}

// markerAt returns nil if the log no longer has that marker.
func (c *Checker) markerAt(at record.Offset) (record.Batch, error) {
	if at < c.Log.Start() {
		return nil, nil
	}
	b, err := c.Log.ReadBatches(at, at+1, 1, nil)
	if err != nil || len(b) == 0 || record.Batch(b).BaseOffset() != at {
		return nil, err
	}
	return b, nil
}

// Inquiry is the origin of a coordinator's question whether a partition has all records of a
// transaction. The question is a marker that is never written. It is answered like a duplicate, with
// the transaction's first offset or -1, or refused with ErrTxnState if records may be lost.
const Inquiry partitionlog.Origin = 64

// NewInquiry asks about a transaction that began ageMillis ago. An age needs no common clock.
func NewInquiry(producer int64, epoch int16, ageMillis int64) []byte {
	return partitionlog.AppendMarker(nil, producer, epoch, partitionlog.Marker{}, ageMillis)
}

func (c *Checker) answer(inquiry record.Batch, now int64) (first record.Offset, err error) {
	p, known := c.Table.State.Producer(inquiry.ProducerID())
	if !known {
		p.TxnFirst = -1
	}
	gapEnd := max(c.blanksTo, c.SkippedTo, c.LastGapEnd())
	acrossGap := gapEnd > 0 && now-c.GapKnownAt <= inquiry.MaxTimestamp()
	var lost bool
	switch {
	case p.TxnFirst < 0: // it may also have written nothing here
		lost = acrossGap
	case p.TxnFirst < gapEnd || p.Epoch != inquiry.ProducerEpoch():
		lost = true
	case acrossGap: // sequences show that no batch is missing, but a group's offsets have none
		previous, err := c.markerAt(p.LastMarker())
		if err != nil {
			return NoRepeat, err
		}
		lost = p.LastSeq() < 0 || isRecoverysAbort(previous, p.Epoch)
	}
	if lost {
		return NoRepeat, fmt.Errorf("%w: the transaction of producer %d may have lost records below offset %d", partitionlog.ErrTxnState, inquiry.ProducerID(), gapEnd)
	}
	return p.TxnFirst, nil
}

// isRecoverysAbort reports whether a repair or a restore may have written marker, which may be nil.
// They abort what is open without telling its producer, and know no coordinator epoch.
func isRecoverysAbort(marker record.Batch, epoch int16) bool {
	if marker == nil || marker.ProducerEpoch() != epoch {
		return false
	}
	m, err := partitionlog.ParseMarker(marker)
	return err == nil && !m.Commit && m.CoordinatorEpoch == 0
}
