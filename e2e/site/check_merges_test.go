package site

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/period"
)

// checkMerges wants that tiered objects were merged. It goes by the logs, since a restart resets the counters.
func checkMerges(ctx context.Context, s *site) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return eventually(ctx, func(context.Context) error {
		merges := firings(s)[period.TierMerge.Name]
		if merges == 0 {
			return errors.New("no node has merged any tiered objects")
		}
		s.note("the tier has had at least %d merges", merges)
		return nil
	})
}

// offsetsInObjects describes the offsets that each directory's objects hold, which a merge does not change.
func offsetsInObjects(paths []string) (list []string) {
	type span struct {
		dir         string
		first, last int64
	}
	var objects, joined []span
	for _, path := range paths {
		o := span{dir: filepath.Dir(path)}
		_, offsets, _ := strings.Cut(filepath.Base(path), ".")
		_, _ = fmt.Sscanf(offsets, "%d-%d", &o.first, &o.last) // the nodes made the name
		objects = append(objects, o)
	}
	slices.SortFunc(objects, func(a, b span) int { return cmp.Or(cmp.Compare(a.dir, b.dir), cmp.Compare(a.first, b.first)) })
	for _, o := range objects {
		if n := len(joined) - 1; n >= 0 && joined[n].dir == o.dir && o.first <= joined[n].last+1 {
			joined[n].last = max(joined[n].last, o.last)
		} else {
			joined = append(joined, o)
		}
	}
	for _, s := range joined {
		list = append(list, fmt.Sprintf("%s %d-%d", s.dir, s.first, s.last))
	}
	return list
}
