// Package batching holds the rules by which sources size their batches, end them at
// checkpoints and hand them over.
package batching

import (
	"context"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/persistence/record"
)

const (
	// BlockMax is the most that is read at once; what an interceptor adds fits
	// behind it in the same pooled buffer.
	BlockMax = 256<<10 - Headroom
	// Headroom is the room in a batch for what interceptors add.
	Headroom = 8 << 10
	// LineMax is the longest line; what is longer becomes several records.
	LineMax = 64 << 20
	// restMax is the size of the further records of such a line. It is split in any
	// case, and small pieces keep an endless one cheap.
	restMax = 1 << 20
)

// LineLimit is the longest next record, given whether the one before was split.
func LineLimit(split bool) int {
	if split {
		return restMax
	}
	return LineMax
}

// StoredBytesMax is the most that goes to a channel on disk at once, and so the largest
// body there. With headers it stays below the 256 MiB that the store takes.
const StoredBytesMax = 192 << 20

// LineBatchMax bounds the records of a batch, also of datagrams.
const LineBatchMax = 1000

// Limiter is an api.Out that knows its channels.
type Limiter interface {
	// BatchLimit is the most records that every channel takes at once.
	BatchLimit() int
}

// Fit lowers a batch size to what out stores in one transaction with the checkpoint. A larger
// batch goes in pieces, which a crash between them would repeat.
func Fit(out api.Out, size int) int {
	if l, ok := out.(Limiter); ok {
		size = min(size, l.BatchLimit())
	}
	return max(size, 1)
}

// EmitOrDrop emits slab, however long that takes. With drop, which is Flume's behaviour, it
// drops slab when the channels stay full. It returns false when the source has to stop.
func EmitOrDrop(ctx context.Context, out api.Out, slab *record.Slab, drop bool, counters *api.Counters) bool {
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
