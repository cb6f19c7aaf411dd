package rpc

import (
	"context"
	"fmt"
	"time"
)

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
