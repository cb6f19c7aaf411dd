package file

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/internal/task"
)

// ErrInProgress is wrapped by the error of a Publish that goes on in the background. It
// is no failed try: the sink keeps the record, and calls Publish again after
// Background.Wake. A sink that closes waits for it, unless the error also wraps
// api.ErrUnavailable and the node is not draining.
var ErrInProgress = errors.New("file is being published")

// Background runs a backend's goroutines for as long as its sink runs.
type Background struct {
	env     api.Env
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
	wake    chan struct{}
}

func newBackground(env api.Env) *Background {
	b := &Background{env: env, wake: make(chan struct{}, 1)}
	b.ctx, b.cancel = context.WithCancel(context.Background())
	return b
}

// Context ends when the sink is closed or abandoned.
func (b *Background) Context() context.Context { return b.ctx }

// Start runs fn, which must return soon after Context ends. A panic restarts the sink.
func (b *Background) Start(fn func()) {
	b.running.Go(func() {
		defer b.env.Recover()
		fn()
	})
}

// Wake tells the sink that a Publish in progress has a new result.
func (b *Background) Wake() { task.Notify(b.wake) }

func (b *Background) stop() {
	b.cancel()
	b.running.Wait()
}

// publishWait is how long after its repacks Close still waits for files in progress, unless
// the node is draining. A reload gives a sink 15 seconds to stop.
const publishWait = 8 * time.Second

// closeContext ends when Close must stop waiting: with the node's drain, if there is one.
func (s *files) closeContext(otherwise time.Duration) (_ context.Context, _ context.CancelFunc, draining bool) {
	if s.env.Draining != nil {
		if drain := s.env.Draining(); drain != nil {
			return drain, func() {}, true
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), otherwise)
	return ctx, cancel, false
}

// inProgress keeps f ready if err says that it is still being published.
func (s *files) inProgress(f *file, err error) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.countUnpublished(f, errors.Is(err, ErrInProgress))
	f.uploading, f.stalled = errors.Is(err, ErrInProgress), errors.Is(err, api.ErrUnavailable)
	if f.uploading {
		f.busy = false
		s.ready = append(s.ready, f)
	}
	return f.uploading
}

// awaitPublished returns when no file is in progress, or ctx ends. Only a drain waits for a
// store that fails. Under closing, after the closer has ended.
func (s *files) awaitPublished(ctx context.Context, draining bool) {
	for s.anyProgressing(draining) {
		if task.Wait(ctx, s.wake) != nil {
			return
		}
		s.closeUploading()
	}
}

func (s *files) anyProgressing(orStalled bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(s.ready, func(f *file) bool { return f.uploading && (orStalled || !f.stalled) })
}

// closeUploading is closeReady for the files in progress alone.
func (s *files) closeUploading() {
	s.mu.Lock()
	ready := s.ready
	s.ready = nil
	s.mu.Unlock()
	for _, f := range ready {
		if f.uploading {
			s.close(f)
		} else {
			s.later(f)
		}
	}
}

// Concurrent is a Backend whose calls mostly wait for a network. The sink stages, syncs,
// closes and recovers its files side by side, so they may be published in any order.
type Concurrent interface {
	// Concurrency is for how many files at once a call is worth making.
	Concurrency() int
}

// concurrency is that of the backend, or else fallback.
func (s *files) concurrency(fallback int) int {
	if b, ok := s.backend.(Concurrent); ok {
		return b.Concurrency()
	}
	return fallback
}

// each calls do for 0 to n-1, up to limit at once, and starts no more after an error.
// It returns the first error. A panic continues in the caller.
func each(n, limit int, do func(i int) error) error {
	var next atomic.Int64
	var failure atomic.Pointer[error]
	work := func() {
		for i := int(next.Add(1)) - 1; i < n && failure.Load() == nil; i = int(next.Add(1)) - 1 {
			if err := do(i); err != nil {
				failure.CompareAndSwap(nil, &err)
			}
		}
	}
	if limit = min(limit, n); limit <= 1 {
		work()
	} else {
		inParallel(limit, work)
	}
	if err := failure.Load(); err != nil {
		return *err
	}
	return nil
}

func inParallel(count int, work func()) {
	var workers task.Group
	for range count {
		workers.Start(work)
	}
	workers.Wait()
}
