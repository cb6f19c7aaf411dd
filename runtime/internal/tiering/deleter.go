package tiering

import (
	"context"
	"time"

	"github.com/sluicehq/sluice/actors/service"
)

// deleteDelayMax is how long a queued delete waits for others to share its request.
const deleteDelayMax = 5 * time.Second

// deleter empties the node's delete queue. A stop does not wait for it: the next leaders sweep.
type deleter struct {
	*env
	flushes retry
}

func newDeleter(e *env, run *service.Run) *deleter {
	return &deleter{env: e, flushes: retry{work: run.Work("deleting unused objects")}}
}

func (d *deleter) pass(ctx context.Context) {
	in := uint64(d.view().state.current().ID)
	if in != d.writable.Load() || in != d.verified.Load() {
		d.flushes.reset()
		return
	}
	waiting := d.flushes.err() != nil || d.tier.DeletesDue(min(d.Interval/2, deleteDelayMax))
	if waiting && d.flushes.due() {
		d.flushes.note(ctx, d.tier.FlushDeletes(ctx), d.Log, "delete unused objects")
	}
}

func (d *deleter) describe(status *TierStatus) {
	if d.flushes.err() != nil {
		status.Failing++
	}
}
