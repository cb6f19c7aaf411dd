package persistence

import (
	"slices"
	"sync/atomic"

	"github.com/sluicehq/sluice/persistence/internal/batchio"
	"github.com/sluicehq/sluice/persistence/internal/compaction"
	"github.com/sluicehq/sluice/persistence/internal/index"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/packer"
	"github.com/sluicehq/sluice/persistence/internal/reclaim"
	"github.com/sluicehq/sluice/persistence/internal/space"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// Log is one log of batches: a channel's, a partition's. Reading it may go on
// while others write.
type Log struct {
	// Each part has its own lock and invariants; doc.go lists them.
	appends    appendQueue
	bundles    bundleList
	index      *index.Log
	packing    *packer.Log
	compaction *compaction.Log
	reclaim    *reclaim.Log

	queue *writeQueue
	space *space.Gate

	heldOffline     atomic.Pointer[error] // refuses writes while ReopenLog replays
	endBeforeOutage record.Offset         // under catalogue.openMu
}

// Name of the log.
func (l *Log) Name() string { return l.index.Name }

// Start is the first offset kept.
func (l *Log) Start() record.Offset { return l.index.Start() }

// Next is one past the last acknowledged record.
func (l *Log) Next() record.Offset { return l.index.Next() }

// Lazy says whether batches are acknowledged before they are on disk.
func (l *Log) Lazy() bool { return l.index.Policy().IsInterval() }

// LastEntry is the last acknowledged raft entry; none has an Index of 0. It
// may be asked while no append is on its way.
func (l *Log) LastEntry() EntryID { return l.index.LastEntry() }

// Get returns the value of key, which is one of the log's.
func (l *Log) Get(key []byte) (value []byte, ok bool, err error) { return l.queue.get(key) }

// ReadBatches appends to buf the whole batches from the one that holds from on,
// or the first behind it, all of them below to, checked. It stops before buf
// would grow by more than max bytes; but the first batch is whole however large
// it is. When an error comes with bytes, they are good.
func (l *Log) ReadBatches(from, to record.Offset, max int, buf []byte) ([]byte, error) {
	return batchio.ReadBatches(l.index, from, to, max, buf, nil, nil)
}

// ReadEntries is ReadBatches for who wants to know each batch: data is those of
// entries, one behind the other, Entry.Bytes of each. With an error come
// the intact batches before it.
func (l *Log) ReadEntries(from, to record.Offset, max int) (entries []Entry, data []byte, err error) {
	data, err = batchio.ReadBatches(l.index, from, to, max, nil, &entries, nil)
	read := 0
	for left := len(data); read < len(entries) && entries[read].Bytes <= left; read++ {
		left -= entries[read].Bytes
	}
	return entries[:read], data, err
}

// ReadZeroCopy is ReadBatches, but adds large batches to files instead of copying them
// to buf. They are verified all the same, and count towards limit.
func (l *Log) ReadZeroCopy(from, to record.Offset, limit int, buf []byte, files *FileBatches) ([]byte, error) {
	return batchio.ReadBatches(l.index, from, to, limit, buf, nil, files)
}

// Void says that no records lie in [from, to), and none ever will: they were given
// up in a repair, or skipped after doubt.
func (l *Log) Void(from, to record.Offset) bool {
	v, err := l.index.OffsetGaps()
	return err == nil && v.Past(from) >= to
}

// Voids yields the ranges [first, next) of which Void holds.
func (l *Log) Voids(yield func(first, next record.Offset) bool) {
	v, _ := l.index.OffsetGaps() // reads report the error
	for _, s := range v {
		if !yield(s.First, s.Next) {
			return
		}
	}
}

// Repaired yields those of Voids that repairs have left.
func (l *Log) Repaired(yield func(first, next record.Offset) bool) {
	voids, _ := l.index.OffsetGaps() // reads report the error
	for _, v := range voids {
		if (v.Lost() || v.Why == layout.SkippedByRepair) && !yield(v.First, v.Next) {
			return
		}
	}
}

// LostBelow returns the offset after the last record below to that a repair has dropped; 0 if there is none.
func (l *Log) LostBelow(to record.Offset) (next record.Offset, err error) {
	voids, err := l.index.OffsetGaps()
	for _, v := range voids {
		if v.Lost() && v.First < to {
			next = min(v.Next, to)
		}
	}
	return next, err
}

// VoidBefore is where the void begins that ends at to; to if there is none.
func (l *Log) VoidBefore(to record.Offset) (from record.Offset) {
	v, err := l.index.OffsetGaps()
	if err != nil {
		return to
	}
	for _, s := range slices.Backward(v) {
		if s.First < to && to <= s.Next {
			to = s.First
		}
	}
	return to
}

// SetSegmentLimits sets when the log's active segment is rolled. The limits are not
// stored, and Options.SegmentBytes remains the upper bound.
func (l *Log) SetSegmentLimits(limits segment.Limits) { l.index.Segs.SetLimits(limits) }

// Scratch returns an empty claim on the volumes that the log can use.
func (l *Log) Scratch() *Scratch {
	if l.index.Placement == nil {
		return l.space.Scratch()
	}
	return l.space.ScratchBeside(l.index.Dir.Disks.DataRoom)
}

// Rewrite begins to write the batches below to anew. Every entry below to is
// given to Keep or Drop, in order, and then Finish or Cancel is called. To is
// the end of a batch; there is at least one acknowledged batch behind it.
func (l *Log) Rewrite(to record.Offset) (*Rewrite, error) { return l.RewriteIn(l.Scratch(), 0, to) }

// Entries calls fn for every batch from the one that holds offset from, in
// order, until it answers false. No payload is read. An offset that should be
// there and is not is damage.
func (l *Log) Entries(from record.Offset, fn func(Entry) bool) error {
	return l.index.Entries(from, fn)
}

// Find returns the first batch that ends at from or behind it; ok is false when
// there is none below the end.
func (l *Log) Find(from record.Offset) (e Entry, ok bool, err error) { return l.index.Find(from) }

// Before returns the last batch that ends before to; ok is false when none is
// kept.
func (l *Log) Before(to record.Offset) (e Entry, ok bool, err error) { return l.index.Before(to) }

// Recordless calls fn for every entry without records, in order.
func (l *Log) Recordless(fn func(Entry) error) error { return l.index.Recordless(fn) }

// Read appends the batch of e to buf, checked. Where a rewriting has dropped it
// meanwhile, that is the one behind it. A batch that was acknowledged and cannot
// be read is an *ErrDamaged that names it.
func (l *Log) Read(e Entry, buf []byte) ([]byte, error) { return batchio.Read(l.index, e, buf) }

// Scrub verifies the stored batches from the one that holds from on and below to: about
// limit bytes of them, and at least one. Segments are read from the disk, past the page
// cache. It returns where to go on, which is to at the end, and the bytes that were intact.
// It stops after damage, which it returns as a read would; next is then behind it.
func (l *Log) Scrub(from, to record.Offset, limit int) (next record.Offset, bytes int, err error) {
	return batchio.Scrub(l.index, from, to, limit)
}

// OnDamage has fn told of each damage that any reader of the log meets. fn must not block.
func (l *Log) OnDamage(fn func(*ErrDamaged)) { l.index.OnDamage(fn) }

// Patch replaces the damaged batch of e with another replica's copy of the same Raft entry,
// and returns when that is on disk. partial says that the batch can be read again, but its
// segment is beyond repair: the log should be copied again when that is safe.
func (l *Log) Patch(e Entry, batch []byte) (partial bool, err error) {
	return batchio.Patch(l.index, e, batch)
}

// Corrupt flips one stored bit of the batch that holds offset, for fault injection. It tells
// nobody: the next read of the batch fails its checksum. A damaged batch is an error.
func (l *Log) Corrupt(offset record.Offset) error { return batchio.Corrupt(l.index, offset) }

// DiskBytes is what the log takes on disk, given the size of its live batches: its
// segment files, dead records in them included, and the live batches in Badger.
func (l *Log) DiskBytes(live int64) int64 { return l.reclaim.DiskBytes(live) }

// Rewritten is where the last rewriting of the log ended; 0 if there was none.
func (l *Log) Rewritten() record.Offset { return l.index.Rewritten() }

// RewriteIn is Rewrite for a copy of about so many bytes, which it reserves in an empty scratch.
// The store releases that.
func (l *Log) RewriteIn(scratch *Scratch, bytes int64, to record.Offset) (*Rewrite, error) {
	return l.compaction.RewriteIn(scratch, bytes, to)
}
