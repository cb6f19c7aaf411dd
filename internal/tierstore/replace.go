package tierstore

import (
	"errors"
	"slices"

	"github.com/sluicehq/sluice/persistence/record"
)

// errOvertaken says that the objects to replace have left the manifest.
var errOvertaken = errors.New("the tier was trimmed or truncated meanwhile")

// replace publishes a manifest in which objects, which are stored, take the place of those with the
// same offsets. It rewrites the pages that overlap [from, to), and then deletes what it has replaced.
func (w *Writer) replace(from, to record.Offset, objects []Extent) error {
	var added []string
	for _, o := range objects {
		added = append(added, w.objectName(o))
	}
	edit, err := w.editRange(from, to)
	for _, o := range objects {
		if err == nil {
			err = edit.substitute(o)
		}
	}
	if err == nil {
		added, err = edit.putPages(w, added)
	}
	if err != nil {
		w.discard(added...)
		return err
	}
	if err := w.publish(edit.next, added...); err != nil {
		return err
	}
	var garbage []string
	for _, page := range edit.oldPages {
		garbage = append(garbage, w.copies(page.ID, pageSuffix)...)
	}
	for _, o := range edit.oldObjects {
		garbage = append(garbage, w.objectName(o))
	}
	w.tier.DeleteLater(garbage...)
	return nil
}

// manifestEdit is a manifest of which some consecutive pages are unpacked.
type manifestEdit struct {
	// next has the pages before those, until putPages completes it.
	next Manifest
	// objects are those of oldPages. Without laterPages, the manifest's own follow them.
	objects              []Extent
	laterPages           []Extent
	oldPages, oldObjects []Extent
}

// editRange unpacks the pages that overlap [from, to). It includes the page before them if that has
// room, or each merge of a backlog would leave a page with one object.
func (w *Writer) editRange(from, to record.Offset) (edit manifestEdit, err error) {
	m := w.current
	end := len(within(m.Pages, 0, to))
	first := end - len(within(m.Pages, from, to))
	if first > 0 && first < end && w.hasRoom(m, m.Pages[first-1]) {
		first--
	}
	edit = manifestEdit{next: *m, oldPages: m.Pages[first:end], laterPages: m.Pages[end:]}
	edit.next.Pages = slices.Clone(m.Pages[:first])
	edit.objects, err = w.objectsOf(edit.oldPages, m.Start, m.End)
	if len(edit.laterPages) == 0 {
		edit.objects = append(edit.objects, m.Objects...)
	}
	return edit, err
}

func (w *Writer) hasRoom(m *Manifest, page Extent) bool {
	if page.ID.Incarnation != w.tier.Settings().Incarnations[0].ID {
		return false
	}
	objects, err := w.objectsOf([]Extent{page}, m.Start, m.End)
	return err == nil && len(objects) < pageObjects
}

// objectsOf returns the objects that overlap [from, to) in a list of pages or objects.
func (r Reader) objectsOf(extents []Extent, from, to record.Offset) (objects []Extent, err error) {
	err = r.walk(&Manifest{Pages: extents}, selection{from: from, to: to}, func(o Extent) error {
		objects = append(objects, o)
		return nil
	})
	return objects, err
}

// substitute puts o in the place of the objects that have exactly its offsets, apart from deleted ones.
func (e *manifestEdit) substitute(o Extent) error {
	old, start := within(e.objects, o.First, o.End), e.next.Start
	if len(old) == 0 || max(old[0].First, start) != max(o.First, start) || old[len(old)-1].End != o.End {
		return errOvertaken
	}
	e.next.Bytes += o.Bytes - summarize(old).Bytes
	e.oldObjects = append(e.oldObjects, old...)
	at := slices.Index(e.objects, old[0])
	e.objects = slices.Replace(e.objects, at, at+len(old), o)
	return nil
}

// putPages packs the objects again, and appends the new files to added.
func (e *manifestEdit) putPages(w *Writer, added []string) ([]string, error) {
	paged := e.objects
	if len(e.laterPages) == 0 {
		paged = e.objects[:len(e.objects)/pageObjects*pageObjects]
		e.next.Objects = slices.Clone(e.objects[len(paged):])
	}
	for objects := range slices.Chunk(paged, pageObjects) {
		page, err := w.putPage(slices.Clone(objects))
		added = append(added, w.copies(page.ID, pageSuffix)...)
		if err != nil {
			return added, err
		}
		e.next.Pages = append(e.next.Pages, page)
	}
	e.next.Pages = append(e.next.Pages, e.laterPages...)
	return added, nil
}
