package webhdfs

import (
	"context"
	"io"

	"github.com/sluicehq/sluice/actors/internal/checkpoint"
	"github.com/sluicehq/sluice/internal/client/webhdfs"
)

// Checkpoint implements file.Checkpointer.
func (b *backend) Checkpoint(name string) checkpoint.Store {
	return checkpoint.NewFiles(checkpointFS{b.client}, b.Dir, name)
}

type checkpointFS struct{ *webhdfs.Client }

func (c checkpointFS) List(ctx context.Context, dir string) (names []string, err error) {
	err = c.Client.List(ctx, dir, func(entry webhdfs.FileStatus) error {
		names = append(names, entry.Name)
		return nil
	})
	return names, err
}

func (c checkpointFS) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	return c.Client.Open(ctx, name, 0)
}

func (c checkpointFS) Create(ctx context.Context, name string, data []byte) error {
	return c.Client.Create(ctx, name, data, 0)
}

func (c checkpointFS) Remove(ctx context.Context, name string) error { return c.Delete(ctx, name) }
