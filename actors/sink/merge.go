package sink

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/sink/internal/private"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/topologies"
)

// TableMerge is for sluice. It is the progress of "sluice table merge" on one sink.
type TableMerge struct {
	ID     string `json:"id"`
	Column string `json:"column"`
	// State is waiting (for the sink to end its batch), running, done or failed.
	State     string    `json:"state"`
	Error     string    `json:"error,omitempty"`
	Bytes     int64     `json:"bytes"` // of the files to rewrite, once that is known
	BytesDone int64     `json:"bytesDone"`
	Files     int64     `json:"files"`  // rewritten, once it is done
	Values    int64     `json:"values"` // moved into the column, likewise
	Started   time.Time `json:"started"`
	Finished  time.Time `json:"finished,omitzero"`
}

// The states of a TableMerge.
const (
	MergeWaiting = "waiting"
	MergeRunning = "running"
	MergeDone    = "done"
	MergeFailed  = "failed"
)

var (
	errMergeStopped = errors.New("the sink stopped before the merge was done, which loses nothing; run the command again when sluice health shows the sink running")
	errMergePaused  = errors.New("the sink is paused; resume it first")
	errMergeNoRun   = errors.New("the sink is not running; sluice health says why")
)

// mergesKept is how many merges of a sink can be asked about.
const mergesKept = 16

// merges takes requests from any goroutine to the run of a sink. All in list but the last are
// finished, and that one too unless there is a run.
type merges struct {
	mu      sync.Mutex
	running bool // there is a run
	list    []TableMerge
	waiting atomic.Bool // the last is; a run looks at this before each batch
}

// StartMerge is for sluice. It asks a member for a merge, or returns the unfinished one of that column.
func (r Ref) StartMerge(m *Member, column string) (TableMerge, error) {
	if r.spec.Paused.Load() {
		return TableMerge{}, errMergePaused
	}
	job, err := m.merges.start(column)
	r.spec.flusher.change(func() {}) // ends the run's wait for records
	return job, err
}

// Merge is for sluice. It returns a recent merge.
func (m *Member) Merge(id string) (TableMerge, bool) {
	m.merges.mu.Lock()
	defer m.merges.mu.Unlock()
	at := slices.IndexFunc(m.merges.list, func(job TableMerge) bool { return job.ID == id })
	if at < 0 {
		return TableMerge{}, false
	}
	return m.merges.list[at], true
}

func (ms *merges) start(column string) (TableMerge, error) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	switch job := ms.unfinished(); {
	case !ms.running:
		return TableMerge{}, errMergeNoRun
	case job != nil && job.Column == column:
		return *job, nil
	case job != nil:
		return TableMerge{}, fmt.Errorf("the sink is merging the column %s; try again when that is done", job.Column)
	}
	job := TableMerge{ID: rand.Text(), Column: column, State: MergeWaiting, Started: time.Now()}
	ms.list = append(ms.list[max(0, len(ms.list)+1-mergesKept):], job)
	ms.waiting.Store(true)
	return job, nil
}

// unfinished needs the lock, and may return nil.
func (ms *merges) unfinished() *TableMerge {
	if n := len(ms.list); n > 0 && ms.list[n-1].Finished.IsZero() {
		return &ms.list[n-1]
	}
	return nil
}

// update changes the unfinished merge, if there is one.
func (ms *merges) update(change func(*TableMerge)) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	if job := ms.unfinished(); job != nil {
		change(job)
	}
}

func (job *TableMerge) finish(merged private.Merged, err error) {
	job.State, job.Files, job.Values, job.Finished = MergeDone, merged.Files, merged.Values, time.Now()
	if err != nil {
		job.State, job.Error = MergeFailed, topologies.Redact(err.Error())
	}
}

// setRunning follows the start and the end of a run.
func (ms *merges) setRunning(running bool) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	ms.running = running
	ms.waiting.Store(false)
	if job := ms.unfinished(); job != nil {
		job.finish(private.Merged{}, errMergeStopped)
	}
}

// acceptMerges takes requests until end is called.
func (d *drain) acceptMerges() (end func()) {
	for _, m := range d.Members {
		m.merges.setRunning(true)
	}
	return func() {
		for _, m := range d.Members {
			m.merges.setRunning(false)
		}
	}
}

// runMerges does those that wait. It must follow beginTurn, which forgets an earlier wake-up.
func (d *drain) runMerges(ctx context.Context) {
	for i, o := range d.members {
		if !o.merges.waiting.Load() {
			continue
		}
		var column string
		o.merges.waiting.Store(false)
		o.merges.update(func(job *TableMerge) { job.State, column = MergeRunning, job.Column })
		d.ready(ctx, i, o)
		merged, err := o.merge(ctx, column)
		switch {
		case err == nil:
			d.Log.Info("merged a column", "sink", o.Name, "column", column, "files", merged.Files, "values", merged.Values)
		case ctx.Err() != nil:
			err = errMergeStopped
		default:
			d.Log.Warn("cannot merge a column", "sink", o.Name, "column", column, "err", err)
		}
		o.merges.update(func(job *TableMerge) { job.finish(merged, err) })
	}
}

func (o *outlet) merge(ctx context.Context, column string) (private.Merged, error) {
	merger, ok := o.sink.(private.Merger)
	switch {
	case o.sink == nil:
		return private.Merged{}, errMergeNoRun
	case !ok:
		return private.Merged{}, private.ErrNoTable
	}
	if err := o.commitDelivered(ctx); err != nil {
		return private.Merged{}, fmt.Errorf("commit the sink's events first: %w; see sluice health, and try again", err)
	}
	return merger.Merge(ctx, column, func(done, total int64) {
		o.merges.update(func(job *TableMerge) { job.BytesDone, job.Bytes = done, total })
	})
}

// commitDelivered returns when all that is delivered is committed.
func (o *outlet) commitDelivered(ctx context.Context) error {
	if o.pending.records > 0 {
		o.commits <- o.cut()
	}
	// Behind a memory channel a commit can wait for events that only this sink would deliver.
	ctx, cancel := context.WithTimeout(ctx, commitMax)
	defer cancel()
	barrier := make(chan chan struct{}, 1)
	if err := task.Send(ctx, o.commits, uncommitted{barrier: barrier}); err != nil {
		return err
	}
	last, err := task.Receive(ctx, barrier)
	if err == nil {
		err = task.Wait(ctx, last)
	}
	return errors.Join(err, o.failure())
}
