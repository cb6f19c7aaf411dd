package broker

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"
)

// configSyncTimeout outlasts an election of the controller.
const configSyncTimeout = 30 * time.Second

// configSync implements partition.Env.SyncConfig. One request is in flight at a time, and its
// result serves all who called before it began.
type configSync struct {
	request func(context.Context) error
	begun   atomic.Int64 // requests

	lock  chan struct{} // guards the rest
	ended int64         // the request that err is of
	err   error
}

func newConfigSync(request func(context.Context) error) *configSync {
	return &configSync{request: request, lock: make(chan struct{}, 1)}
}

func (s *configSync) sync(ctx context.Context) error {
	before := s.begun.Load()
	select {
	case s.lock <- struct{}{}:
		defer func() { <-s.lock }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if s.ended > before {
		return s.err
	}
	number := s.begun.Add(1)
	err := s.request(ctx)
	if ctx.Err() == nil { // else the error is only this caller's
		s.ended, s.err = number, err
	}
	return err
}

// awaitConfigs returns when the partitions have every config that was set before the call, on whichever node.
func (g *Progress) awaitConfigs(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, configSyncTimeout)
	defer cancel()
	if err := g.catalog.Controller().CatchUp(ctx); err != nil {
		return fmt.Errorf("nothing is deleted until the controller confirms the topic's configs; start or reconnect the missing nodes: %w", err)
	}
	epoch := int64(g.catalog.image().Epoch)
	if err := g.advanced.Until(ctx, func() bool { return g.configured.Load() >= epoch }); err != nil {
		return fmt.Errorf("nothing is deleted until this node has applied the newest metadata; see its log: %w", err)
	}
	return nil
}
