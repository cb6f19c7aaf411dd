package link

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/task"
)

const (
	jobsMax = 64
	// pollWait is how long a request waits for its job.
	pollWait = 5 * time.Second
	// abandonAfter ends a job that nobody asks about. Every operation can be run again.
	abandonAfter = 30 * time.Second
)

// jobs are the operations that run on this node. They may outlast a request.
type jobs struct {
	mu       sync.Mutex
	lifetime context.Context // nil unless the service runs
	byID     map[string]*job
	running  task.Group
}

type job struct {
	progress atomic.Pointer[string]
	abandon  *time.Timer
	cancel   context.CancelFunc
	done     chan struct{} // closed when result and err are set
	result   linkapi.LinkResult
	err      error
}

func (j *jobs) open(lifetime context.Context) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.lifetime, j.byID = lifetime, map[string]*job{}
}

func (j *jobs) isOpen() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.lifetime != nil
}

func (j *jobs) close() {
	j.mu.Lock()
	j.lifetime = nil
	j.mu.Unlock()
	j.running.Wait()
}

func (j *jobs) start(owner task.Owner, work func(context.Context, *job) error) (id string, err error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	switch {
	case j.lifetime == nil:
		return "", ErrUnavailable
	case len(j.byID) >= jobsMax:
		return "", fmt.Errorf("%d operations on links are running; try again later", jobsMax)
	}
	ctx, cancel := context.WithCancel(j.lifetime)
	id, started := rand.Text(), &job{cancel: cancel, done: make(chan struct{})}
	started.progress.Store(new("working"))
	started.abandon = time.AfterFunc(abandonAfter, task.Guard(owner, func() { j.end(id) }))
	j.byID[id] = started
	j.running.Start(func() {
		defer close(started.done)
		started.err = owner.Try(func() error { return work(ctx, started) })
	})
	return id, nil
}

func (j *jobs) end(id string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if ended := j.byID[id]; ended != nil {
		ended.abandon.Stop()
		ended.cancel()
		delete(j.byID, id)
	}
}

func (j *jobs) find(id string) *job {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.byID[id]
}

// HasJob reports whether the operation with this job id runs on this node.
func (s *Service) HasJob(id string) bool { return s != nil && s.jobs.find(id) != nil }

// await returns a job's result, or its progress. A caller that goes away ends the job.
func (j *jobs) await(ctx context.Context, id string) (linkapi.LinkResult, error) {
	awaited := j.find(id)
	if awaited == nil {
		return linkapi.LinkResult{}, errors.New("the operation was interrupted by a restart or a new controller; run it again")
	}
	awaited.abandon.Reset(abandonAfter)
	select {
	case <-time.After(pollWait):
		return linkapi.LinkResult{Job: id, Progress: *awaited.progress.Load()}, nil
	case <-awaited.done:
		j.end(id)
		return awaited.result, awaited.err
	case <-ctx.Done():
		j.end(id)
		return linkapi.LinkResult{}, ctx.Err()
	}
}
