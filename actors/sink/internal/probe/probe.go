// Package probe checks a sink's destination on demand, for readiness.
package probe

import (
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/internal/health"
	"github.com/sluicehq/sluice/internal/task"
)

const (
	// probeWait is how long a status waits for a probe that it has started.
	probeWait = 200 * time.Millisecond
	// probeEvery is how long a probe's result holds.
	probeEvery = 100 * time.Millisecond
)

// Probe finds out whether a sink could deliver, so that one without events is not
// taken for ready. It runs only when the status is asked for, and a check that hangs
// does not hold the status up.
type Probe struct {
	Check   func() error
	Pending string // the reason while the first check takes long; "" is none

	mu      sync.Mutex
	running bool
	checked time.Time
	last    *api.Problem
}

// Problem implements api.ProblemReporter.
func (p *Probe) Problem() *api.Problem {
	if done := p.start(); done != nil {
		task.WaitAtMost(done, probeWait)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.last
}

// start begins a check if one is due, and returns what is closed at its end.
func (p *Probe) start() <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.running || p.last == nil && time.Since(p.checked) < probeEvery {
		return nil
	}
	if p.running = true; p.checked.IsZero() && p.Pending != "" {
		p.last = &api.Problem{Reason: p.Pending, Since: time.Now()}
	}
	done := make(chan struct{})
	task.Go(task.Logged(nil, "sink probe", p.finish), func() {
		defer close(done)
		p.finish(p.Check())
	})
	return done
}

func (p *Probe) finish(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.running, p.checked = false, time.Now()
	p.last = health.After(p.last, err, p.checked)
}
