package webhdfs

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"time"

	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/internal/backoff"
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
		if !backoff.Sleep(ctx, repairPoll) {
			return nil, ctx.Err()
		}
	}
}

// Remove implements file.Rereader.
func (b *backend) Remove(rec file.Record) error { return b.Discard(rec) }

// Holds implements file.Replacer.
func (b *backend) Holds(rec file.Record) (bool, error) {
	inUse, fence := names(rec)
	for _, name := range []string{inUse, fence} {
		if _, err := b.client.Stat(b.ctx, name); !errors.Is(err, fs.ErrNotExist) {
			return err == nil, err
		}
	}
	return false, nil
}

// Replace implements file.Replacer.
func (b *backend) Replace(original, _ file.Record) error { return b.Discard(original) }
