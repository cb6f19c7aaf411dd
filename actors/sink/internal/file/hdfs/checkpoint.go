package hdfs

import (
	"context"
	"io"

	"github.com/sluicehq/sluice/actors/internal/checkpoint"
	"github.com/sluicehq/sluice/internal/client/hdfs"
)

// Checkpoint implements file.Checkpointer.
func (b *backend) Checkpoint(name string) checkpoint.Store {
	return checkpoint.NewFiles(checkpointFS{b.client}, b.Dir, name)
}

type checkpointFS struct{ *hdfs.Client }

func (c checkpointFS) List(ctx context.Context, dir string) (names []string, err error) {
	err = c.Client.List(ctx, dir, func(entry hdfs.FileInfo) error {
		names = append(names, entry.Name)
		return nil
	})
	return names, err
}

func (c checkpointFS) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	return c.Client.Open(ctx, name, 0)
}

func (c checkpointFS) Create(ctx context.Context, name string, data []byte) error {
	w, err := c.Client.Create(ctx, name)
	if err != nil {
		return err
	}
	if err = w.Write(ctx, data); err == nil {
		err = w.Sync(ctx, int64(len(data)))
	}
	if err != nil {
		w.Abort()
		return err
	}
	return w.Close(ctx)
}
