package persistence

import (
	"cmp"
	"slices"

	"github.com/sluicehq/sluice/persistence/internal/index"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/logindex"
	"github.com/sluicehq/sluice/persistence/internal/recovery"
	"github.com/sluicehq/sluice/persistence/segment"
)

// indexTails makes the frames known to Badger, in the order in which they
// were handed over, and moves the position of every log past everything that
// was looked at.
func (q *writeQueue) indexTails(order []*recovery.Tail) error {
	type indexing struct {
		t *recovery.Tail
		f *segment.Frame
	}
	var all []indexing
	for _, t := range order {
		q.resumeAfter(t.Pos.Write)
		for i := range t.Frames {
			all = append(all, indexing{t, &t.Frames[i]})
		}
	}
	slices.SortStableFunc(all, func(a, b indexing) int { return cmp.Compare(a.f.Write, b.f.Write) })
	var b *bundle
	q.mu.Lock()
	if err := q.health.Refusal(); err != nil {
		q.mu.Unlock()
		return err
	}
	open := map[*Log]*bundle{} // of shared frames alone, which become one run
	for i, x := range all {
		l, shared := q.byGID(x.t.Log.GID), logindex.Shared(x.f.At.Segment)
		part := bundleOf(l, x.f)
		if run := open[l]; shared && run != nil && len(run.entries) < index.UnpackedMax {
			run.entries, run.bytes = append(run.entries, part.entries...), run.bytes+layout.ChangeBytes
			continue
		}
		if delete(open, l); shared {
			open[l] = part
		} else if i > 0 && all[i-1].f.Write == x.f.Write {
			b.also = append(b.also, part)
			continue
		}
		if b != nil {
			q.commit(item{b: b})
		}
		b = part
		q.writes = max(q.writes, x.f.Write)
	}
	if b != nil {
		q.commit(item{b: b})
	}
	for _, t := range order {
		if t.Behind {
			q.commit(item{b: &bundle{log: q.byGID(t.Log.GID), pos: t.Log.Segs.End()}})
		}
	}
	done := make(chan error, 1)
	q.commit(item{flushed: []chan error{done}})
	q.dispatch()
	err := <-done
	for _, t := range order {
		t.Log.SetStart(q.byGID(t.Log.GID).appends.stored)
	}
	return err
}

// bundleOf is what a transaction holds of one frame.
func bundleOf(l *Log, f *segment.Frame) *bundle {
	b := &bundle{log: l, pos: f.End, changes: f.Meta, bytes: layout.EntryBytes + len(f.Meta)}
	_ = layout.ReadMeta(f.Meta, layout.MetaVisitor{ // what cannot be read, the transaction will say
		Set:    func(_, _ []byte) error { b.bytes += layout.ChangeBytes; return nil },
		Delete: func([]byte) error { b.bytes += layout.ChangeBytes; return nil },
	})
	if f.Kind == segment.Batch {
		e := layout.FrameEntry(f)
		b.entries = []Entry{e}
		l.index.Ends(e)
	}
	return b
}
