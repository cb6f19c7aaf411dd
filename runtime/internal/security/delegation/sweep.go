package delegation

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/runtime/internal/security"
)

const (
	// sweepBatch bounds the removals in one change of the metadata.
	sweepBatch = 200
	// keyCheckInterval is how often the node's key is compared with the tokens.
	keyCheckInterval = time.Second
)

// Sweeper returns the service that removes expired tokens, at its start and then periodically.
// If the node serves clients, the service also reports a wrong key as a problem of the node.
func (ts *Tokens) Sweeper(log *slog.Logger, servesClients bool) *supervise.Service {
	return supervise.NewService("token-sweeper", func(run *supervise.Run) {
		if servesClients {
			run.Start(func() { ts.monitorKey(run) })
		}
		for run.Proceed() {
			if !ts.metadata.Image().Fence().Set() {
				ts.maintain(run.Ctx, log)
			}
			if backoff.Sleep(run.Ctx, ts.config.sweepInterval) {
				period.DelegationTokenSweep.Fired()
			}
		}
	})
}

func (ts *Tokens) monitorKey(run *supervise.Run) {
	work := run.Work("verifying delegation tokens")
	for run.Proceed() {
		work.Blocked(ts.current().checkKey(time.Now()))
		backoff.Sleep(run.Ctx, keyCheckInterval)
	}
}

func (ts *Tokens) maintain(ctx context.Context, log *slog.Logger) {
	if err := ts.sweep(ctx); err != nil && ctx.Err() == nil {
		log.Warn("cannot remove expired delegation tokens; they are refused, and the next sweep tries again", "err", err)
	}
}

// sweep removes the expired tokens, except one that another node has renewed meanwhile.
func (ts *Tokens) sweep(ctx context.Context) error {
	for {
		removals := expiredRemovals(ts.current(), time.Now())
		if len(removals) == 0 {
			return nil
		}
		err := ts.metadata.AlterObjects(ctx, removals...)
		if errors.Is(err, controller.ErrObjectChanged) {
			err = ts.metadata.CatchUp(ctx)
		}
		if err != nil {
			return err
		}
	}
}

// expiredRemovals returns the next batch of a sweep.
func expiredRemovals(x *index, now time.Time) (removals []controller.ObjectChange) {
	for _, e := range x.entries {
		if e.Expired(now) && len(removals) < sweepBatch {
			removals = append(removals, controller.ObjectChange{Kind: ObjectKind, Name: e.ID, IfVersion: e.version})
			period.DelegationTokenExpiry.FiredOnceIf(e.ExpiryMs < e.MaxMs, time.UnixMilli(e.ExpiryMs))
			period.DelegationTokenLifetime.FiredOnceIf(e.ExpiryMs == e.MaxMs, time.UnixMilli(e.ExpiryMs))
		}
	}
	return removals
}

// Revoke removes all tokens of the owners. It needs no key.
func Revoke(ctx context.Context, metadata Metadata, owners map[security.Principal]bool) error {
	if len(owners) == 0 {
		return nil
	}
	var removals []controller.ObjectChange
	for _, e := range New(Config{}, metadata).current().entries {
		if owners[e.Owner] {
			removals = append(removals, controller.ObjectChange{Kind: ObjectKind, Name: e.ID})
		}
	}
	for batch := range slices.Chunk(removals, sweepBatch) {
		if err := metadata.AlterObjects(ctx, batch...); err != nil {
			return err
		}
	}
	return nil
}
