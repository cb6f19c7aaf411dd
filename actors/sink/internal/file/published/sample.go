package published

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/sluicehq/sluice/internal/schema/datum"
)

// The cost of a sample is that of the first record of a table after each start.
const (
	sampleDirs    = 8   // are listed, or more until one has a file
	sampleDirsMax = 256 // from each end of the lake
	sampleLayouts = 6
)

// Sample returns the types of the rows of a few files: those with which a Rewrite begins and ends,
// which differ if one was interrupted, and one for each of the latest sets of columns.
//
// skipped, which is called concurrently, gets why a file cannot be read. That is no reason to stop
// writing: an old one may be archived, or have lost a block.
func (t Table) Sample(ctx context.Context, skipped func(error)) (types []*datum.Type, err error) {
	names, err := t.sampleNames(ctx)
	if err != nil {
		return nil, err
	}
	var mu sync.Mutex
	err = inParallel(ctx, names, func(ctx context.Context, name string) error {
		err := t.with(ctx, name, func(f opened) error {
			mu.Lock()
			defer mu.Unlock()
			types = append(types, f.rows.Type())
			return nil
		})
		if err != nil && ctx.Err() == nil {
			skipped(t.failure("read", name, err))
		}
		return ctx.Err()
	})
	return types, err
}

func (t Table) sampleNames(ctx context.Context) ([]string, error) {
	var first, last string
	layouts := map[string]entry{}
	w := walk{Table: t}
	w.enough = func(listed int) bool { return listed >= sampleDirsMax || listed >= sampleDirs && first != "" }
	w.visit = func(chunk []entry) error {
		if first == "" {
			first = chunk[0].name
		}
		last = chunk[len(chunk)-1].name
		for _, e := range chunk {
			if compareAge(e, layouts[e.layout]) > 0 {
				layouts[e.layout] = e
			}
		}
		return nil
	}
	if err := w.all(ctx); err != nil || first == "" {
		return nil, err
	}
	names := []string{first, last}
	if w.cut {
		oldest, err := t.oldest(ctx)
		if err != nil {
			return nil, err
		}
		names = append(names, oldest...)
	}
	latest := slices.SortedFunc(maps.Values(layouts), func(a, b entry) int { return compareAge(b, a) })
	for _, e := range latest[:min(len(latest), sampleLayouts)] {
		names = append(names, e.name)
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

// oldest returns the first file of each chunk of the earliest directory that has any.
func (t Table) oldest(ctx context.Context) (names []string, err error) {
	w := walk{Table: t, oldestFirst: true}
	w.enough = func(listed int) bool { return listed >= sampleDirsMax || len(names) > 0 }
	w.visit = func(chunk []entry) error {
		names = append(names, chunk[0].name)
		return nil
	}
	err = w.all(ctx)
	return names, err
}
