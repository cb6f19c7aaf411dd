package repair

import (
	"bytes"
	"errors"
	"slices"

	"github.com/sluicehq/sluice/persistence/internal/badgerdb"
	"github.com/sluicehq/sluice/persistence/internal/index"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/logindex"
	"github.com/sluicehq/sluice/persistence/internal/packing"
	"github.com/sluicehq/sluice/persistence/internal/writes"
	"github.com/sluicehq/sluice/persistence/segment"
)

// reindexer writes a repair's index values for ascending batches. A run gets a new directory, and
// its payloads stay where they are. The invariants:
//
//   - It holds the rows of one run, and the values of one transaction.
//   - Directories are durable, in sealed segments, before Badger refers to them.
//   - A value goes after its successors have come, so the index is whole after any transaction.
type reindexer struct {
	l       *index.Log
	packed  bool           // the batches come from a packed run
	batches []pendingBatch // of the next run
	bytes   int64          // of those
	writer  logindex.Writer
	written []*segment.Log // since the last transaction
	lastKey []byte

	w             writes.Changes
	size, garbage int
}

type pendingBatch struct {
	layout.Entry
	inline []byte
}

// replace puts the batches that produce adds in the place of old.
func (x *reindexer) replace(old layout.KV, produce func() error) error {
	value, err := layout.DecodeValue(old.Key, old.Value)
	x.packed = err == nil && value.Packed()
	if err := produce(); err != nil {
		return err
	}
	if err := x.endRun(); err != nil {
		return err
	}
	if x.garbage += badgerdb.GarbageOf(old.Key, old.Value); !bytes.Equal(x.lastKey, old.Key) {
		x.w.Deletes = append(x.w.Deletes, bytes.Clone(old.Key))
	}
	return x.commitIfFull()
}

// add takes a batch with its place, or with a payload that stays valid until the run ends.
func (x *reindexer) add(e layout.Entry, inline []byte) error {
	if n := len(x.batches); n > 0 {
		full := logindex.Full(n, x.bytes)
		if x.packed { // it may have been a little more than full, and stays one run
			full = logindex.Full(n/2, 0)
		}
		if last := x.batches[n-1]; full || last.Last+1 != e.Base || x.folderFor(last.Entry) != x.folderFor(e) {
			if err := x.endRun(); err != nil {
				return err
			}
		}
	}
	x.batches, x.bytes = append(x.batches, pendingBatch{Entry: e, inline: inline}), x.bytes+int64(e.Bytes)
	return nil
}

// folderFor is where the row of e belongs; nil if it stays in Badger.
func (x *reindexer) folderFor(e layout.Entry) *segment.Log {
	switch g := x.l.Generation(); {
	case logindex.Shared(e.At.Segment):
		return nil
	case g.Holds(e.Last):
		return g.Segs
	}
	return x.l.Packs
}

func (x *reindexer) endRun() error {
	batches := x.batches
	if x.batches, x.bytes = batches[:0], 0; len(batches) == 0 {
		return nil
	}
	if segs := x.folderFor(batches[0].Entry); segs != nil && (x.packed || packing.Weight(len(batches), 0) >= packing.MinWeight) {
		return x.writeRun(segs, batches)
	}
	index := x.l.AnyWriter()
	for _, b := range batches {
		index.Add(b.Entry, b.inline)
	}
	for _, kv := range index.Take() {
		if err := x.set(kv); err != nil {
			return err
		}
	}
	return nil
}

func (x *reindexer) writeRun(segs *segment.Log, batches []pendingBatch) error {
	if !slices.Contains(x.written, segs) {
		x.written = append(x.written, segs)
	}
	x.writer.Reset(segs)
	for _, b := range batches {
		if b.inline == nil {
			x.writer.Refer(layout.RowOf(b.Entry))
		} else if err := x.writer.Copy(layout.RowOf(b.Entry), b.inline); err != nil {
			return err
		}
	}
	r, err := x.writer.Finish()
	if err != nil {
		return err
	}
	return x.set(layout.KV{Key: x.l.StoredKey(r.Last), Value: r.Encode()})
}

func (x *reindexer) set(kv layout.KV) error {
	if x.size+len(kv.Value) > layout.RewriteBytes { // an inline batch may need a transaction of its own
		if err := x.commit(); err != nil {
			return err
		}
	}
	x.w.Sets, x.size, x.lastKey = append(x.w.Sets, kv), x.size+len(kv.Value), kv.Key
	return x.commitIfFull()
}

func (x *reindexer) commitIfFull() error {
	if x.size < layout.RewriteBytes && len(x.w.Sets)+len(x.w.Deletes) < layout.MaintenanceKeys {
		return nil
	}
	return x.commit()
}

func (x *reindexer) commit() error {
	for _, segs := range x.written {
		if err := errors.Join(segs.Seal(), segs.Sync()); err != nil {
			return err
		}
	}
	w, garbage := x.w, x.garbage
	x.written, x.w, x.size, x.garbage = nil, writes.Changes{}, 0, 0
	if len(w.Sets)+len(w.Deletes) == 0 {
		return nil
	}
	return x.l.Purger.Commit(w, int64(garbage), nil)
}

// finish commits the rest, and with it last.
func (x *reindexer) finish(last ...layout.KV) error {
	if err := x.endRun(); err != nil {
		return err
	}
	x.w.Sets = append(x.w.Sets, last...)
	return x.commit()
}
