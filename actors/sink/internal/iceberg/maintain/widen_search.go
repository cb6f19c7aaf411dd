package maintain

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/datafile"
	"github.com/sluicehq/sluice/internal/task"
)

// searchWorkers read footers at once, since each is a request.
const searchWorkers = 8

// Search finds the files that have certain columns. It remembers those of its last call, so that
// it reads a footer once. The zero value works. It is not safe for concurrent use.
type Search struct {
	// Lenient takes a file that cannot be read for one without the columns.
	Lenient bool

	ids   []int
	known map[string][]int
}

// Find returns which of the ids each file has, by its location. It leaves out files with none.
// It ends with the error of onFound, which may be nil and is called for one file at a time.
func (s *Search) Find(ctx context.Context, t *catalog.Table, files []iceberg.DataFile, ids []int, onFound func(iceberg.DataFile) error) (map[string][]int, error) {
	if !slices.Equal(ids, s.ids) {
		s.ids, s.known = ids, nil
	}
	before := s.known
	s.known = make(map[string][]int, len(files))
	found := map[string][]int{}
	var mu sync.Mutex
	err := task.Each(files, searchWorkers, func(_ int, f iceberg.DataFile) (err error) {
		has, known := before[f.FilePath()]
		if !known {
			has, err = s.read(ctx, t, f)
		}
		if err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		s.known[f.FilePath()] = has
		if len(has) == 0 {
			return nil
		}
		found[f.FilePath()] = has
		if onFound == nil {
			return nil
		}
		return onFound(f)
	})
	return found, err
}

func (s *Search) read(ctx context.Context, t *catalog.Table, f iceberg.DataFile) (has []int, _ error) {
	all, err := datafile.StoredIDs(ctx, t.Files, f)
	if err != nil && (!s.Lenient || !isUnreadable(err)) {
		return nil, err
	}
	for _, id := range s.ids {
		if slices.Contains(all, id) {
			has = append(has, id)
		}
	}
	return has, nil
}

func isUnreadable(err error) bool {
	return errors.Is(err, datafile.ErrUnsupported) || errors.Is(err, datafile.ErrDamaged)
}
