package shutdown

import (
	"context"
	"log/slog"

	"github.com/sluicehq/sluice/internal/task"
)

// Step is a part of a stop that may hang or panic without keeping the store from being closed.
type Step struct {
	log  *slog.Logger
	name string
	done chan struct{}
}

// Start runs work in a goroutine.
func Start(log *slog.Logger, name string, work func()) Step {
	s := Step{log, name, make(chan struct{})}
	task.Go(task.Logged(log, "shutdown"), func() {
		defer close(s.done)
		work()
	})
	return s
}

// Wait returns when the step is done, or with a warning when ctx ends.
func (s Step) Wait(ctx context.Context) {
	if task.Wait(ctx, s.done) != nil && !task.Closed(s.done) {
		s.log.Warn("a step of the stop has not finished in time; stopping without it", "step", s.name)
	}
}
