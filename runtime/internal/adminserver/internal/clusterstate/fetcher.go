package clusterstate

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
)

const (
	// reportWait is how long a snapshot waits for a node that answered in time before.
	reportWait = time.Second
	// reportTimeout ends a request, and reportMaxAge the use of a late answer.
	reportTimeout = 10 * time.Second
	reportMaxAge  = 5 * time.Second
)

var errSlow = errors.New("it does not answer in time")

// fetcher gets one node's reports, with at most one request in flight. A node that has missed
// reportWait is not waited for until it is quick again, so it delays one snapshot, not all.
type fetcher struct {
	mu      sync.Mutex
	pending chan struct{} // closed when the request ends; nil without one
	slow    bool
	latest  *report
	err     error
}

type fetchFunc func(context.Context, peerhttp.Member) (*report, error)

// start asks m unless it is being asked. It returns what to wait for, or nil.
func (f *fetcher) start(m peerhttp.Member, fetch fetchFunc) <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.pending == nil {
		f.pending = make(chan struct{})
		task.Go(task.Logged(nil, "cluster state"), func() { f.run(m, fetch) })
		if f.latest != nil && !f.recent() { // it did answer, but long ago: it gets a new chance
			f.slow = false
		}
	}
	if f.slow {
		return nil
	}
	return f.pending
}

func (f *fetcher) run(m peerhttp.Member, fetch fetchFunc) {
	ctx, cancel := context.WithTimeout(context.Background(), reportTimeout)
	defer cancel()
	asked := clock()
	r, err := recovering(func() (*report, error) { return fetch(ctx, m) })
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.latest, f.err = nil, err; err == nil {
		f.latest, r.at = r, asked
	}
	f.slow = time.Duration(clock()-asked) >= reportWait
	close(f.pending)
	f.pending = nil
}

// result returns the newest report, or why there is no recent one. Call it after the wait.
func (f *fetcher) result() (*report, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.slow = f.slow || f.pending != nil
	switch {
	case f.latest != nil && f.recent():
		return f.latest, nil
	case f.err != nil && !f.slow:
		return nil, f.err
	}
	return nil, errSlow
}

func (f *fetcher) recent() bool { return time.Duration(clock()-f.latest.at) < reportMaxAge }

var clockStart = time.Now()

// clock is monotonic time in nanoseconds, in a third of a time.Time's space. It is never 0.
func clock() int64 { return int64(time.Since(clockStart)) | 1 }

// rate is the growth per second of a counter between two readings; 0 if the earlier one is
// missing, or the counter was reset.
func rate(was, is, wasAt, isAt int64) float64 {
	if wasAt == 0 || isAt <= wasAt || is < was {
		return 0
	}
	return float64(is-was) / time.Duration(isAt-wasAt).Seconds()
}
