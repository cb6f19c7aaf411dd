package tierstore

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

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

// maxQueuedDeletes bounds the queue, at about 13 MB.
const maxQueuedDeletes = 100_000

// deleteQueue collects the garbage of all partitions of a node, so that it is deleted in batches.
//
// Invariant: a committed Head has dropped each file. Names are never reused, so no leader of this
// cluster will need it again, and the delete is safe whoever leads by then. The queue is only in
// memory: a sweep finds what it loses.
type deleteQueue struct {
	mu    sync.Mutex
	names []string
	since time.Time // when it last ceased to be empty
	drops int
}

func (q *deleteQueue) add(names []string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.names) == 0 {
		q.since = time.Now()
	}
	if room := maxQueuedDeletes - len(q.names); len(names) > room {
		names = names[:room]
		q.drops++
	}
	q.names = append(q.names, names...)
}

func (q *deleteQueue) takeBatch() []string {
	q.mu.Lock()
	defer q.mu.Unlock()
	batch := slices.Clone(q.names[:min(len(q.names), deleteBatchFiles)])
	q.names = slices.Delete(q.names, 0, len(batch))
	return batch
}

func (q *deleteQueue) dropAll() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.names) > 0 {
		q.names = nil
		q.drops++
	}
}

// DeleteLater queues files that a committed Head has dropped, except those of another cluster. It never blocks.
// Files that were never committed do not belong here: a restore or the next leader of a backup may adopt them.
func (t *Tier) DeleteLater(names ...string) {
	t.deletes.add(t.owned(names))
	t.dropDeletesIfPaused()
}

// dropDeletesIfPaused keeps deletes from outlasting a fence, after which the cluster may have other Heads.
func (t *Tier) dropDeletesIfPaused() {
	if t.Settings().Paused {
		t.deletes.dropAll()
	}
}

// FlushDeletes deletes the queued files. Those that fail go to the end of the queue.
func (t *Tier) FlushDeletes(ctx context.Context) error {
	for {
		t.dropDeletesIfPaused()
		batch := t.deletes.takeBatch()
		left, err := t.deleteBatch(ctx, t.owned(batch))
		t.DeleteLater(left...)
		if err != nil || len(batch) < deleteBatchFiles {
			return err
		}
	}
}

// DeletesDue reports whether the queued files fill a batch, or have waited for delay.
func (t *Tier) DeletesDue(delay time.Duration) bool {
	q := &t.deletes
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.names) >= deleteBatchFiles || len(q.names) > 0 && time.Since(q.since) >= delay
}

// DeleteDrops counts how often the queue has dropped files. After each time, the partitions need a sweep.
func (t *Tier) DeleteDrops() int {
	t.deletes.mu.Lock()
	defer t.deletes.mu.Unlock()
	return t.deletes.drops
}
