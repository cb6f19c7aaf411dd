// Package writes is the write queue as the store's other components see it.
package writes

import (
	"errors"
	"slices"

	"github.com/sluicehq/sluice/persistence/internal/layout"
)

// Changes is what one transaction sets and deletes.
type Changes struct {
	Sets    []layout.KV
	Deletes [][]byte
}

// Set is the change of one key.
func Set(key, value []byte) Changes { return Changes{Sets: []layout.KV{{Key: key, Value: value}}} }

// Queue orders changes with the store's appends. All methods but Maintain wait for the committer,
// and must not be called from its goroutine.
type Queue interface {
	// Apply returns when c is acknowledged. For the state of an interval log that is before its commit.
	Apply(c Changes) error
	// Maintain queues changes that depend on no write in flight, and for which no client waits. Unless
	// it refuses them, it calls done after their commit; or with ErrStale, if stale is true by then.
	Maintain(c Changes, stale func() bool, done func(error)) error
	// FlushLazy returns when Badger has all that interval logs have acknowledged.
	FlushLazy() error
	// FlushLazyOf is FlushLazy for the keys that begin with prefix, and the others of their log. It waits
	// for no data disk on account of another log.
	FlushLazyOf(prefix []byte) error
	// FlushState returns when Badger has every acknowledged change of those keys.
	FlushState(prefix []byte) error
	// Checkpoint returns when Badger has every write that was acknowledged early. then, unless nil, is
	// called at that moment: no write is acknowledged early or shared until it returns.
	Checkpoint(then func()) error
	// BetweenCommits calls fn on the committer's goroutine, while no transaction runs.
	BetweenCommits(fn func()) error
}

// ErrStale says that the log was truncated or compacted during an edit, which had no effect.
var ErrStale = errors.New("the log was truncated or compacted meanwhile")

// SetAll stores sets in as many transactions as they need.
func SetAll(q Queue, sets []layout.KV) error {
	for part := range slices.Chunk(sets, layout.MaintenanceKeys) {
		if err := q.Apply(Changes{Sets: part}); err != nil {
			return err
		}
	}
	return q.FlushLazy()
}
