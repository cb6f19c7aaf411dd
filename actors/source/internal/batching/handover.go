package batching

import (
	"context"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/persistence/record"
)

// HandOver hands slab over for as long as it takes; with Flume's defects it
// drops it when the channels stay full. It is false when the source has to
// stop.
func HandOver(ctx context.Context, out api.Out, slab *record.Slab, drop bool, counters *api.Counters) bool {
	n := slab.Len()
	if !drop {
		err := out.Emit(ctx, slab, api.Checkpoint{})
		if err != nil {
			counters.Lost.Add(int64(n))
		}
		return err == nil
	}
	err := out.Store(ctx, slab)
	if err != nil {
		counters.Lost.Add(int64(n))
	}
	return err == nil || ctx.Err() == nil
}
