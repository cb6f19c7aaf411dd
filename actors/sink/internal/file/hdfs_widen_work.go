package file

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/file/published"
	"github.com/sluicehq/sluice/actors/sink/internal/widen"
	"github.com/sluicehq/sluice/internal/backoff"
)

var rewriteRetry = backoff.Policy{Min: 250 * time.Millisecond, Max: 30 * time.Second}

// work is the widener's worker. It ends with the last widening, or with the sink.
func (w *widener) work() {
	for failures := 0; ; {
		job := w.next()
		err := w.rewrite(&job)
		if w.ctx.Err() != nil {
			return
		}
		idle, err := w.conclude(&job, err)
		switch {
		case idle:
			return
		case err == nil:
			failures = 0
			continue
		}
		w.env.Log.Warn("cannot rewrite the lake's files; will retry", "err", err, "retry", rewriteRetry.Delay(failures))
		if rewriteRetry.Wait(w.ctx, failures) != nil {
			return
		}
		failures++
	}
}

// next returns a copy of the widening to work on.
func (w *widener) next() widening {
	w.mu.Lock()
	defer w.mu.Unlock()
	job := *w.pending[slices.Min(slices.Collect(maps.Keys(w.pending)))]
	job.Changes = slices.Clone(job.Changes)
	return job
}

// rewrite is one attempt to give all files of a table its columns.
func (w *widener) rewrite(job *widening) error {
	w.status.begin(job)
	if len(job.Changes) == 0 {
		return nil
	}
	files, err := w.prepare(job)
	if err != nil {
		return err
	}
	if err := w.files.awaitFinished(w.ctx); err != nil {
		return err
	}
	// A cluster that continues from the checkpoint must know that the lake has changed.
	w.files.flushCheckpoint(w.ctx)
	if job.found == nil {
		found, err := files.Scan(w.ctx, &job.Widening, math.MaxInt64)
		if err != nil {
			return err
		}
		job.found = &found
		w.status.begin(job)
	}
	if err := files.Rewrite(w.ctx, &job.Widening, &rewriteOwner{widener: w}); err != nil {
		return err
	}
	return w.files.backend.SyncNames()
}

// prepare makes job durable, and returns its files.
func (w *widener) prepare(job *widening) (files published.Table, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.store == nil {
		return files, published.ErrCannotReplace
	}
	if err = w.save(w.ctx); err == nil {
		err = w.parquet.SaveTables(w.ctx)
	}
	return w.filesOf(job), err
}

// conclude takes the result of an attempt. It reports whether no widening is left, and else why to back off.
func (w *widener) conclude(attempt *widening, err error) (idle bool, _ error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	defer w.changed.Wake()
	job := w.pending[attempt.Table]
	inexact, isInexact := errors.AsType[*widen.InexactError](err)
	switch {
	case job.version != attempt.version:
		err = nil // the next attempt has the later changes too
	case isInexact && job.Widen(inexact):
		job.found = nil
		err = w.accept(job)
	case err == nil:
		err = w.forget(job)
	default:
		job.found = attempt.found
	}
	if err != nil {
		err = fmt.Errorf("widen %s: %w", job.Describe(nil), err)
	}
	w.failure = err
	w.status.fail(err)
	return len(w.pending) == 0, err
}

// forget ends a widening that all files have. Under mu.
func (w *widener) forget(job *widening) error {
	if err := w.env.Keep(w.ctx, api.State{wideningKeyPrefix + job.Table: nil}); err != nil {
		return err
	}
	delete(w.pending, job.Table)
	w.status.end()
	w.status.setSeconds(w.tables.SecondColumns())
	if len(w.pending) == 0 {
		w.files.withholdNew(false)
	}
	return nil
}

// confirmEvery is how long a confirmation holds that the sink is not fenced. It only stops a fenced
// node early: published.Table.Rewrite is safe without.
const confirmEvery = time.Second

// rewriteOwner is the published.Owner of one attempt.
type rewriteOwner struct {
	*widener
	confirming sync.Mutex
	confirmed  time.Time
}

// Admit shares with the converter the turn of large files.
func (o *rewriteOwner) Admit(size, memory int64) (done func()) {
	endTurn := o.files.converter.takeTurn(size)
	lease := o.env.Internal.Schemas.Pool().Lease()
	lease.Resize(memory)
	return func() {
		lease.Release()
		endTurn()
	}
}

func (o *rewriteOwner) Confirm() error {
	o.confirming.Lock()
	defer o.confirming.Unlock()
	if time.Since(o.confirmed) < confirmEvery {
		return nil
	}
	began := time.Now()
	if err := o.files.confirmLake(); err != nil {
		return err
	}
	if err := o.files.confirmOwner(); err != nil {
		return err
	}
	o.confirmed = began
	return nil
}

// Replaced also ends the failure of an earlier attempt, so that deliveries wait for this one.
func (o *rewriteOwner) Replaced(size, moved int64) {
	o.status.replaced(size, moved)
	o.mu.Lock()
	defer o.mu.Unlock()
	o.failure = nil
}
