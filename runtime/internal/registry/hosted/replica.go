package hosted

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/topic/logscan"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/registry"
)

// pageTimeout is how long a request waits for a leader that hangs.
const pageTimeout = 2 * time.Second

// replica is a node's copy of the registry's state, which it pulls from the leader.
type replica struct {
	topic    topic
	last     atomic.Pointer[syncResult]
	complete atomic.Bool // see page

	turn    task.Semaphore // the lock of what follows
	state   *registry.State
	at      position
	readAt  time.Time
	skipped string
}

type syncResult struct {
	began   time.Time
	state   *registry.State // the newest that was ever complete, or nil
	err     error
	skipped string
}

func newReplica(t topic) *replica {
	r := &replica{topic: t, turn: make(task.Semaphore, 1)}
	r.last.Store(new(syncResult))
	return r
}

// sync returns a state with all that was committed before the call. With an error it is an
// older one, or nil. Callers that wait together share one read.
func (r *replica) sync(ctx context.Context) (*registry.State, error) {
	called := time.Now()
	if r.turn.Acquire(ctx) != nil {
		last := r.last.Load()
		return last.state, errors.Join(errors.New("it has not caught up in time"), last.err)
	}
	defer r.turn.Release()
	last := *r.last.Load()
	if !last.began.After(called) {
		last.began = time.Now()
		if last.err = r.catchUp(ctx); last.err == nil {
			last.state, last.skipped = r.state, r.skipped
		}
		if last.err == nil || ctx.Err() == nil { // one caller's impatience is not the others' failure
			r.last.Store(&last)
		}
	}
	return last.state, last.err
}

func (r *replica) catchUp(ctx context.Context) error {
	if time.Since(r.readAt) > period.RegistryReload.Duration() {
		period.RegistryReload.FiredIf(r.at.Offset > 0)
		r.at = position{}
	}
	for {
		bounded, cancel := context.WithTimeout(ctx, pageTimeout)
		p, err := r.topic.read(bounded, r.at)
		cancel()
		if err != nil {
			return err
		}
		if r.at, r.readAt = p.From, time.Now(); r.at.Offset == 0 {
			r.state, r.skipped = registry.NewState(), ""
		}
		if r.at.Offset, err = logscan.Batches(p.Batches, r.at.Offset, r.applyBatch); err != nil {
			return fmt.Errorf("read topic %s at offset %d: %w", registry.Topic, r.at.Offset, err)
		}
		if len(p.Batches) == 0 || r.at.Offset >= p.End {
			r.complete.Store(p.Complete)
			return nil
		}
	}
}

// applyBatch does not use the decompression pool, of which a produce request that waits for it may hold all.
func (r *replica) applyBatch(b record.Batch) error {
	if b.Control() || b.Count() == 0 {
		return nil
	}
	records, _, err := b.Payload(record.TopicLimits)
	if err != nil {
		return err
	}
	it := record.Iterate(records, b.Count())
	for it.Next() {
		if err := r.state.Apply(registry.Record{Key: it.Key(), Value: it.Value(), Timestamp: b.BaseTimestamp() + it.TimestampDelta()}); err != nil {
			offset := int64(b.BaseOffset()) + int64(it.OffsetDelta())
			if r.skipped == "" {
				r.skipped = fmt.Sprintf("offset %d of topic %s is skipped: %v", offset, registry.Topic, err)
				r.topic.Log.Warn("the schema registry skips a record; later ones are not logged", "offset", offset, "err", err)
			}
		}
	}
	return it.Err()
}

func (r *replica) problem() string {
	last := r.last.Load()
	if last.err != nil {
		return "the schema registry takes no changes, and its answers may be out of date: " + last.err.Error()
	}
	return last.skipped
}
