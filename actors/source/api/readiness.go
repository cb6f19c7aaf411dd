package api

import (
	"context"
	"sync"

	"github.com/sluicehq/sluice/internal/task"
)

// ReadyWaiter is a Source that needs time to start, for example to bind a port.
// A deployment waits for it. Any other source is ready as soon as it is made.
type ReadyWaiter interface {
	// WaitReady returns nil once Run has got past what can fail its start, or
	// ctx's error. It is called concurrently with Run.
	WaitReady(ctx context.Context) error
}

// Readiness implements [ReadyWaiter] for a source that embeds it. The zero value
// is not ready. It is safe for concurrent use.
type Readiness struct {
	create, set sync.Once
	ready       chan struct{}
}

func (r *Readiness) signal() chan struct{} {
	r.create.Do(func() { r.ready = make(chan struct{}) })
	return r.ready
}

// SetReady ends all waits. Further calls do nothing.
func (r *Readiness) SetReady() { r.set.Do(func() { close(r.signal()) }) }

// WaitReady returns nil once SetReady has been called, or ctx's error.
func (r *Readiness) WaitReady(ctx context.Context) error {
	return task.Wait(ctx, r.signal())
}
