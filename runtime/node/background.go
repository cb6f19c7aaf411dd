package node

import (
	"context"
	"log/slog"
	"slices"
	"sync"

	"github.com/sluicehq/sluice/internal/task"
)

// A startFunc starts a background service, and returns what stops it and waits for its end:
// nil if the service has nothing to do on this node.
type startFunc func() (stop func())

// background runs services from the end of Serve until Stop, which ends them in reverse order
// before the broker. Stop may come first; then none starts.
type background struct {
	mu       sync.Mutex
	services []startFunc // not started yet
	stops    []func()
}

func (b *background) start() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, start := range b.services {
		if stop := start(); stop != nil {
			b.stops = append(b.stops, stop)
		}
	}
	b.services = nil
}

func (b *background) stop() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, stop := range slices.Backward(b.stops) {
		stop()
	}
	b.services, b.stops = nil, nil
}

// startLoop runs loop, again after a panic, until stop closes done. stop waits for its end.
func startLoop(log *slog.Logger, name string, loop func(done <-chan struct{})) (stop func()) {
	return task.Background(context.Background(), func(ctx context.Context) {
		task.Retry(ctx.Done(), task.Logged(log, name), func() { loop(ctx.Done()) })
	})
}
