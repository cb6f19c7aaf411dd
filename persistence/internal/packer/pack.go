package packer

import (
	"math"
	"slices"
	"sync"

	"github.com/sluicehq/sluice/persistence/internal/badgerdb"
	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/logindex"
	"github.com/sluicehq/sluice/persistence/internal/packing"
	"github.com/sluicehq/sluice/persistence/internal/space"
	"github.com/sluicehq/sluice/persistence/internal/writes"
	"github.com/sluicehq/sluice/persistence/record"
)

// Packing copies payloads from Badger and from shared segments into the log's pack segments,
// writes a directory of them, fsyncs both, and replaces their index values with one run. Payloads
// in the log's own segments stay there. A stop before that transaction leaves frames that nothing
// refers to; pack segments are never replayed.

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
// the editor's lock. Without room it only evicts.
func (j *packJob) step(room bool) (more bool, err error) {
	l := j.log
	edit := l.index.BeginEdit()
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
		sets = append(sets, layout.KV{Key: keys.Cursor(l.index.GID), Value: keys.AppendOffset(nil, g.done)})
	}
	if len(sets) > 0 {
		if err := edit.Commit(old, sets...); err != nil {
			return false, err
		}
	}
	if j.moved != nil {
		j.moved(j.copied)
	}
	j.from, j.left = max(g.next, g.skipTo), j.left+plan.Left
	return g.Closed() || g.skipTo > 0, nil
}

// packGroup is a packing.Group with its index values.
type packGroup struct {
	packing.Group
	values []layout.KV
	done   record.Offset // the end of the full runs before them
	next   record.Offset // their own end
	// skipTo is the end of a damaged value that follows them, if there is one.
	skipTo record.Offset
}

func (j *packJob) gather(from, live record.Offset) (*packGroup, error) {
	g := &packGroup{done: from, next: from}
	return g, j.log.index.ScanValues(from, func(x layout.IndexValue, _ record.Offset) error {
		e := packing.Entry{Batches: x.Batches, Bytes: x.Bytes, Weight: weight(x), Evicted: x.Needs(live, j.evict), AfterGap: x.Base > g.next}
		switch {
		case keys.IsCompacted(x.Key):
			return writes.ErrStale
		case x.Base >= j.to && !e.Evicted:
			return badgerdb.ErrStop
		case len(g.values) == 0 && e.Done():
			g.done = x.Last + 1
		case slices.ContainsFunc(j.log.damaged, func(s layout.Span) bool { return s.First <= x.Last && x.Base < s.Next }):
			g.skipTo = x.Last + 1
			return badgerdb.ErrStop
		case g.Add(e):
			g.values = append(g.values, layout.Clone(x.KV))
		default:
			return badgerdb.ErrStop
		}
		g.next = x.Last + 1
		return nil
	})
}

func weight(x layout.IndexValue) int64 {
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
	layout.Entry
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
func (j *packJob) rewrite(values []layout.KV, live record.Offset) ([]layout.KV, error) {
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
		err := l.index.Expand(kv, live, func(e layout.Entry, value []byte) error {
			batch := packedBatch{Entry: e, copied: e.At.Segment == 0 || logindex.Shared(e.At.Segment) || j.evict(e.At.Segment)}
			if e.At.Segment == 0 {
				if !layout.Intact(value) {
					return l.index.Lacks(e.Base, e.Last+1, "batch checksum mismatch in Badger")
				}
				batch.inline = layout.InlineOf(value)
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
	priority := space.PriorityMaintenance
	if weight < packing.MinWeight { // on a full disk, a little must not pin the segments of a deleted topic
		priority = space.PriorityProgress
	}
	if err := l.packer.Space.AdmitAs(priority, int(weight)); err != nil {
		return nil, err
	}
	if weight < packing.MinWeight {
		w := l.index.WriterAt(values[0].Key)
		err := b.each(l, func(e layout.Entry, payload []byte) error { w.Add(e, payload); return nil })
		return w.Take(), err
	}
	r, err := b.writeRun(l)
	if err != nil {
		return nil, err
	}
	j.packed += r.Batches
	return []layout.KV{{Key: keys.Entry(l.index.GID, r.Last), Value: r.Encode()}}, nil
}

// each calls fn for the batches, with the payload of those that are copied.
func (b *packBuffers) each(l *Log, fn func(e layout.Entry, payload []byte) error) (err error) {
	for _, batch := range b.batches {
		payload := batch.inline
		if batch.copied && payload == nil {
			if b.payload, err = l.index.SegsOf(batch.At.Segment).Read(batch.At, b.payload[:0]); err != nil {
				return l.index.Lacks(batch.Base, batch.Last+1, err.Error())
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
	segs := l.index.Packs
	segs.SetLimits(l.index.Segs.Limits())
	b.writer.Reset(segs)
	err = b.each(l, func(e layout.Entry, payload []byte) error {
		if payload != nil {
			return b.writer.Copy(layout.RowOf(e), payload)
		}
		b.writer.Refer(layout.RowOf(e))
		return nil
	})
	if err == nil {
		r, err = b.writer.Finish()
	}
	if err != nil && !health.IsDamage(err) {
		segs.Continue(segs.End(), true) // part of a frame may lie there
	}
	if failed := segs.Sync(); failed != nil {
		return r, l.index.SyncFailed(failed)
	}
	return r, err
}
