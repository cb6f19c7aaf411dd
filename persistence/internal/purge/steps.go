package purge

import (
	"fmt"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/writes"
)

// The steps of a purge. A stop at any point is a stop during Badger's own flush or compaction.

const (
	flushPoll = 20 * time.Millisecond
	flushWait = 30 * time.Second
)

// Purge removes from Badger's files what was deleted before the call.
func (p *Purger) Purge() error {
	p.one.Lock()
	defer p.one.Unlock()
	defer p.measure()
	garbage, _ := p.Pending()
	if err := p.KV.CheckRoom(); err != nil {
		return err
	}
	// A compaction silently drops the rest of a table at a block it cannot read.
	if err := p.Verify(); err != nil {
		return err
	}
	if err := p.compact(); err != nil {
		return err
	}
	return p.Commit(writes.Changes{}, p.KV.StaleBytes()-garbage, nil)
}

func (p *Purger) compact() error {
	// Reads and writes go on beside Flatten, but wait for Flush, so that gets little to do.
	if p.KV.SlowToFlush() {
		if err := p.flatten(); err != nil {
			return err
		}
	}
	// This write also puts every deletion that was counted before it into a memtable.
	if err := p.Queue.Apply(writes.Changes{Sets: []layout.KV{{Key: keys.Flush}}, Deletes: p.KV.StaleProbes()}); err != nil {
		return err
	}
	for deadline := time.Now().Add(flushWait); time.Now().Before(deadline); {
		var flushed bool
		if err := p.Queue.BetweenCommits(func() { flushed = p.KV.Flush() }); err != nil {
			return err
		}
		if flushed {
			return p.flatten()
		}
		if !backoff.Sleep(p.ctx, flushPoll) {
			return health.ErrClosed
		}
	}
	return fmt.Errorf("an earlier memtable was not flushed and released within %s", flushWait)
}

func (p *Purger) flatten() error {
	if p.ctx.Err() != nil {
		return health.ErrClosed
	}
	return p.KV.Flatten()
}
