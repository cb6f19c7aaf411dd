package source

import (
	"context"

	"github.com/sluicehq/sluice/actors/source/api"
)

// awaitUp says whether src has started before ctx ends.
func awaitUp(ctx context.Context, src api.Source) bool {
	w, ok := src.(api.ReadyWaiter)
	return !ok || w.WaitReady(ctx) == nil
}
