package kindtest

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"

	"github.com/sluicehq/sluice/actors/source"
	"github.com/sluicehq/sluice/persistence/record"
)

// Tally takes every batch and keeps only how many records came.
type Tally struct {
	records atomic.Int64
	Reached chan struct{}
	Goal    int64
}

func (c *Tally) Emit(ctx context.Context, batch *record.Slab, _ source.Checkpoint) error {
	return c.Store(ctx, batch)
}

func (c *Tally) Store(_ context.Context, batch *record.Slab) error {
	n := int64(batch.Len())
	batch.Release()
	if now := c.records.Add(n); now >= c.Goal && now-n < c.Goal {
		close(c.Reached)
	}
	return nil
}

// BodyOf is a line as the pipelines are measured with: 207 bytes on average.
func BodyOf(i int) string {
	s := fmt.Sprintf("INFO seq=%09d user=42 status=200 path=/api/v1/orders/7 msg=", i)
	return s + strings.Repeat("words ", 30)[:207-46-len(s)]
}
