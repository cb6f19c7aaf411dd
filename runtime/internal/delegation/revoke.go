package delegation

import (
	"context"
	"slices"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/runtime/internal/security"
)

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
