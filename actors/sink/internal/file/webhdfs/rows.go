package webhdfs

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/sluicehq/sluice/actors/sink/internal/file"
)

const (
	repairWait = 2 * time.Minute // twice the life of a dead DataNode's lease
	repairPoll = 500 * time.Millisecond
)

// Reread implements file.Rereader. Unlike Publish it runs beside the commits, and can wait.
func (b *backend) Reread(ctx context.Context, rec file.Record) (io.ReadCloser, error) {
	for deadline := time.Now().Add(repairWait); ; {
		name, err := b.settled(rec)
		if err == nil {
			return b.client.Open(ctx, name, 0)
		}
		if !errors.Is(err, file.ErrBusy) || time.Now().After(deadline) {
			return nil, err
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(repairPoll):
		}
	}
}

// Remove implements file.Rereader.
func (b *backend) Remove(rec file.Record) error { return b.Discard(rec) }
