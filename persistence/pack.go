package persistence

import (
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"sync"

	"github.com/sluicehq/sluice/persistence/internal/logindex"
	"github.com/sluicehq/sluice/persistence/internal/packing"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// Packing copies payloads from Badger and from shared segments into the log's pack segments,
// writes a directory of them, fsyncs both, and replaces their index values with one run. Payloads
// in the log's own segments stay there. A stop before that transaction leaves frames that nothing
// refers to; pack segments are never replayed.

// packFolder is where the pack segments of the log in dir lie.
func packFolder(dir string) string { return filepath.Join(dir, "packs") }

// packJob is a pass over one log.
type packJob struct {
	log      *Log
	from, to record.Offset
	// evict says which segments are being emptied.
	evict func(segment uint32) bool
	// everywhere includes what lies before the cursor.
	everywhere bool
	// moved, unless nil, is told the weight that each step has copied.
	moved func(weight int64)

	left   int64 // the weight that stays in the head
	packed int   // batches
	copied int64 // the weight of the current step
}

func newPackJob(l *Log) *packJob {
	return &packJob{log: l, to: math.MaxInt64, evict: func(uint32) bool { return false }}
}

// step handles the next group of index values, and reports whether more follow. It needs
// editor.mu. Without room it only evicts.
func (j *packJob) step(room bool) (more bool, err error) {
	l := j.log
	edit := l.beginEdit()
	j.copied = 0
	live, cursor, err := l.packedTo()
	if err != nil {
		return false, err
	}
	from := max(j.from, cursor)
	if j.everywhere {
		from = max(j.from, live)
	}
	g, err := j.gather(from, live)
	if err != nil {
		return false, err
	}
	plan := g.Plan(room)
	old := g.values[plan.From:plan.To]
	sets, err := j.rewrite(old, live)
	if err != nil {
		return false, err
	}
	if plan.Final {
		g.done = g.next
	}
	if from <= cursor && g.done > cursor {
		sets = append(sets, KV{cursorKey(l.gid), appendOffset(nil, g.done)})
	}
	if len(sets) > 0 {
		if err := edit.commit(old, sets...); err != nil {
			return false, err
		}
	}
	if j.moved != nil {
		j.moved(j.copied)
	}
	j.from, j.left = max(g.next, g.skipTo), j.left+plan.Left
	return g.Closed() || g.skipTo > 0, nil
}

// packedTo returns the offset below which the index outside a generation is dead, and that where
// the head begins.
func (l *Log) packedTo() (live, cursor record.Offset, err error) {
	start, err := l.durableStart()
	cursor, failed := l.kv.offset(cursorKey(l.gid))
	live = max(start, l.Rewritten())
	return live, max(cursor, live), errors.Join(err, failed)
}

// packGroup is a packing.Group with its index values.
type packGroup struct {
	packing.Group
	values []KV
	done   record.Offset // the end of the full runs before them
	next   record.Offset // their own end
	// skipTo is the end of a damaged value that follows them, if there is one.
	skipTo record.Offset
}

func (j *packJob) gather(from, live record.Offset) (*packGroup, error) {
	g := &packGroup{done: from, next: from}
	return g, j.log.scanValues(from, func(x indexValue, _ record.Offset) error {
		e := packing.Entry{Batches: x.Batches, Bytes: x.Bytes, Weight: x.weight(), Evicted: x.Needs(live, j.evict), AfterGap: x.Base > g.next}
		switch {
		case compacted(x.Key):
			return errStaleEdit
		case x.Base >= j.to && !e.Evicted:
			return errStop
		case len(g.values) == 0 && e.Done():
			g.done = x.Last + 1
		case slices.ContainsFunc(j.log.head.damaged, func(s span) bool { return s.first <= x.Last && x.Base < s.next }):
			g.skipTo = x.Last + 1
			return errStop
		case g.Add(e):
			g.values = append(g.values, x.clone())
		default:
			return errStop
		}
		g.next = x.Last + 1
		return nil
	})
}

func (x indexValue) weight() int64 {
	switch {
	case x.Packed():
		return 0
	case len(x.Extents) == 0 || x.Needs(0, logindex.Shared):
		return packing.Weight(x.Batches, x.Bytes)
	}
	return packing.Weight(x.Batches, 0)
}

// packedBatch is a batch on its way into a run.
type packedBatch struct {
	Entry
	inline []byte
	copied bool
}

// packBuffers are reused from step to step.
type packBuffers struct {
	batches []packedBatch
	payload []byte
	writer  logindex.Writer
}

var packPool = sync.Pool{New: func() any { return new(packBuffers) }}

// rewrite returns what takes the place of values: a packed run, or entries with their payloads
// if that is too little for one. Batches below live are left out.
func (j *packJob) rewrite(values []KV, live record.Offset) ([]KV, error) {
	if len(values) == 0 {
		return nil, nil
	}
	l, b := j.log, packPool.Get().(*packBuffers)
	defer func() {
		clear(b.batches)
		b.batches = b.batches[:0]
		packPool.Put(b)
	}()
	copied := int64(0)
	for _, kv := range values {
		err := l.expand(kv, live, func(e Entry, value []byte) error {
			batch := packedBatch{Entry: e, copied: e.at.Segment == 0 || logindex.Shared(e.at.Segment) || j.evict(e.at.Segment)}
			if e.at.Segment == 0 {
				if !whole(value) {
					return l.lacks(e.Base, e.Last+1, "batch checksum mismatch in Badger")
				}
				batch.inline = value[headOf(value[0]):]
			}
			if batch.copied {
				copied += int64(e.Bytes)
				j.copied += packing.Weight(1, int64(e.Bytes))
			}
			b.batches, live = append(b.batches, batch), e.Last+1
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	weight := packing.Weight(len(b.batches), copied)
	priority := PriorityMaintenance
	if weight < packing.MinWeight { // on a full disk, a little must not pin the segments of a deleted topic
		priority = PriorityProgress
	}
	if err := l.space.admitAs(priority, int(weight)); err != nil {
		return nil, err
	}
	if weight < packing.MinWeight {
		w := l.indexWriterAt(values[0].Key)
		err := b.each(l, func(e Entry, payload []byte) error { w.add(e, payload); return nil })
		return w.take(), err
	}
	r, err := b.writeRun(l)
	if err != nil {
		return nil, err
	}
	j.packed += r.Batches
	return []KV{{entryKey(l.gid, r.Last), r.Encode()}}, nil
}

// each calls fn for the batches, with the payload of those that are copied.
func (b *packBuffers) each(l *Log, fn func(e Entry, payload []byte) error) (err error) {
	for _, batch := range b.batches {
		payload := batch.inline
		if batch.copied && payload == nil {
			if b.payload, err = l.segsOf(batch.at.Segment).Read(batch.at, b.payload[:0]); err != nil {
				return l.lacks(batch.Base, batch.Last+1, err.Error())
			}
			payload = b.payload
		}
		if err := fn(batch.Entry, payload); err != nil {
			return err
		}
	}
	return nil
}

// writeRun makes the batches a durable run.
func (b *packBuffers) writeRun(l *Log) (r logindex.Run, err error) {
	if err := l.dir.upgradeFormat(packedFormat); err != nil {
		return r, err
	}
	segs := l.packs.segs
	segs.SetLimits(l.segs.Limits())
	b.writer.Reset(segs)
	err = b.each(l, func(e Entry, payload []byte) error {
		if payload != nil {
			return b.writer.Copy(e.row(), payload)
		}
		b.writer.Refer(e.row())
		return nil
	})
	if err == nil {
		r, err = b.writer.Finish()
	}
	if err != nil && !isDamage(err) {
		segs.Continue(segs.End(), true) // part of a frame may lie there
	}
	if failed := segs.Sync(); failed != nil {
		return r, l.syncFailed(failed)
	}
	return r, err
}

// syncFailed stops the store, unless the file went with its log. A failed fsync is never repeated.
func (l *Log) syncFailed(err error) error {
	if l.removed() {
		return fmt.Errorf("%w: %w", ErrDeleted, err)
	}
	l.health.fail(err)
	return l.health.failure()
}

// openRuns opens a folder of l's packed runs, whose next segment follows the number last.
func (l *Log) openRuns(dir string, last uint32) (*segment.Log, error) {
	segs, err := segment.OpenFolder(l.dir.files, dir, l.gid, segment.Options{
		Cipher: l.dir.cipher, Bytes: l.opt.SegmentBytes, Faults: l.opt.Faults, State: l.stateFrame, Stateless: true,
	})
	if err == nil {
		segs.Continue(segment.Position{Segment: max(last, segs.Last())}, true)
	}
	return segs, err
}
