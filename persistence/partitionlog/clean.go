package partitionlog

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/persistence/record"
)

// Cleaner decides batch by batch what compaction leaves of a log. It is a step
// function: Begin and Learn for the batches of the dirty range, in order, then
// Begin and Clean for all batches from the start of the log to the end of the
// dirty range.
//
// What it keeps is what Kafka keeps: of each key the newest value; a tombstone
// (a key without value) until its batch was seen so for the retention of
// deletes; nothing of aborted transactions; a marker until a pass has found
// nothing of its transaction any more, and then as long as a tombstone; an
// empty batch where it carries the last sequence of a producer. Offsets, times
// and sequences of what stays do not change. Records without a key go.
type Cleaner struct {
	newest  *offsetMap
	spilled *offsetMerge // if set, the superseded offsets, in place of newest
	retain  time.Duration
	now     int64
	last    func(id int64) (Producer, bool)
	aborted []Aborted // by their first offsets
	cuts    HiddenRanges
	txns    txnWalk
	keep    []bool
	// unreadable are the batches that Clean has kept because it cannot read them.
	unreadable Unreadable
	// Gone are the offsets of the markers of aborted transactions that were
	// removed: the State has to forget them (DropAborted).
	Gone []record.Offset
	// Expired counts the tombstones and markers whose time had come. Clean has
	// removed them, unless KeepExpired was set.
	Expired     int
	KeepExpired bool
}

// NewCleaner begins a pass. The map of keys takes at most mapBytes; aborted are
// the aborted transactions that overlap the range, and producer is State.Producer;
// tombstones are kept for deleteRetention, or Unlimited. now is in ms since the epoch.
func NewCleaner(mapBytes int, producer func(id int64) (Producer, bool), aborted []Aborted, deleteRetention time.Duration, now int64) *Cleaner {
	c := &Cleaner{newest: newOffsetMap(mapBytes), retain: deleteRetention, now: now, last: producer, aborted: slices.Clone(aborted)}
	slices.SortFunc(c.aborted, func(a, b Aborted) int { return cmp.Compare(a.First, b.First) })
	return c
}

// Begin begins a walk over the batches from from on.
func (c *Cleaner) Begin(from record.Offset) {
	c.txns = txnWalk{cuts: c.cuts, aborted: map[int64]bool{}, committed: map[int64]bool{}, ends: map[int64]record.Offset{}}
	for _, a := range c.aborted {
		if a.Last >= from {
			c.txns.rest = append(c.txns.rest, a)
		}
	}
}

// Learn takes the keys of b up. It answers false when they find no room: then
// the range ends before b, and what follows is for the next pass.
func (c *Cleaner) Learn(b record.Batch) (bool, error) {
	if c.txns.skips(b) {
		return true, nil
	}
	if c.newest.used > 0 && !c.newest.takes(b.Count()) {
		return false, nil
	}
	err := c.hashKeys(b, c.newest.put)
	return err == nil, err
}

// hashKeys calls add for each record of b that has a key.
func (c *Cleaner) hashKeys(b record.Batch, add func(keyHash, record.Offset)) error {
	err := withRecords(b, func(records []byte) error {
		for it := record.Iterate(records, b.Count()); it.Next(); {
			if key := it.Key(); key != nil {
				add(c.newest.hash(key), b.BaseOffset()+record.Offset(it.OffsetDelta()))
			}
		}
		return nil
	})
	if err != nil && !isUnreadable(err) { // else it stays whole, and supersedes nothing
		return fmt.Errorf("compact the batch at %d: %w", b.BaseOffset(), err)
	}
	return nil
}

// superseded reports whether key has a record after offset. Offsets ascend from call to call.
func (c *Cleaner) superseded(key []byte, offset record.Offset) bool {
	if c.spilled != nil {
		return c.spilled.takeUpTo(offset)
	}
	return c.newest.supersedes(c.newest.hash(key), offset)
}

// Clean answers what is left of b, appended to buf: b itself when all of it
// stays, nil when nothing does. With hold something does: an empty batch.
func (c *Cleaner) Clean(b record.Batch, hold bool, buf []byte) ([]byte, error) {
	hold = hold || c.lastOfProducer(b)
	var removable bool // as a whole, once its time has come
	if b.Control() {
		removable = c.txns.endedEmpty(b)
		if horizon, ok := c.horizonOf(b); removable && (!ok || horizon > c.now) && b.Count() > 0 {
			if ok {
				return b, nil
			}
			return c.dated(b, buf), nil
		}
		if removable && (b.Count() == 0 || c.expire()) {
			if m, err := ParseMarker(b); err == nil && !m.Commit {
				c.Gone = append(c.Gone, b.BaseOffset())
			}
		} else {
			return b, nil
		}
	} else {
		removable = c.txns.skips(b)
	}
	if removable {
		switch {
		case !hold:
			return nil, nil
		case b.Count() == 0:
			return b, nil
		}
		return emptied(b, buf)
	}
	return c.filter(b, hold, buf)
}

// expire counts an expired tombstone or marker, and says whether it goes.
func (c *Cleaner) expire() bool {
	c.Expired++
	return period.Tombstones.FiredIf(!c.KeepExpired)
}

// horizon is from when on what was seen now may go.
func (c *Cleaner) horizon() int64 {
	if c.retain < 0 {
		return 1 << 60
	}
	return c.now + c.retain.Milliseconds()
}

// horizonOf is from when on the tombstones or the marker of b may go. An earlier pass has stored
// that in b, perhaps by a lower retention than today's, which then counts from b's timestamp.
func (c *Cleaner) horizonOf(b record.Batch) (horizon int64, ok bool) {
	if horizon, ok = b.DeleteHorizon(); !ok || b.MaxTimestamp() > horizon {
		return horizon, ok
	}
	return max(horizon, b.MaxTimestamp()+c.horizon()-c.now), true
}

// lastOfProducer says whether b carries the last sequence of its producer, or
// where that has sent no batch with this epoch, its last marker.
func (c *Cleaner) lastOfProducer(b record.Batch) bool {
	if b.ProducerID() < 0 {
		return false
	}
	p, ok := c.last(b.ProducerID())
	if !ok {
		return false
	}
	if n := len(p.Batches); n > 0 {
		return p.Batches[n-1].Base == b.BaseOffset()
	}
	return b.Control() && b.ProducerEpoch() == p.Epoch && b.BaseOffset() >= p.lastMarker
}

// emptied is b without its records, which need not be readable.
func emptied(b record.Batch, buf []byte) ([]byte, error) {
	return b.Retain(buf, nil, nil, record.NoHorizon)
}

// dated is the marker b with a horizon. What is no marker, though it says so,
// stays what it is.
func (c *Cleaner) dated(b record.Batch, buf []byte) []byte {
	if b.Count() != 1 {
		return b
	}
	records, pooled, err := b.Payload(record.TopicLimits)
	if err != nil {
		return b
	}
	if pooled {
		defer record.PutBuffer(records)
	}
	out, err := b.Retain(buf, records, []bool{true}, c.horizon())
	if err != nil {
		return b
	}
	return out
}

// filter keeps of b the records that nothing has superseded.
func (c *Cleaner) filter(b record.Batch, hold bool, buf []byte) (out []byte, err error) {
	err = withRecords(b, func(records []byte) (err error) {
		out, err = c.filterRecords(b, records, hold, buf)
		return err
	})
	if isUnreadable(err) {
		c.unreadable.note(b, err)
		return b, nil
	}
	return out, err
}

func (c *Cleaner) filterRecords(b record.Batch, records []byte, hold bool, buf []byte) ([]byte, error) {
	horizon, hasHorizon := c.horizonOf(b)
	kept, tombstones := 0, false
	c.keep = c.keep[:0]
	it := record.Iterate(records, b.Count())
	for it.Next() {
		key, tombstone := it.Key(), it.Value() == nil
		keep := key != nil && !c.superseded(key, b.BaseOffset()+record.Offset(it.OffsetDelta()))
		if keep && tombstone && hasHorizon && horizon <= c.now {
			keep = !c.expire()
		}
		c.keep = append(c.keep, keep)
		if keep {
			kept++
			tombstones = tombstones || tombstone
		}
	}
	if err := it.Err(); err != nil {
		return nil, fmt.Errorf("compact the batch at %d: %w", b.BaseOffset(), err)
	}
	set := int64(record.NoHorizon)
	if tombstones && !hasHorizon {
		set = c.horizon()
	}
	switch {
	case kept == b.Count() && set == record.NoHorizon && (kept > 0 || hold):
		return b, nil
	case kept == 0 && !hold:
		return nil, nil
	}
	return b.Retain(buf, records, c.keep, set)
}

// txnWalk follows the transactions of a log from batch to batch.
type txnWalk struct {
	cuts      HiddenRanges
	rest      []Aborted      // not yet begun
	aborted   map[int64]bool // begun and aborted: whether a batch was seen
	committed map[int64]bool // begun and committed, as far as batches were seen
	// ends has the offset of the marker for each of aborted. A repair may have dropped the marker itself.
	ends map[int64]record.Offset
}

// skips takes the data batch b into account, and says whether compaction learns
// nothing from it: a marker, or part of a cut or of an aborted transaction.
func (w *txnWalk) skips(b record.Batch) bool {
	if b.Control() {
		w.endedEmpty(b)
		return true
	}
	w.begin(b.LastOffset())
	if w.cuts.Hide(b.BaseOffset()) {
		return true
	}
	if !b.Transactional() {
		return false
	}
	id := b.ProducerID()
	if _, aborted := w.aborted[id]; aborted && b.BaseOffset() < w.ends[id] {
		w.aborted[id] = true
		return true
	}
	w.committed[id] = true
	return false
}

func (w *txnWalk) begin(last record.Offset) {
	for len(w.rest) > 0 && w.rest[0].First <= last {
		w.aborted[w.rest[0].Producer] = false
		w.ends[w.rest[0].Producer] = w.rest[0].Last
		w.rest = w.rest[1:]
	}
}

// endedEmpty takes the control batch b into account, and says whether nothing
// of its transaction was seen.
func (w *txnWalk) endedEmpty(b record.Batch) bool {
	w.begin(b.LastOffset())
	m, err := ParseMarker(b)
	if err != nil {
		return b.Count() == 0 // what the marker said is gone already
	}
	id := b.ProducerID()
	if m.Commit {
		seen := w.committed[id]
		delete(w.committed, id)
		return !seen
	}
	seen := w.aborted[id]
	delete(w.aborted, id)
	delete(w.ends, id)
	return !seen
}
