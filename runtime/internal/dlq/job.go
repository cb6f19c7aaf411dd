package dlq

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/topologies"
)

// The states of a job.
const (
	Running   = "running"
	Done      = "done"
	Cancelled = "cancelled"
	Failed    = "failed"
)

func noteSkipped(j *admin.DeadLetterJob, id string, why error) {
	if j.Skipped++; j.Skipped == 1 {
		j.SkipReason = fmt.Sprintf("letter %s: %v", id, why)
	}
}

const (
	// jobsKept is how many jobs are remembered, besides running ones.
	jobsKept = 64
	// answerWait is how long a request waits for the end of its job, which small ones reach.
	answerWait = time.Second
	// waitingAfter is how long a batch may take before its job counts as waiting.
	waitingAfter = 2 * time.Second
)

var errCancelled = errors.New("cancelled")

type job struct {
	stop  context.CancelCauseFunc
	ended chan struct{}

	mu      sync.Mutex
	now     admin.DeadLetterJob
	sending time.Time // since when a batch is on its way
}

func (j *job) update(change func(*admin.DeadLetterJob)) {
	j.mu.Lock()
	defer j.mu.Unlock()
	change(&j.now)
}

func (j *job) setSending(since time.Time) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.sending = since
}

func (j *job) status() admin.DeadLetterJob {
	j.mu.Lock()
	defer j.mu.Unlock()
	status := j.now
	status.Waiting = !j.sending.IsZero() && time.Since(j.sending) > waitingAfter
	return status
}

// await returns the status at the job's end, or after limit.
func (j *job) await(limit time.Duration) admin.DeadLetterJob {
	task.WaitAtMost(j.ended, limit)
	return j.status()
}

// start runs a job in the background. If it fails, run is not called.
func (s *Service) start(status admin.DeadLetterJob, run func(context.Context, *job) error) (*job, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closing.Err() != nil {
		return nil, context.Cause(s.closing)
	}
	status.ID, status.Node, status.State, status.Started = strings.ToLower(rand.Text()[:12]), s.node, Running, time.Now()
	ctx, stop := context.WithCancelCause(s.closing)
	j := &job{stop: stop, ended: make(chan struct{}), now: status}
	if len(s.jobs) >= jobsKept {
		if i := slices.IndexFunc(s.jobs, func(j *job) bool { return j.status().State != Running }); i >= 0 {
			s.jobs = slices.Delete(s.jobs, i, i+1)
		}
	}
	s.jobs = append(s.jobs, j)
	owner := task.Logged(s.log, "dead-letter "+status.Action)
	s.running.Go(task.Guard(owner, func() {
		defer close(j.ended)
		defer stop(nil)
		s.finish(j, owner.Try(func() error { return run(ctx, j) }))
	}))
	return j, nil
}

func (s *Service) finish(j *job, err error) {
	j.update(func(status *admin.DeadLetterJob) {
		status.State, status.Finished = Done, time.Now()
		if errors.Is(err, errCancelled) {
			status.State = Cancelled
		} else if err != nil {
			status.State, status.Error = Failed, topologies.Redact(err.Error())
		}
	})
	status := j.status()
	if status.DryRun {
		return
	}
	args := []any{"queue", status.Queue, "state", status.State, "letters", status.Done, "skipped", status.Skipped}
	if status.State == Failed {
		s.log.Warn("dead-letter "+status.Action+" failed", append(args, "err", status.Error)...)
	} else {
		s.log.Info("dead-letter "+status.Action+" ended", args...)
	}
}

func (s *Service) job(id string) (*job, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, j := range s.jobs {
		if j.status().ID == id {
			return j, nil
		}
	}
	return nil, notFound("node %s knows no job %.64q; if the node restarted, run the command again: unfinished letters are still in their queue", s.node, id)
}

// Job returns the progress of a job.
func (s *Service) Job(id string) (admin.DeadLetterJob, error) {
	j, err := s.job(id)
	if err != nil {
		return admin.DeadLetterJob{}, err
	}
	return j.status(), nil
}

// Cancel stops a job after the batch that is on its way.
func (s *Service) Cancel(id string) (admin.DeadLetterJob, error) {
	j, err := s.job(id)
	if err != nil {
		return admin.DeadLetterJob{}, err
	}
	j.stop(errCancelled)
	return j.await(stopGrace + answerWait), nil
}
