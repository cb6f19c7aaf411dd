package tierstore

import (
	"fmt"
	"slices"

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
