package tierstore

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/persistence/record"
)

// Continue saves w the download of the manifest, if previous has written it. previous may be nil.
// It is for uploads: a sweep must see whether the store still has that manifest.
func (w *Writer) Continue(previous *Writer) {
	if previous != nil && previous.leader.Term == w.leader.Term && previous.head.Manifest == w.head.Manifest {
		w.current = previous.current
	}
}

// Upload adds one object with at most limit bytes of the batches below to, which is at most the last
// stable offset. The object is built in buf.
func (w *Writer) Upload(to record.Offset, limit int64, buf []byte) error {
	if err := w.load(); err != nil || w.current.End >= to {
		return err
	}
	m := *w.current
	if m.End < w.leader.LocalStart {
		return fmt.Errorf("offsets %d to %d are neither tiered nor local; to go on without them, trim the partition to %d", m.End, w.leader.LocalStart-1, w.leader.LocalStart)
	}
	next, err := w.buildNext(&m, to, limit, buf)
	if err != nil {
		return err
	}
	return w.publishWith(m, next)
}

// buildNext builds the object that follows m, and updates Last and Gaps of m.
func (w *Writer) buildNext(m *Manifest, to record.Offset, limit int64, buf []byte) (draft, error) {
	m.Last = new(m.last())
	m.Gaps.Clip(m.Start, m.End)
	return w.buildObject(buf[:0], w.newID(w.leader.Term), w.log, m.End, to, limit, m)
}

// publishWith uploads next, and publishes m with it. That usually takes three requests: it puts the
// object and the manifest, and deletes the previous manifest.
func (w *Writer) publishWith(m Manifest, next draft) error {
	if len(m.Objects)+1 >= pageObjects {
		m, added, err := w.attach(m, next)
		if err != nil {
			return err
		}
		return w.publish(m, added...)
	}
	w.stamp(&m)
	inFooter := m.with(next.Extent)
	o, err := w.putObject(next, &inFooter)
	if err != nil {
		return err
	}
	return w.publishAs(o.ID, m.with(o), w.objectName(o))
}

// putObject completes and stores d. inFooter may be nil.
func (w *Writer) putObject(d draft, inFooter *Manifest) (Extent, error) {
	o, err := w.storeObject(w.ctx, d, inFooter)
	// The store checks the bytes as they arrive. That it also serves them is checked once in a term.
	if err == nil && (w.head.Manifest.Term != o.ID.Term || w.head.Manifest.Incarnation != o.ID.Incarnation) {
		_, err = w.getFooter(w.ctx, o)
	}
	if err != nil {
		w.discard(w.objectName(o))
		return o, fmt.Errorf("upload offsets %d to %d: %w", o.First, o.End-1, err)
	}
	return o, nil
}

// extend uploads the object that follows m, and returns m with it, and the new files.
func (w *Writer) extend(m Manifest, to record.Offset, limit int64, buf []byte) (_ Manifest, added []string, err error) {
	next, err := w.buildNext(&m, to, limit, buf)
	if err != nil {
		return m, nil, err
	}
	return w.attach(m, next)
}

// attach uploads next, and a page if that is due. It returns m with them, and the new files.
func (w *Writer) attach(m Manifest, next draft) (_ Manifest, added []string, err error) {
	o, err := w.putObject(next, nil)
	if err != nil {
		return m, nil, err
	}
	m, added = m.with(o), []string{w.objectName(o)}
	if len(m.Objects) < pageObjects {
		return m, added, nil
	}
	page, err := w.putPage(m.Objects)
	added = append(added, w.copies(page.ID, pageSuffix)...)
	if err != nil {
		w.discard(added...)
		return m, nil, err
	}
	m.Pages, m.Objects = append(slices.Clip(m.Pages), page), nil
	return m, added, nil
}

// putPage stores a page. It returns its id also after an error, which may have left files.
func (w *Writer) putPage(objects []Extent) (Extent, error) {
	page, content := summarize(objects), &Manifest{Objects: objects}
	page.ID = w.newID(w.leader.Term)
	if err := w.putManifest(w.ctx, page.ID, pageSuffix, content); err != nil {
		return page, fmt.Errorf("upload the page of offsets %d to %d: %w", page.First, page.End-1, err)
	}
	w.remember(page.ID, pageSuffix, content)
	return page, nil
}

const (
	// drainMax is how old an upload may be for a transfer to wait for it.
	drainMax = 10 * time.Second
	// drainPause is how long the next upload leaves to the transfer.
	drainPause = time.Second
)

// UploadGate lets a leadership transfer wait for the end of an upload, which the next leader would
// have to repeat. It only saves work: Raft terms keep uploads safe.
type UploadGate struct{ began, asked atomic.Pointer[time.Time] }

// Open reports that no transfer is waiting.
func (g *UploadGate) Open() bool { return !recent(g.asked.Load(), drainPause) }

// Begin notes an upload, until End.
func (g *UploadGate) Begin() { g.began.Store(new(time.Now())) }

// End ends Begin.
func (g *UploadGate) End() { g.began.Store(nil) }

// Drain reports whether a transfer can go ahead. If not, it closes the gate, and the caller asks again soon.
func (g *UploadGate) Drain() bool {
	if !recent(g.began.Load(), drainMax) {
		return true
	}
	g.asked.Store(new(time.Now()))
	return false
}

func recent(at *time.Time, d time.Duration) bool { return at != nil && time.Since(*at) < d }

// Stage uploads the committed batches in [from, to) as the Staged copy of p, in objects of at most limit
// bytes. It pauses after a deadline, and returns how far it has got. Any replica can continue it.
func (t *Tier) Stage(ctx context.Context, p Partition, log Log, from, to record.Offset, limit int64, deadline time.Time) (record.Offset, error) {
	p.Staged = true
	f := files{tier: t, Partition: p, lineage: 1}
	found, err := f.newestManifest(ctx, t.Settings().Incarnations[0].ID)
	if err != nil {
		return from, err
	}
	m := *cmp.Or(found.Manifest, &Manifest{Start: from, End: from})
	w := &Writer{Reader: Reader{files: f, ctx: ctx}, log: log}
	for due := false; m.End < to && !due; due = time.Now().After(deadline) {
		next, err := log.Read(m.End, math.MaxInt64, 1, nil)
		if len(next) > 0 { // a trim may have fallen inside a batch
			to = max(to, record.Batch(next).LastOffset()+1)
		}
		if err == nil {
			m, _, err = w.extend(m, to, limit, nil)
		}
		if err != nil {
			return from, err
		}
	}
	m.Sequence++
	if err := f.putManifest(ctx, f.newID(0), manifestSuffix, &m); err != nil {
		return from, err
	}
	return m.End, w.delete(found.id, f.copies(found.id, manifestSuffix)...)
}
