package partitionlog

import (
	"context"
	"errors"
	"fmt"

	"github.com/sluicehq/sluice/internal/topic/logcleaner"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// readBytesNormal is how much a pass without a slot reads at a time.
const readBytesNormal = 512 << 10

// passRun is what a pass needs only while it is prepared.
type passRun struct {
	Compaction
	log     *persistence.Log
	cleaner *Cleaner
	spill   *spillFile // nil: the keys are in memory
	written int64      // bytes that are not charged yet

	superseded []*spillStream // offsets, in spill
	copy       *persistence.Scratch
	copyBytes  int64 // expected
}

func (c Compaction) mapBytes() int {
	switch {
	case c.MapBytes > 0:
		return c.MapBytes
	case c.Slot != nil:
		return c.Slot.MemoryBytes / 2 // the rest is for growing it, and for buffers
	}
	return mapBytesNormal
}

// learn finds out which records of p are superseded, and returns the offset below which all keys
// are known. If they fit neither in memory nor on disk, it shortens the range.
func (r *passRun) learn(ctx context.Context, p *Pass) (learned record.Offset, err error) {
	to := max(p.To, p.LearnTo)
	if r.Store != nil {
		if learned, err = r.learnInMemory(ctx, p.Dirty, to, false); err != nil || learned == to {
			return learned, err
		}
		if err = r.learnOnDisk(ctx, p.From, to); !errors.Is(err, errSpill) {
			return to, err
		}
		p.SpillErr = err
		r.closeSpill()
	}
	learned, err = r.learnInMemory(ctx, p.Dirty, to, true)
	p.To = min(p.To, learned)
	return learned, err
}

// learnInMemory fills the map, and returns where it was full. With overflow it takes the first
// batch however many keys that has.
func (r *passRun) learnInMemory(ctx context.Context, from, to record.Offset, overflow bool) (record.Offset, error) {
	c, learned := r.cleaner, to
	c.newest.reset()
	c.Begin(from)
	err := r.eachBatch(ctx, from, to, func(e persistence.Entry, b record.Batch) (taken bool, err error) {
		if overflow || c.newest.takes(b.Count()) {
			taken, err = c.Learn(b)
		}
		if !taken {
			learned = e.Base
		}
		return taken, err
	})
	return learned, err
}

// learnOnDisk lists the superseded records of [from, to) in a spill file.
func (r *passRun) learnOnDisk(ctx context.Context, from, to record.Offset) (err error) {
	r.spill, err = openSpill(r.Store, r.mapBytes(), func(io logcleaner.IO) error { return r.charge(ctx, io) })
	if err != nil {
		return err
	}
	c := r.cleaner
	c.newest = newOffsetMap(r.mapBytes()) // a bucket seldom needs all of the full one
	keys := newBuckets(r.spill, fanOut, 0)
	c.Begin(from)
	err = r.eachBatch(ctx, from, to, func(_ persistence.Entry, b record.Batch) (bool, error) {
		if c.txns.skips(b) {
			return true, nil
		}
		return true, c.hashKeys(b, keys.add)
	})
	if err != nil {
		return err
	}
	r.superseded = keys.supersededStreams(c.newest)
	return r.spill.err
}

func (r *passRun) closeSpill() {
	if r.spill != nil {
		r.spill.close()
		r.spill, r.cleaner.spilled = nil, nil
	}
}

// charge reports progress, and waits for the throttle.
func (r *passRun) charge(ctx context.Context, io logcleaner.IO) error {
	if r.Slot == nil {
		progressOf(ctx)()
		return ctx.Err()
	}
	return r.Slot.Charge(ctx, io, progressOf(ctx))
}

// eachCleaned gives visit what c leaves of each batch: nil, or a batch that is valid until it returns.
func (r *passRun) eachCleaned(ctx context.Context, c *Cleaner, of Range, visit func(persistence.Entry, record.Batch) error) error {
	var buf []byte
	c.Begin(of.From)
	if r.spill != nil {
		c.spilled = mergeOffsets(r.superseded)
	}
	return r.eachBatch(ctx, of.From, of.To, func(e persistence.Entry, b record.Batch) (bool, error) {
		// A tombstone may have expired on the replica that it came from. It outlasts what it
		// deletes by one pass all the same: a copy of this log may span the switch to this pass.
		c.Expired, c.KeepExpired = 0, e.Last >= of.Dirty || r.keepsDeletes(e)
		// The last one stays, if empty: it carries the offsets of those that go.
		out, err := c.Clean(b, e.Last+1 == of.To, buf[:0])
		if err != nil {
			return false, err
		}
		if len(out) > 0 && &out[0] != &b[0] {
			buf = out
		}
		return true, visit(e, out)
	})
}

// visitBatch is given a batch that is valid until it returns.
type visitBatch func(persistence.Entry, record.Batch) (more bool, err error)

// eachBatch reads the batches of [from, to) that are not trimmed. It fails if the spill file has.
func (r *passRun) eachBatch(ctx context.Context, from, to record.Offset, visit visitBatch) error {
	readBytes := readBytesNormal
	if r.Slot != nil {
		readBytes = r.Slot.ReadBytes
	}
	for more := true; more && from < to; {
		entries, data, err := r.log.ReadEntries(from, to, readBytes)
		if errors.Is(err, persistence.ErrTrimmed) && from < r.log.Start() {
			from = r.log.Start()
			continue
		}
		if err != nil || len(entries) == 0 {
			return err
		}
		more, err = visitAll(entries, data, visit)
		record.PutBuffer(data)
		if err == nil && r.spill != nil {
			err = r.spill.err
		}
		if err == nil {
			err = r.charge(ctx, logcleaner.IO{Read: int64(len(data)), Written: r.written})
		}
		if err != nil {
			return err
		}
		r.written = 0
		from = entries[len(entries)-1].Last + 1
	}
	return nil
}

func visitAll(entries []persistence.Entry, data []byte, visit visitBatch) (more bool, err error) {
	for _, e := range entries {
		b := record.Batch(data[:e.Bytes:e.Bytes])
		data = data[e.Bytes:]
		if err := b.Check(); err != nil {
			return false, fmt.Errorf("compact the batch at %d: %w", e.Base, err)
		}
		if more, err := visit(e, b); err != nil || !more {
			return false, err
		}
	}
	return true, nil
}

// SpaceError is the error of a pass whose copy does not fit on the disk. It wraps persistence.ErrNoSpace.
type SpaceError struct {
	CopyBytes int64 // an estimate
	Err       error
}

func (e *SpaceError) Error() string { return e.Err.Error() }
func (e *SpaceError) Unwrap() error { return e.Err }

// beginRewrite reserves the space for the copy. If the whole range would not fit, it first measures
// what stays, so that a pass that cannot fit copies nothing.
func (r *passRun) beginRewrite(ctx context.Context, p *Pass) (err error) {
	err = r.log.Entries(max(p.From, r.log.Start()), func(e persistence.Entry) bool {
		if e.Last < p.To {
			r.copyBytes += int64(e.Bytes) + persistence.RewriteOverhead
		}
		return e.Last < p.To
	})
	if err != nil {
		return err
	}
	if p.rewrite, err = r.log.RewriteIn(r.copy, r.copyBytes, p.To); !errors.Is(err, persistence.ErrNoSpace) {
		return err
	}
	if r.copyBytes, err = r.measure(ctx, p.Range); err == nil {
		p.rewrite, err = r.log.RewriteIn(r.copy, r.copyBytes, p.To)
	}
	return err
}

// measure returns the disk space that the cleaned batches would take.
func (r *passRun) measure(ctx context.Context, of Range) (bytes int64, err error) {
	trial := *r.cleaner
	err = r.eachCleaned(ctx, &trial, of, func(_ persistence.Entry, out record.Batch) error {
		if out != nil {
			bytes += int64(len(out)) + persistence.RewriteOverhead
		}
		return nil
	})
	return bytes, err
}

// checkSpace fails once records need the space that the pass has borrowed.
func (r *passRun) checkSpace() error {
	if err := r.copy.Take(0); err != nil || r.spill == nil {
		return err
	}
	return r.spill.space.Take(0)
}

type progressKey struct{}

// WithProgress returns a context with which a compaction pass calls step whenever it makes progress.
func WithProgress(ctx context.Context, step func()) context.Context {
	return context.WithValue(ctx, progressKey{}, step)
}

func progressOf(ctx context.Context) func() {
	if step, ok := ctx.Value(progressKey{}).(func()); ok {
		return step
	}
	return func() {}
}

// Unreadable counts the batches whose records could not be read. They were
// stored without validation, and are broken or decompress past the limit.
type Unreadable struct {
	Batches int
	First   error // names the offset
}

func (u *Unreadable) note(b record.Batch, err error) {
	if u.Batches++; u.First == nil {
		u.First = fmt.Errorf("batch at offset %d: %w", b.BaseOffset(), err)
	}
}

// isUnreadable reports whether err is about the records inside a batch.
func isUnreadable(err error) bool {
	return errors.Is(err, record.ErrCorrupt) || errors.Is(err, record.ErrTooLarge)
}

// withRecords calls use with the decompressed records of b if all of them are
// sound: half a broken batch must not supersede good records.
func withRecords(b record.Batch, use func(records []byte) error) error {
	return b.Expand(func(records []byte) error {
		if err := b.CheckRecords(records); err != nil {
			return err
		}
		return use(records)
	})
}
