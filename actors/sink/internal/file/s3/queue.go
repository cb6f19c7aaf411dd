package s3

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/client/s3"
	"github.com/sluicehq/sluice/internal/task"
)

// filesAtOnce is how many files of one sink are uploaded concurrently.
const filesAtOnce = 8

var retry = backoff.Policy{Min: 200 * time.Millisecond, Max: 10 * time.Second}

// retryRefused is slower: such files can be many, and stay for long.
var retryRefused = backoff.Policy{Min: 200 * time.Millisecond, Max: time.Minute}

// backlog measures closed files that wait for their upload.
type backlog struct {
	files int
	bytes int64
}

// defaultBacklog is the backlog at which the sink waits.
var defaultBacklog = backlog{files: 2000, bytes: 1 << 30}

// job is the publication of one file.
type job struct {
	upload // belongs to the worker that has the job

	// Under the queue's lock:
	unsent   int64
	done     bool
	result   error // once done: nil or file.ErrLost
	err      error // of the last attempt
	refusals int   // attempts in a row in which the store may have refused just this key
}

// uploadQueue publishes files in the background, and retries until it is closed.
type uploadQueue struct {
	background *file.Background
	log        *slog.Logger
	limit      backlog
	patience   time.Duration // of awaitRoom, without any progress
	attempt    func(context.Context, *upload) error
	uploading  func() bool // a part is on its way over a slow link
	keysVary   bool        // so a refused key is no outage
	ctx        context.Context
	cancel     context.CancelFunc
	running    sync.WaitGroup

	mu        sync.Mutex
	jobs      map[string]*job // by file ID, until publish has reported success
	recovered map[string]bool // IDs that an earlier run may have begun to upload
	waiting   []*job
	workers   int
	backlog   backlog
	failing   int   // jobs whose last attempt failed
	refused   int   // those of them that have refusals
	lastErr   error // of the latest of those attempts
	changed   task.Broadcast
}

func newUploadQueue(background *file.Background, log *slog.Logger, limit backlog, patience time.Duration, uploading func() bool, attempt func(context.Context, *upload) error) *uploadQueue {
	q := &uploadQueue{background: background, log: log, limit: limit, patience: patience, uploading: uploading, attempt: attempt,
		jobs: map[string]*job{}, recovered: map[string]bool{}}
	q.ctx, q.cancel = context.WithCancel(background.Context())
	return q
}

func (q *uploadQueue) noteRecovered(id string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	id, _ = originalOf(id, 0)
	q.recovered[id] = true
}

// publish queues a file at its first call, and returns nil once the object exists.
func (q *uploadQueue) publish(rec file.Record) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch j := q.jobs[rec.ID]; {
	case j == nil:
		q.add(rec)
	case j.done:
		delete(q.jobs, rec.ID)
		return j.result
	case j.refusals > 0:
		return unavailable{file.ErrInProgress}
	}
	if failing := q.failing - q.refused; failing > 0 && failing >= q.workers {
		return unavailable{file.ErrInProgress}
	}
	return file.ErrInProgress
}

func (q *uploadQueue) add(rec file.Record) {
	j := &job{unsent: rec.Length}
	original, _ := originalOf(rec.ID, 0)
	j.upload = upload{rec: rec, repeated: q.recovered[original], sent: func(n int64) { q.sent(j, n) }}
	delete(q.recovered, original)
	q.jobs[rec.ID] = j
	q.backlog.files++
	q.backlog.bytes += j.unsent
	q.enqueue(j)
}

// enqueue is called under mu.
func (q *uploadQueue) enqueue(j *job) {
	q.waiting = append(q.waiting, j)
	if q.workers < filesAtOnce && q.ctx.Err() == nil {
		q.workers++
		q.start(q.work)
	}
}

// start runs fn, for which close waits.
func (q *uploadQueue) start(fn func()) {
	q.running.Add(1)
	q.background.Start(func() {
		defer q.running.Done()
		fn()
	})
}

// work uploads until nothing waits. A job whose key is refused waits without a worker, so
// that it does not hold up the others.
func (q *uploadQueue) work() {
	failures := 0
	for j := q.next(); j != nil; j = q.next() {
		err := q.attempt(q.ctx, &j.upload)
		if err != nil && q.ctx.Err() != nil {
			return
		}
		done, refusals := q.finish(j, err)
		if done {
			failures = 0
			continue
		}
		if refusals > 0 {
			q.start(func() {
				_ = retryRefused.Wait(q.ctx, refusals-1) // enqueue notices the end
				q.mu.Lock()
				defer q.mu.Unlock()
				q.enqueue(j)
			})
			continue
		}
		_ = retry.Wait(q.ctx, failures) // next notices the end
		failures++
		q.mu.Lock()
		q.waiting = append(q.waiting, j)
		q.mu.Unlock()
	}
}

// next returns nil when the worker is to end.
func (q *uploadQueue) next() (j *job) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.waiting) == 0 || q.ctx.Err() != nil {
		q.workers--
		q.background.Wake()
		return nil
	}
	j, q.waiting[0] = q.waiting[0], nil
	q.waiting = q.waiting[1:]
	return j
}

func (q *uploadQueue) finish(j *job, err error) (done bool, refusals int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if errors.Is(err, file.ErrLost) {
		j.result, err = err, nil
	}
	q.refused -= min(j.refusals, 1)
	if j.refusals++; !q.keysVary || !s3.MayRefuseKey(err) {
		j.refusals = 0
	}
	q.refused += min(j.refusals, 1)
	switch {
	case err != nil && j.err == nil:
		if q.failing++; q.failing == 1 {
			q.log.Warn("upload to S3 failed; will retry with backoff", "err", err)
		}
	case err == nil && j.err != nil:
		if q.failing--; q.failing == 0 {
			q.log.Info("uploads to S3 work again")
		}
	}
	if j.err, j.done = err, err == nil; j.done {
		q.backlog.files--
		q.backlog.bytes -= j.unsent
	} else {
		q.lastErr = err
	}
	q.changed.Wake()
	q.background.Wake()
	return j.done, j.refusals
}

// sent takes an uploaded part off the backlog, so that one large file does not keep the
// sink waiting until its end.
func (q *uploadQueue) sent(j *job, n int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	n = min(n, j.unsent) // an upload may start over
	j.unsent -= n
	q.backlog.bytes -= n
	q.changed.Wake()
}

// problem is why uploads fail, or nil.
func (q *uploadQueue) problem() error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.failing == 0 {
		return nil
	}
	return fmt.Errorf("upload failed (files waiting: %d): %w", q.backlog.files, q.lastErr)
}

// outage is problem, unless all that fails may be due to its key.
func (q *uploadQueue) outage() error {
	q.mu.Lock()
	keysOnly := q.failing == q.refused
	q.mu.Unlock()
	if keysOnly {
		return nil
	}
	return q.problem()
}

// awaitRoom returns when the backlog is below its limit. It waits while uploads make
// progress, because an error makes the sink close its files early.
func (q *uploadQueue) awaitRoom(ctx context.Context) error {
	for {
		q.mu.Lock()
		now, changed := q.backlog, q.changed.Next()
		q.mu.Unlock()
		if now.files < q.limit.files && now.bytes < q.limit.bytes {
			return nil
		}
		if err := q.outage(); err != nil {
			return err
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(q.patience):
			if err := q.problem(); err != nil {
				return err
			}
			if q.uploading() {
				continue
			}
			return fmt.Errorf("S3 is too slow: %d closed files (%d MiB) wait for their upload, and no part finished within %v; check the S3 store and the network",
				now.files, now.bytes>>20, q.patience)
		}
	}
}

// close stops the workers and returns what they left.
func (q *uploadQueue) close() backlog {
	q.cancel()
	q.running.Wait()
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.backlog
}
