package delegation

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/service"
	"github.com/sluicehq/sluice/internal/period"
)

// sweepBatch bounds the removals in one change of the metadata.
const sweepBatch = 200

// Sweeper returns the service that removes expired tokens, at its start and then periodically.
// Every node with a key runs one, since the controller may have none.
func (ts *Tokens) Sweeper(log *slog.Logger) *service.Service {
	return service.New("token-sweeper", func(run *service.Run) {
		for run.Proceed() {
			if !ts.metadata.Image().Fence().Set() {
				ts.maintain(run.Ctx, log)
			}
			select {
			case <-time.After(ts.config.sweepInterval):
				period.DelegationTokenSweep.Fired()
			case <-run.Ctx.Done():
			}
		}
	})
}

func (ts *Tokens) maintain(ctx context.Context, log *slog.Logger) {
	// That takes every node, and one may be down when the first token is wanted.
	if err := ts.metadata.Enable(ctx, controller.FeatureDelegationTokens); err != nil && ctx.Err() == nil {
		log.Info("delegation tokens cannot be created yet", "why", err)
	}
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
			removals = append(removals, controller.ObjectChange{Kind: objectKind, Name: e.ID, IfVersion: e.version})
			period.DelegationTokenExpiry.FiredOnceIf(e.ExpiryMs < e.MaxMs, time.UnixMilli(e.ExpiryMs))
			period.DelegationTokenLifetime.FiredOnceIf(e.ExpiryMs == e.MaxMs, time.UnixMilli(e.ExpiryMs))
		}
	}
	return removals
}
