package tierstore

import (
	"cmp"
	"io/fs"
	"path"
	"slices"

	"github.com/sluicehq/sluice/internal/task"
)

// relink makes a restored cluster independent of the merges that its original has made since, and
// reports whether it has changed the manifest. A sweep must do that first: after a take-over, it would
// delete the files through which the records are read.
//
// listed has been matched with a manifest that is at least as new as that of s.
func (s snapshot) relink(lock Exclusive, listed *listing) (changed bool, err error) {
	if s.Backup {
		return false, nil
	}
	for _, page := range within(s.current.Pages, s.head.Start, s.head.End) {
		if slices.ContainsFunc(s.copies(page.ID, pageSuffix), listed.has) {
			continue
		}
		if err := lock.loaded(func(w *Writer) error { return w.replace(page.First, page.End, nil) }); err != nil {
			return false, err
		}
		changed = true
	}
	if changed || len(listed.missing) == 0 {
		return changed, nil
	}
	copies, err := s.copyMergedAway(listed)
	if err != nil || len(copies) == 0 {
		return false, err
	}
	_, err = commitReplacements(lock, copies)
	return true, err
}

// copyMergedAway stores a copy of each missing object that is part of a listed one.
func (s snapshot) copyMergedAway(listed *listing) ([]Extent, error) {
	holders := listed.holders()
	var gone []Extent
	for _, o := range listed.missing {
		if holders.contain(o) {
			gone = append(gone, o)
		}
	}
	copies := make([]Extent, len(gone))
	err := task.Each(gone, parallelSearches, func(i int, o Extent) error {
		c, err := s.loadMergedAway(o, fs.ErrNotExist)
		if lost(err) {
			return nil // the sweep reports it
		}
		if err == nil {
			copies[i], err = s.rewrite(c)
		}
		return err
	})
	return slices.DeleteFunc(copies, func(o Extent) bool { return o.Size == 0 }), err
}

// stillMissing lists the files again, and leaves out the objects that a merge explains.
func (r Reader) stillMissing(missing []Extent) (spans []Span, err error) {
	listed, err := r.listFiles()
	if err != nil {
		return nil, err
	}
	holders := listed.holders()
	for _, o := range missing {
		file, exists := listed.files[r.objectName(o)]
		if file.size != o.Size && (exists || !holders.contain(o)) {
			spans = append(spans, o.Span)
		}
	}
	return spans, nil
}

func (l *listing) has(name string) bool {
	_, ok := l.files[name]
	return ok
}

// holders has for each incarnation the listed objects that lie in no other, by offset.
type holders map[IncarnationID][]Extent

func (l *listing) holders() holders {
	var objects []Extent
	for name, file := range l.files {
		if lineage, o := listedObject(file.id.Incarnation, File{Name: path.Base(name)}); lineage != 0 {
			objects = append(objects, o)
		}
	}
	slices.SortFunc(objects, func(a, b Extent) int { return cmp.Or(cmp.Compare(a.First, b.First), cmp.Compare(b.End, a.End)) })
	all := holders{}
	for _, o := range objects {
		if list := all[o.ID.Incarnation]; len(list) == 0 || o.End > list[len(list)-1].End {
			all[o.ID.Incarnation] = append(list, o)
		}
	}
	return all
}

// contain reports whether there is an object that o may have been merged into.
func (h holders) contain(o Extent) bool {
	for _, holder := range within(h[o.ID.Incarnation], o.First, o.End) {
		if holder.First <= o.firstNeeded() && holder.End >= o.End && (holder.First != o.First || holder.End != o.End) {
			return true
		}
	}
	return false
}
