package tierstore

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/task"
)

const (
	// deleteBatchFiles is the limit of S3's DeleteObjects.
	deleteBatchFiles = 1000
	// parallelDeletes is how many files a caller deletes at once in a store without batches.
	parallelDeletes = 8
	// parallelPurges is how many subdirectories of a directory are purged at once.
	parallelPurges = 4
)

// BatchDeleter is a Store that can delete up to 1,000 files in one request.
type BatchDeleter interface {
	// DeleteBatch returns the errors of single files by name, or that of the request. After
	// errors.ErrUnsupported, the caller uses Store.Delete.
	DeleteBatch(ctx context.Context, names []string) (failed map[string]error, err error)
}

var errPaused = errors.New("the cluster is fenced, or being restored")

// DeleteAll deletes files, in batches if the store can.
func (t *Tier) DeleteAll(ctx context.Context, names []string) error {
	for batch := range slices.Chunk(names, deleteBatchFiles) {
		if _, err := t.deleteBatch(ctx, batch); err != nil {
			return err
		}
	}
	return nil
}

// deleteOwned is DeleteAll for the files that this cluster may delete. That can change between two batches.
func (t *Tier) deleteOwned(ctx context.Context, names []string) error {
	for batch := range slices.Chunk(names, deleteBatchFiles) {
		if t.Settings().Paused {
			return errPaused
		}
		if _, err := t.deleteBatch(ctx, t.owned(batch)); err != nil {
			return err
		}
	}
	return nil
}

// owned returns the names that lie in an Owned Incarnation.
func (t *Tier) owned(names []string) (owned []string) {
	dirs := map[string]bool{}
	for _, in := range t.Settings().Incarnations {
		dirs[in.ID.String()] = in.Owned
	}
	for _, name := range names {
		if dir, _, _ := strings.Cut(name, "/"); dirs[dir] {
			owned = append(owned, name)
		}
	}
	return owned
}

// deleteBatch returns the files that may still exist, and the error of one of them.
func (t *Tier) deleteBatch(ctx context.Context, names []string) (left []string, err error) {
	store, ok := t.o.Store.(BatchDeleter)
	if !ok || len(names) < 2 {
		return t.deleteEach(ctx, names)
	}
	failed, err := store.DeleteBatch(ctx, names)
	if errors.Is(err, errors.ErrUnsupported) {
		return t.deleteEach(ctx, names)
	}
	if t.count(err) != nil {
		return names, err
	}
	var unsupported []string
	for _, name := range names {
		if cause := failed[name]; errors.Is(cause, errors.ErrUnsupported) {
			unsupported = append(unsupported, name)
		} else if cause != nil {
			left, err = append(left, name), cause
		}
	}
	if err != nil {
		t.Errors.Add(1)
	}
	alsoLeft, eachErr := t.deleteEach(ctx, unsupported)
	return append(left, alsoLeft...), errors.Join(err, eachErr)
}

// deleteEach stops at the first error. The files that failed come last in left, so that a retry gets to the others.
func (t *Tier) deleteEach(ctx context.Context, names []string) (left []string, err error) {
	deleted := make([]bool, len(names))
	err = task.Each(names, parallelDeletes, func(i int, name string) error {
		err := t.Delete(ctx, name)
		deleted[i] = err == nil
		return err
	})
	for i, name := range names {
		if !deleted[i] {
			left = append(left, name)
		}
	}
	failed := min(len(left), parallelDeletes)
	return slices.Concat(left[failed:], left[:failed]), err
}

// Purge deletes dir and all below it. It stops if confirm returns an error, which it calls after
// each listing, from several goroutines.
func (t *Tier) Purge(ctx context.Context, dir string, confirm func() error) error {
	list, err := t.List(ctx, dir)
	if err != nil {
		return err
	}
	if err := confirm(); err != nil {
		return err
	}
	var names, dirs []string
	for _, file := range list {
		if file.Dir {
			dirs = append(dirs, dir+"/"+file.Name)
		} else {
			names = append(names, dir+"/"+file.Name)
		}
	}
	if err := task.Each(dirs, parallelPurges, func(_ int, below string) error { return t.Purge(ctx, below, confirm) }); err != nil {
		return err
	}
	if err := t.DeleteAll(ctx, names); err != nil {
		return err
	}
	return t.Delete(ctx, dir)
}
