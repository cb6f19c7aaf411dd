package sink

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/sink/api"
)

const (
	// probeWait is how long a status waits for a probe that it has started.
	probeWait = 200 * time.Millisecond
	// probeEvery is how long a probe's result holds.
	probeEvery = 100 * time.Millisecond
)

// probe finds out whether a sink could deliver, so that one without events is not
// taken for ready. It runs only when the status is asked for, and a check that hangs
// does not hold the status up.
type probe struct {
	check   func() error
	pending string // the reason while the first check takes long; "" is none

	mu      sync.Mutex
	running bool
	checked time.Time
	last    *api.Problem
}

func (p *probe) Problem() *api.Problem {
	if done := p.start(); done != nil {
		select {
		case <-done:
		case <-time.After(probeWait):
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.last
}

// start begins a check if one is due, and returns what is closed at its end.
func (p *probe) start() <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.running || p.last == nil && time.Since(p.checked) < probeEvery {
		return nil
	}
	if p.running = true; p.checked.IsZero() && p.pending != "" {
		p.last = &api.Problem{Reason: p.pending, Since: time.Now()}
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		p.finish(p.check())
	}()
	return done
}

func (p *probe) finish(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.running, p.checked = false, time.Now()
	switch {
	case err == nil:
		p.last = nil
	case p.last == nil:
		p.last = &api.Problem{Reason: err.Error(), Since: p.checked}
	default:
		p.last = &api.Problem{Reason: err.Error(), Since: p.last.Since}
	}
}

// creatable says why no files can be made in dir, which is made if it is missing.
func creatable(dir string) error {
	err := writable(dir)
	if parent := filepath.Dir(dir); errors.Is(err, fs.ErrNotExist) && parent != dir {
		return creatable(parent)
	}
	return err
}

// earlyDial lets a probe make a sink's first connection, which the first delivery then
// uses: the peer sees no connection that is only a test.
type earlyDial struct {
	dial func(context.Context) (peer, error)
	ctx  context.Context // ends a probe's dial
	stop context.CancelFunc

	mu   sync.Mutex // held while dialing
	peer peer
}

func newEarlyDial(dial func(context.Context) (peer, error)) *earlyDial {
	d := &earlyDial{dial: dial}
	d.ctx, d.stop = context.WithCancel(context.Background())
	return d
}

// over says that deliveries have begun, and tell of failures from now on.
func (d *earlyDial) over() bool { return d.ctx.Err() != nil }

// try connects, unless that was done or deliveries have begun.
func (d *earlyDial) try() error {
	if d.over() {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.peer != nil || d.over() {
		return nil
	}
	p, err := d.dial(d.ctx)
	if err == nil {
		d.peer = p
	}
	return err
}

// take ends probing and returns its connection, or nil.
func (d *earlyDial) take() peer {
	d.stop()
	d.mu.Lock()
	defer d.mu.Unlock()
	p := d.peer
	d.peer = nil
	return p
}
