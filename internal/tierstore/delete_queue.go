package tierstore

import (
	"context"
	"slices"
	"sync"
	"time"
)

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
