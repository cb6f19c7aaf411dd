package tiered

import (
	"context"
	"fmt"
	"path"
	"strings"

	"github.com/sluicehq/sluice/internal/task"
)

// parallelDeletes is how many files of a directory are deleted at once.
const parallelDeletes = 8

// Findings are what is wrong with a partition's files.
type Findings struct {
	Missing []Span // objects that are gone, or have the wrong size
	// Abandoned counts the objects of other lineages: the partition has lost its log, and started over.
	// Earlier incarnations do not count: the restore that has left them has reported what it lacks.
	Abandoned int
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
func (w *Writer) Sweep() (found Findings, err error) {
	if err := w.load(); err != nil {
		return found, err
	}
	found, unlisted, err := w.compare(w.current)
	if err != nil {
		return found, err
	}
	for i, s := range found.Missing {
		if max(s.First, w.head.Start) >= w.leader.LocalStart {
			w.tier.o.Log.Warn("a tiered object is missing; uploading it again", "partition", w.Name, "offset", s.First)
			found.Missing = found.Missing[:i]
			return found, w.truncate(*w.current, s.First)
		}
	}
	needed := map[FileID]bool{w.head.Manifest: true}
	for _, page := range w.current.Pages {
		needed[page.ID] = true
	}
	var indexes, objects []string
	for name, id := range unlisted {
		switch in, _ := w.tier.incarnation(id.Incarnation); {
		case !in.Owned || id.Term > w.leader.Term:
		case path.Ext(name) == ".records":
			objects = append(objects, name)
		case !needed[id]:
			indexes = append(indexes, name)
		}
	}
	// Manifests go first: a restore must not find one whose objects are gone.
	if err := w.tier.DeleteAll(w.ctx, indexes); err != nil {
		return found, err
	}
	return found, w.tier.DeleteAll(w.ctx, objects)
}

// compare returns what is wrong with the objects of m, and all other files of the lineage.
func (r Reader) compare(m *Manifest) (found Findings, others map[string]FileID, err error) {
	others, sizes := map[string]FileID{}, map[string]int64{}
	for n, in := range r.tier.Settings().Incarnations {
		dir := r.dir(in.ID)
		list, err := r.tier.List(r.ctx, dir)
		if err != nil {
			return found, nil, err
		}
		for _, file := range list {
			if lineage, id, _ := parseName(in.ID, file.Name); lineage == r.lineage {
				name := dir + "/" + file.Name
				others[name], sizes[name] = id, file.Size
			} else if lineage != 0 && r.Backup { // of an earlier generation, whose terms say nothing
				others[dir+"/"+file.Name] = FileID{Incarnation: in.ID}
			} else if lineage != 0 && n == 0 && path.Ext(file.Name) == ".records" {
				found.Abandoned++
			}
		}
	}
	err = r.walk(m, selection{from: max(m.Start, r.head.Start), to: m.End}, func(o Extent) error {
		name := r.objectName(o)
		delete(others, name)
		if sizes[name] != o.Size {
			found.Missing = append(found.Missing, o.Span)
		}
		return nil
	})
	return found, others, err
}

// DeleteAll deletes files, several at a time.
func (t *Tier) DeleteAll(ctx context.Context, names []string) error {
	return task.Each(names, parallelDeletes, func(_ int, name string) error { return t.Delete(ctx, name) })
}

// Purge deletes dir and all below it. It stops if confirm, which it calls after each listing, returns an error.
func (t *Tier) Purge(ctx context.Context, dir string, confirm func() error) error {
	list, err := t.List(ctx, dir)
	if err == nil {
		err = confirm()
	}
	var names []string
	for _, file := range list {
		if !file.Dir {
			names = append(names, dir+"/"+file.Name)
		} else if err == nil {
			err = t.Purge(ctx, dir+"/"+file.Name, confirm)
		}
	}
	if err == nil {
		err = t.DeleteAll(ctx, names)
	}
	if err != nil {
		return err
	}
	return t.Delete(ctx, dir)
}
