package backendtest

import (
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"

	"github.com/sluicehq/sluice/actors/sink/internal/file"
)

var errCrashed = errors.New("the process has crashed")

// process is one run of a sink. Once it has crashed, no call reaches its backend
// except those that release resources, as the kernel would.
type process struct {
	crashAt  int64 // the step at which it crashes; 0 for none
	recovers bool  // only that step fails
	// At step pauseAt, meanwhile runs before the process goes on.
	pauseAt   int64
	meanwhile func()
	onCrash   func() // if set, runs in each step that fails
	// beforeReplace, if set, runs before the first step of each Replace.
	beforeReplace func(original, repacked file.Record)
	at            file.Location // of its backend

	steps  atomic.Int64
	killed atomic.Bool
	calls  sync.RWMutex // read-locked during each call of the backend

	mu      sync.Mutex
	release []func()
}

// step is a point at which the process may crash.
func (p *process) step() error {
	n := p.steps.Add(1)
	if n == p.pauseAt && !p.killed.Load() {
		p.meanwhile()
	}
	if p.killed.Load() || n == p.crashAt || p.crashAt > 0 && n > p.crashAt && !p.recovers {
		if p.onCrash != nil {
			p.onCrash()
		}
		return errCrashed
	}
	return nil
}

// around runs do between two steps.
func (p *process) around(do func() error) error {
	p.calls.RLock()
	defer p.calls.RUnlock()
	if err := p.step(); err != nil {
		return err
	}
	return errors.Join(do(), p.step())
}

// kill crashes the process and returns when nothing of it runs any more.
func (p *process) kill() {
	p.killed.Store(true)
	p.calls.Lock()
	defer p.calls.Unlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, release := range p.release {
		release()
	}
	p.release = nil
}

func (p *process) onKill(release func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.release = append([]func(){release}, p.release...) // writers before their backend
}

func (p *process) open(d Destination) file.Open {
	return func(at file.Location) (file.Backend, error) {
		p.at = at
		b, err := d.Open(p.step)(at)
		if err != nil {
			return nil, err
		}
		closeOnce := sync.OnceFunc(b.Close)
		p.onKill(closeOnce)
		return faultyBackend{b, p, closeOnce}, nil
	}
}

type faultyBackend struct {
	file.Backend
	process *process
	close   func()
}

func (b faultyBackend) Stage(ctx context.Context, rec *file.Record) (file.Writer, error) {
	b.process.calls.RLock()
	defer b.process.calls.RUnlock()
	if err := b.process.step(); err != nil {
		return nil, err
	}
	w, err := b.Backend.Stage(ctx, rec)
	if err != nil {
		return nil, err
	}
	closeOnce := sync.OnceValue(w.Close)
	b.process.onKill(func() { _ = closeOnce() })
	faulty := faultyWriter{w, b.process, closeOnce}
	if sealer, ok := w.(file.Sealer); ok {
		return faultySealer{faulty, sealer}, nil
	}
	if r, ok := w.(io.ReaderAt); ok {
		return readableWriter{faulty, r}, nil
	}
	return faulty, nil
}

func (b faultyBackend) Publish(rec file.Record) error {
	return b.process.around(func() error { return b.Backend.Publish(rec) })
}

func (b faultyBackend) Discard(rec file.Record) error {
	return b.process.around(func() error { return b.Backend.Discard(rec) })
}

func (b faultyBackend) SyncNames() error { return b.process.around(b.Backend.SyncNames) }
func (b faultyBackend) Close()           { b.close() }

type faultyWriter struct {
	file.Writer
	process *process
	close   func() error
}

func (w faultyWriter) Write(ctx context.Context, p []byte) (n int, err error) {
	err = w.process.around(func() (err error) {
		n, err = w.Writer.Write(ctx, p)
		return err
	})
	return n, err
}

func (w faultyWriter) Undo(length int64) error {
	return w.process.around(func() error { return w.Writer.Undo(length) })
}

func (w faultyWriter) Sync(length int64) error {
	return w.process.around(func() error { return w.Writer.Sync(length) })
}

func (w faultyWriter) Close() error { return w.close() }
