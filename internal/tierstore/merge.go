package tierstore

import (
	"errors"
	"slices"

	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/record"
)

const (
	// mergeReadsPerSecond bounds the objects that all merges of a node download.
	mergeReadsPerSecond = 200
	parallelMergeReads  = 16
	// largePageBytes is the size from which a page of uploads is not searched for small ones.
	largePageBytes = pageObjects << 20
)

// Merger merges the small objects of a partition, for one leader's term. The zero value is ready.
//
// A merge stores the new object, publishes a manifest with it, and only then deletes its sources.
// So whatever an interrupted one leaves is garbage for a sweep. A step must not overlap a sweep of
// the partition, which would delete the new object.
type Merger struct {
	// resume is the offset below which nothing is left to merge.
	resume record.Offset
	// Damage is an object or page that could not be read, and so was left alone. It is nil again
	// after a step that finds it repaired or deleted.
	Damage *Damage
}

// Damage says why offsets cannot be read.
type Damage struct {
	Span
	Err error
}

// Step does at most one merge, and reports whether another may be due. Uploads go on meanwhile: it
// holds lock only to get the manifest, and to publish the next.
func (g *Merger) Step(lock Exclusive, limits MergeLimits) (more bool, err error) {
	s, err := lock.snapshot()
	if err == nil {
		err = g.recheck(s)
	}
	if err != nil || s.head.Empty() {
		return false, err
	}
	if dropped, err := g.dropDeleted(s, lock); dropped || err != nil {
		return dropped, err
	}
	objects, complete, err := g.candidates(s)
	if err != nil {
		return false, err
	}
	plan := planMerge(objects, s.tier.Settings().Incarnations[0].ID, limits)
	if plan.level == final || complete { // else more objects may belong to that group
		if err := g.merge(s, lock, plan); err != nil {
			return false, err
		}
	}
	g.resume = max(g.resume, plan.resume)
	return plan.level == final || !complete, nil
}

// candidates returns enough objects from resume on to complete a group, and whether those are all.
func (g *Merger) candidates(s snapshot) (objects []Extent, complete bool, err error) {
	m, in := s.current, s.tier.Settings().Incarnations[0].ID
	from := max(g.resume, m.Start, s.head.Start)
	for _, page := range within(m.Pages, from, m.End) {
		if page.ID.Incarnation != in || page.Level == uploaded && page.Bytes >= largePageBytes {
			continue
		}
		listed, err := s.objectsOf([]Extent{page}, from, m.End)
		if err := g.noteDamage(s, page.Span, err); err != nil {
			return nil, false, err
		}
		objects = append(objects, listed...)
		if len(objects) > maxSources {
			return objects, false, nil
		}
	}
	return append(objects, within(m.Objects, from, m.End)...), true, nil
}

// merge carries plan out. A damaged source stays, and those on each side of it are merged apart.
func (g *Merger) merge(s snapshot, lock Exclusive, plan mergePlan) error {
	runs, err := g.loadSources(s, plan.sources)
	if err != nil {
		return err
	}
	var merged []Extent
	var sources int
	for _, run := range runs {
		c := join(run).clip(s.current.Start, s.current.End)
		c.Level = plan.level
		o, err := s.rewrite(c)
		if err != nil {
			return err
		}
		merged, sources = append(merged, o), sources+len(run)
	}
	if len(merged) == 0 {
		return nil
	}
	replaced, err := commitReplacements(lock, merged)
	if replaced {
		s.tier.MergedObjects.Add(int64(sources))
		period.TierMerge.Fired()
	}
	return err
}

// loadSources returns the runs of consecutive sources that are intact, and worth a merge.
func (g *Merger) loadSources(s snapshot, sources []Extent) ([][]loadedObject, error) {
	contents, damage := make([]loadedObject, len(sources)), make([]error, len(sources))
	err := task.Each(sources, parallelMergeReads, func(i int, o Extent) error {
		if local, ok := s.loadLocal(o); ok {
			contents[i] = local
			return nil
		}
		err := s.tier.mergeReads.Wait(s.ctx)
		if err == nil {
			contents[i], err = s.loadObject(s.ctx, o)
		}
		if lost(err) {
			damage[i] = err
			return nil
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	var runs [][]loadedObject
	first := 0
	for i, err := range damage {
		if err != nil {
			_ = g.noteDamage(s, sources[i].Span, err) // it returns only other errors
			runs, first = append(runs, contents[first:i]), i+1
		}
	}
	runs = append(runs, contents[first:])
	return slices.DeleteFunc(runs, func(run []loadedObject) bool { return len(run) < minSources }), nil
}

// dropDeleted rewrites a merged object in which the log starts. Without retention, the records that
// DeleteRecords has removed from it would otherwise stay in the store for ever.
func (g *Merger) dropDeleted(s snapshot, lock Exclusive) (dropped bool, err error) {
	m := s.current
	first := Span{First: m.Start, End: m.Start + 1}
	if list := within(m.extents(), first.First, first.End); len(list) == 0 || list[0].Level == uploaded {
		return false, nil
	}
	objects, err := s.objectsOf(m.extents(), first.First, first.End)
	if len(objects) == 0 {
		return false, g.noteDamage(s, first, err)
	}
	o := objects[0]
	if o.ID.Incarnation != s.tier.Settings().Incarnations[0].ID || o.Level == uploaded || o.First >= m.Start {
		return false, nil
	}
	c, err := s.loadObject(s.ctx, o)
	if err != nil {
		return false, g.noteDamage(s, o.Span, err)
	}
	rest, err := s.rewrite(c.clip(m.Start, o.End))
	if err != nil {
		return false, err
	}
	return commitReplacements(lock, []Extent{rest})
}

// commitReplacements publishes objects in the place of their sources, unless those are gone.
func commitReplacements(lock Exclusive, objects []Extent) (replaced bool, err error) {
	all := summarize(objects)
	err = lock.loaded(func(w *Writer) error {
		if w.leader.Term != objects[0].ID.Term { // another leader may have swept them
			return nil
		}
		err := w.replace(all.First, all.End, objects)
		replaced = err == nil
		if errors.Is(err, errOvertaken) {
			return nil
		}
		return err
	})
	return replaced, err
}

// noteDamage records err if a file is damaged or missing, and returns any other error.
func (g *Merger) noteDamage(s snapshot, span Span, err error) error {
	if !lost(err) {
		return err
	}
	if g.Damage == nil {
		g.Damage = &Damage{span, err}
		s.tier.o.Log.Error("cannot read tiered records; merging the others", "partition", s.Name, "first", span.First, "last", span.End-1, "err", err)
	}
	return nil
}

// recheck clears Damage once its offsets can be read or are deleted. Merges then resume there, and
// so find any later damage.
func (g *Merger) recheck(s snapshot) error {
	if g.Damage == nil {
		return nil
	}
	var objects []Extent
	var err error
	if from := max(g.Damage.First, s.head.Start); from < g.Damage.End {
		objects, err = s.objectsOf(s.current.extents(), from, from+1)
	}
	if len(objects) > 0 {
		_, err = s.loadObject(s.ctx, objects[0])
	}
	if lost(err) {
		return nil
	}
	if err == nil {
		g.resume, g.Damage = min(g.resume, g.Damage.First), nil
	}
	return err
}
