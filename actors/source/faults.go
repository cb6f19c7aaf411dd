package source

import (
	"context"

	"github.com/sluicehq/sluice/persistence/record"
)

// awaitResume holds a batch back while the source is paused, and with it the goroutine that
// reads. After an error the batch is released.
func (e *emitter) awaitResume(ctx context.Context, batch *record.Slab) error {
	faults := e.Tree.Faults()
	if faults == nil {
		return nil
	}
	err := faults.AwaitResume(ctx, e.self.Id)
	if err != nil {
		batch.Release()
	}
	return err
}
