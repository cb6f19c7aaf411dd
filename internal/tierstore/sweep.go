package tierstore

import (
	"fmt"
	"path"
	"strings"
)

// Findings are what is wrong with a partition's files.
type Findings struct {
	Missing []Span // objects that are gone, or have the wrong size
	// Abandoned counts the objects of other lineages: the partition has lost its log, and started over.
	// Earlier incarnations do not count: the restore that has left them has reported what it lacks.
	Abandoned int
	// Truncated says that a sweep has moved the end back or relinked objects, which leaves files for the next.
	Truncated bool
	// Files is how many were listed, which is what the search has cost.
	Files int
}

// String is "" if nothing is wrong.
func (f Findings) String() string {
	var problems []string
	if n := len(f.Missing); n > 0 {
		problems = append(problems, fmt.Sprintf("the object of offsets %d to %d is missing or truncated", f.Missing[0].First, f.Missing[0].End-1))
		if n > 1 {
			problems = append(problems, fmt.Sprintf("so are %d more, up to offset %d", n-1, f.Missing[n-1].End-1))
		}
	}
	if f.Abandoned > 0 {
		problems = append(problems, fmt.Sprintf("%d objects from before the partition started over are not served", f.Abandoned))
	}
	return strings.Join(problems, "; ")
}

// Sweep deletes the files that the Head does not need. Those of later terms stay: this leader may have
// been deposed. If a missing object's records are still local, the tier ends before it, so that they are uploaded again.
//
// It lists first and takes the manifest afterwards, so the upload of each listed file has ended by then.
func Sweep(lock Exclusive) (Findings, error) {
	before, err := lock.snapshot()
	if err != nil {
		return Findings{}, err
	}
	listed, err := before.listFiles()
	if err != nil {
		return Findings{}, err
	}
	after, err := lock.snapshot()
	if err != nil {
		return Findings{}, err
	}
	if after.lineage != before.lineage {
		return Findings{}, ErrReplaced
	}
	if err := after.match(after.current, listed); err != nil {
		return Findings{}, err
	}
	listed.missing = within(listed.missing, 0, before.current.End) // the others were uploaded since
	if changed, err := before.relink(lock, listed); changed || err != nil {
		return Findings{Truncated: changed}, err
	}
	found := listed.found
	found.Missing = spansOf(listed.missing)
	indexes, objects := after.garbage(listed)
	if len(found.Missing)+len(indexes)+len(objects) == 0 {
		return found, nil
	}
	// This also confirms the term just before the deletes, which a backup relies on.
	err = lock.loaded(func(w *Writer) (err error) {
		end := w.head.End
		found.Missing, err = w.uploadAgain(found.Missing)
		found.Truncated = w.head.End < end
		return err
	})
	if err != nil {
		return found, err
	}
	// Manifests go first: a restore must not find one whose objects are gone.
	if err := after.tier.deleteOwned(after.ctx, indexes); err != nil {
		return found, err
	}
	return found, after.tier.deleteOwned(after.ctx, objects)
}

// uploadAgain ends the tier before the first missing object whose records are local, and returns those before it.
func (w *Writer) uploadAgain(missing []Span) (lost []Span, err error) {
	for _, s := range missing {
		switch {
		case s.End <= w.head.Start: // deleted meanwhile
		case max(s.First, w.head.Start) < w.leader.LocalStart:
			lost = append(lost, s)
		default:
			w.tier.o.Log.Warn("a tiered object is missing; uploading it again", "partition", w.Name, "offset", s.First)
			return lost, w.truncate(*w.current, s.First)
		}
	}
	return lost, nil
}

// garbage returns the files that match has left, and that this leader may delete.
func (s snapshot) garbage(listed *listing) (indexes, objects []string) {
	needed := map[FileID]bool{s.head.Manifest: true}
	for _, page := range s.current.Pages {
		needed[page.ID] = true
	}
	for name, file := range listed.files {
		switch in, _ := s.tier.incarnation(file.id.Incarnation); {
		case !in.Owned || file.id.Term > s.leader.Term:
		case path.Ext(name) == ".records":
			// The source or result of a merge may be the last copy of what is missing.
			_, o := listedObject(in.ID, File{Name: path.Base(name)})
			if s.Backup || len(within(listed.missing, o.First, o.End)) == 0 {
				objects = append(objects, name)
			}
		case !needed[file.id]:
			indexes = append(indexes, name)
		}
	}
	return indexes, objects
}

// listing has the files of a lineage, by name.
type listing struct {
	files   map[string]listedFile
	found   Findings // without Missing
	missing []Extent
}

type listedFile struct {
	id   FileID
	size int64
}

func (r Reader) listFiles() (*listing, error) {
	listed := &listing{files: map[string]listedFile{}}
	for n, in := range r.tier.Settings().Incarnations {
		dir := r.dir(in.ID)
		list, err := r.tier.List(r.ctx, dir)
		if err != nil {
			return nil, err
		}
		listed.found.Files += len(list)
		for _, file := range list {
			if lineage, id, _ := parseName(in.ID, file.Name); lineage == r.lineage {
				listed.files[dir+"/"+file.Name] = listedFile{id, file.Size}
			} else if lineage != 0 && r.Backup { // of an earlier generation, whose terms say nothing
				listed.files[dir+"/"+file.Name] = listedFile{id: FileID{Incarnation: in.ID}}
			} else if lineage != 0 && n == 0 && path.Ext(file.Name) == ".records" {
				listed.found.Abandoned++
			}
		}
	}
	return listed, nil
}

// match takes the objects of m out of a listing, and notes those that it lacks.
func (r Reader) match(m *Manifest, listed *listing) error {
	return r.walk(m, selection{from: max(m.Start, r.head.Start), to: m.End}, func(o Extent) error {
		name := r.objectName(o)
		if listed.files[name].size != o.Size {
			listed.missing = append(listed.missing, o)
		}
		delete(listed.files, name)
		return nil
	})
}

// compare returns what is wrong with the objects of m.
func (r Reader) compare(m *Manifest) (Findings, error) {
	listed, err := r.listFiles()
	if err != nil {
		return Findings{}, err
	}
	err = r.match(m, listed)
	listed.found.Missing = spansOf(listed.missing)
	if err == nil && len(listed.missing) > 0 && !r.Backup && !r.Staged {
		listed.found.Missing, err = r.stillMissing(listed.missing)
	}
	return listed.found, err
}

func spansOf(objects []Extent) (spans []Span) {
	for _, o := range objects {
		spans = append(spans, o.Span)
	}
	return spans
}
