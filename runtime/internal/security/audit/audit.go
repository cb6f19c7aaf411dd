// Package audit records logins, denials and administrative changes as hash-chained JSON
// lines. See docs/secure/audit.md.
package audit

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/task"
)

const (
	// queueMax bounds the entries that wait for the disk. Successful changes have as many places again.
	queueMax = 16 << 10
	// batchMax is how many changes of one call share a write. It keeps a large request
	// from overflowing the queue.
	batchMax = 256
	// changeWait is how long Record waits for a change to reach the disk.
	changeWait = time.Second
	// closeWait is how long Close waits for a stalled disk or pipe.
	closeWait = 2 * time.Second
	// retryInterval is how often a log that has lost events tries to say so.
	retryInterval = 5 * time.Second
)

// Options configure Open.
type Options struct {
	// Path is the current file. Rotated ones are Path.1, the newest, to Path.7.
	Path string
	// MaxBytes bounds all files together. Zero means 256 MiB.
	MaxBytes int64
	// Stream is written instead of files, if set.
	Stream io.Writer
	// Node is the node's name, which every line carries.
	Node string
	// Log is told of failures, and receives the changes that cannot be written.
	Log *slog.Logger
	// Tree gets the actor "audit-writer".
	Tree *supervise.Tree
}

// Stats count a log's events since it was opened.
type Stats struct {
	Written    uint64 // lines
	Summarized uint64 // events that are only counted in a line
	Lost       uint64 // events that could not be written
	Failure    string // why the latest write failed; "" if it did not
}

// output appends entries to a chain. After an error the chain ends in a whole line. One goroutine at a time uses it.
type output interface {
	append(entries []entry, sync bool) error
	close() error
}

// Log writes events. A nil Log records nothing.
type Log struct {
	out  output
	node string
	log  *slog.Logger

	// These are nil in a log from New, which has no goroutine.
	wake, stopped chan struct{}
	writer        *supervise.Service
	closing       sync.Once

	mu         sync.Mutex
	limiter    *limiter
	queue      []entry
	written    chan struct{} // closed when what is in queue has been handled
	stats      Stats
	unreported uint64 // lost events that no gap line mentions yet
	closed     bool
}

// New returns a log that writes each event to w before Record returns, without a rate limit.
func New(w io.Writer) *Log { return &Log{out: &stream{w: w}} }

// Open returns a log that writes in the background. The caller must close it.
func Open(o Options) (*Log, error) {
	log := cmp.Or(o.Log, slog.Default())
	var out output = &stream{w: o.Stream}
	if o.Stream == nil {
		var err error
		if out, err = openFiles(o.Path, cmp.Or(o.MaxBytes, 256<<20), log); err != nil {
			return nil, err
		}
	}
	l := &Log{
		out: out, node: o.Node, log: log, limiter: newLimiter(), written: make(chan struct{}),
		wake: make(chan struct{}, 1), stopped: make(chan struct{}),
	}
	l.writer = supervise.NewService("audit-writer", l.run)
	if err := l.writer.Start(o.Tree, nil); err != nil {
		return nil, errors.Join(err, out.close())
	}
	return l, nil
}

// Record appends events. It is safe for concurrent use. It never waits for a login or a
// denial. For changes and intents it waits until they are on disk, or the disk has stalled for a
// second, so an actor must not record them.
func (l *Log) Record(events ...Event) {
	if l == nil {
		return
	}
	patience := changeWait
	for batch := range slices.Chunk(events, batchMax) {
		if l.wake == nil {
			l.writeNow(batch)
		} else if !l.recordBatch(batch, patience) {
			patience = 0
		}
	}
}

func (l *Log) entry(e Event) entry {
	return entry{Time: time.Now().UTC(), Node: l.node, Event: e.bounded()}
}

func (l *Log) writeNow(events []Event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range events {
		_ = l.out.append([]entry{l.entry(e)}, false) // the owner of the writer sees its errors
	}
}

// recordBatch reports whether the changes among events were handled in time.
func (l *Log) recordBatch(events []Event, patience time.Duration) bool {
	var changes []entry
	var written <-chan struct{} // of the last change; the queue is written in order
	for _, e := range events {
		next := l.entry(e)
		switch w, lost := l.enqueue(next); {
		case !e.durable():
		case lost:
			l.divert(next)
		case w != nil:
			changes, written = append(changes, next), w
		}
	}
	if written == nil || task.WaitAtMost(written, patience) {
		return true
	}
	for _, e := range changes {
		l.divert(e)
	}
	return false
}

// enqueue returns a nil channel if e is lost, or only counted.
func (l *Log) enqueue(e entry) (written <-chan struct{}, lost bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	room := queueMax
	if e.changedSomething() {
		room *= 2
	} else if !l.limiter.admit(e.Event, time.Now()) { // e.Time can go back, which would refill the budget twice
		l.stats.Summarized++
		return nil, false
	}
	if l.closed || len(l.queue) >= room {
		l.stats.Lost++
		l.unreported++
		return nil, true
	}
	l.queue = append(l.queue, e)
	task.Notify(l.wake)
	return l.written, false
}

// divert copies a change that may never reach the audit log to the node's log.
func (l *Log) divert(e entry) {
	l.log.Error("change not confirmed in the audit log", "type", e.Type, "ok", e.OK, "principal", string(e.Principal), "host", e.Host,
		"request", e.Request, "resource", e.Resource, "detail", e.Detail)
}

// run is one incarnation of the writer. It begins with what an earlier one has left.
func (l *Log) run(r *supervise.Run) {
	window := time.NewTicker(summaryWindow)
	defer window.Stop()
	for summarize := false; r.Proceed(); {
		var retry <-chan time.Time
		if !l.flush(summarize, false) {
			retry = time.After(retryInterval)
		}
		summarize = false
		select {
		case <-l.wake:
		case <-retry:
		case <-window.C:
			summarize = true
		case <-r.Ctx.Done():
		}
	}
}

// finish writes the rest, also if the writer is waiting for its restart.
func (l *Log) finish() {
	defer close(l.stopped)
	l.writer.Stop()
	l.flush(true, true)
	if err := l.out.close(); err != nil {
		l.log.Error("cannot close the audit log", "err", err)
	}
}

// flush writes the queue and reports whether it could.
func (l *Log) flush(summarize, last bool) bool {
	now := time.Now().UTC()
	l.mu.Lock()
	batch, written, lost := l.queue, l.written, l.unreported
	l.queue, l.written, l.unreported, l.closed = nil, make(chan struct{}), 0, last
	if summarize {
		batch = append(batch, l.limiter.summaries(now)...)
	}
	l.mu.Unlock()
	defer close(written)

	events, sync := uint64(0), false
	for _, e := range batch {
		events += max(e.Count, 1)
		sync = sync || e.durable()
	}
	if lost > 0 {
		gap := Event{Type: Gap, Detail: "events could not be written; the node's log has the changes among them"}
		batch = append([]entry{{Time: now, Event: gap, Count: lost}}, batch...)
	}
	if len(batch) == 0 {
		return true
	}
	for i := range batch {
		batch[i].Node = l.node
	}
	err := task.Try(func() error { return l.out.append(batch, sync) })

	l.mu.Lock()
	wasFailing := l.stats.Failure != ""
	if err == nil {
		l.stats.Written += uint64(len(batch))
		l.stats.Failure = ""
	} else {
		l.stats.Lost += events
		l.unreported += lost + events
		l.stats.Failure = err.Error()
	}
	l.mu.Unlock()

	switch {
	case err == nil && wasFailing:
		l.log.Info("the audit log is being written again", "lost", lost)
	case err != nil && !wasFailing:
		l.log.Error("cannot write the audit log; until it can be written, changes are logged here and other events are only counted", "err", err)
	}
	for _, e := range batch {
		if err != nil && e.durable() {
			l.divert(e)
		}
	}
	if failure, ok := errors.AsType[*task.Failure](err); ok {
		panic(failure) // only now, when the batch is accounted for
	}
	return err == nil
}

// Stats returns the log's counters.
func (l *Log) Stats() Stats {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.stats
}

// Close writes what is queued or counted. Later changes go to the node's log.
func (l *Log) Close() error {
	if l == nil || l.wake == nil {
		return nil
	}
	l.closing.Do(func() { task.Go(task.Logged(l.log, "audit log"), l.finish) })
	if task.WaitAtMost(l.stopped, closeWait) {
		return nil
	}
	return fmt.Errorf("the audit log has not been written within %s; its last events may be missing", closeWait)
}
