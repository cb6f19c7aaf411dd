package tierstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"golang.org/x/sync/semaphore"
	"golang.org/x/sync/singleflight"

	"github.com/sluicehq/sluice/persistence/record"
)

// A manifest may name files that a merge has deleted since. It may be that of a lagging follower, or
// of a cluster that was restored beside its original, which knows nothing of that reader. The newest
// manifest in the missing file's directory then leads to the records: within one incarnation and
// lineage, an offset always has the same record.

// parallelSearches bounds the listings and merged objects that such readers hold in memory.
const parallelSearches = 4

// searches lets the readers of an object's sources share their requests.
type searches struct {
	calls singleflight.Group
	slots *semaphore.Weighted
}

// shared returns the result of load, or of a concurrent call with the same key.
func shared[T any](t *Tier, key string, load func(context.Context) (T, error)) (T, error) {
	value, err, _ := t.searches.calls.Do(key, func() (any, error) {
		if err := t.searches.slots.Acquire(t.ctx, 1); err != nil {
			return nil, err
		}
		defer t.searches.slots.Release(1)
		return load(t.ctx)
	})
	result, _ := value.(T)
	return result, err
}

// mayBeMerged reports whether a merge can explain the error of a read.
func (f files) mayBeMerged(err error) bool {
	return errors.Is(err, fs.ErrNotExist) && !f.Backup && !f.Staged
}

// successors returns the objects that have the offsets of gone now, and where their manifest starts.
func (f files) successors(gone Extent) (objects []Extent, start record.Offset, err error) {
	in := gone.ID.Incarnation
	newest, err := shared(f.tier, fmt.Sprint(f.dir(in), " ", f.lineage), func(ctx context.Context) (located, error) {
		return f.newestManifest(ctx, in)
	})
	if err != nil || newest.Manifest == nil || newest.End < gone.End || newest.Start >= gone.End {
		return nil, 0, err
	}
	from := max(gone.First, newest.Start)
	for _, e := range within(newest.Pages, from, gone.End) {
		page, err := shared(f.tier, f.name(e.ID, pageSuffix), func(ctx context.Context) (*Manifest, error) {
			return f.getManifest(ctx, e.ID, pageSuffix)
		})
		if err != nil {
			return nil, 0, err
		}
		objects = append(objects, within(page.Objects, from, min(gone.End, e.End))...)
	}
	return append(objects, within(newest.Objects, from, gone.End)...), newest.Start, nil
}

// partOf downloads o, and returns the part that lies in s.
func (f files) partOf(o Extent, s Span) (loadedObject, error) {
	c, err := shared(f.tier, f.objectName(o), func(ctx context.Context) (loadedObject, error) { return f.loadObject(ctx, o) })
	return c.clip(s.First, s.End), err
}

// loadMergedAway returns the content of an object whose read has failed with cause, from the object
// that it was merged into. If there is none, it returns cause.
func (f files) loadMergedAway(gone Extent, cause error) (loadedObject, error) {
	if !f.mayBeMerged(cause) {
		return loadedObject{}, cause
	}
	objects, _, err := f.successors(gone)
	if err != nil {
		return loadedObject{}, err
	}
	if len(objects) != 1 || objects[0].ID == gone.ID {
		return loadedObject{}, cause
	}
	c, err := f.partOf(objects[0], gone.Span)
	if err == nil && (c.First > gone.firstNeeded() || c.End != gone.End) {
		err = cause
	}
	c.Extent = gone
	return c, err
}

// findFooter is getFooter, also for an object that was merged away. That appears as one block.
func (f files) findFooter(ctx context.Context, o Extent) (*footer, error) {
	index, err := f.getFooter(ctx, o)
	if err == nil {
		return index, nil
	}
	c, err := f.loadMergedAway(o, err)
	if err != nil {
		return nil, err
	}
	whole := block{Span: o.Span, Size: o.FooterAt, FirstTime: c.batches[0].MaxTimestamp()}
	return &footer{Blocks: []block{whole}, Aborted: c.aborted}, nil
}

// endingAt hides what a merged object has beyond the end of an older Head, whose log may have other
// records there. The result has no file, and so is read as if it was merged into e.
func (e Extent) endingAt(end record.Offset) Extent {
	if e.Level != uploaded && e.End > end {
		e.End, e.ID.Nonce = end, ^e.ID.Nonce
	}
	return e
}

// findPage downloads a page, or rebuilds one that a merge has replaced.
//
// A rebuilt page may have objects without a file. One stands for a part of a merged object that
// reaches beyond the page, and is read as if it was merged into that. Another stands for the
// offsets that were deleted since, so that readers fail there instead of skipping them.
func (f files) findPage(ctx context.Context, page Extent) (*Manifest, error) {
	m, cause := f.getManifest(ctx, page.ID, pageSuffix)
	if !f.mayBeMerged(cause) {
		return m, cause
	}
	objects, start, err := f.successors(page)
	if len(objects) == 0 {
		return nil, cmp.Or(err, cause)
	}
	for i, o := range objects {
		if o.First < page.First || o.End > page.End {
			part, err := f.partOf(o, page.Span)
			if err != nil {
				return nil, err
			}
			objects[i] = part.Extent
			objects[i].ID.Nonce ^= page.ID.Nonce
		}
	}
	if end := min(start, objects[0].First); page.First < end {
		deleted := objects[0]
		deleted.ID = page.ID
		deleted.Span = Span{First: page.First, End: end, Bytes: max(page.Bytes-summarize(objects).Bytes, 1), MaxTime: page.MaxTime}
		objects = slices.Insert(objects, 0, deleted)
	}
	return &Manifest{Objects: objects}, nil
}
