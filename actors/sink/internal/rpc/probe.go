package rpc

import (
	"context"
	"fmt"
	"sync"
	"time"
)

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
	if d.over() { // take has interrupted the dial
		return nil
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

// Verify implements api.Verifier with a call that carries no event.
func (r *rpcSink) Verify(ctx context.Context) error {
	p, err := r.dial(ctx)
	if err != nil {
		return fmt.Errorf("connect to %s: %w; check hostname, port and the TLS settings, and that the other agent is running", r.address, err)
	}
	defer func() { _ = p.Close() }()
	defer context.AfterFunc(ctx, func() { _ = p.Close() })()
	if err := p.Send(time.Now().Add(r.request)); err != nil {
		if ctx.Err() != nil {
			err = context.Cause(ctx)
		}
		return fmt.Errorf("send an empty batch to %s: %w; check that the source there has this sink's type, and the same ssl, compression and protocol settings", r.address, err)
	}
	return nil
}

// Verified implements api.PartialVerifier.
func (r *rpcSink) Verified() (checked, unchecked string) {
	return "reachable, accepts an empty batch", "room in the other agent's channels"
}
