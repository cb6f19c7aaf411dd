package hdfs

import (
	"context"
	"io"
)

// OpenFile implements file.FileOpener.
func (b *backend) OpenFile(ctx context.Context, path string) (io.ReadCloser, error) {
	r, err := b.client.Open(ctx, path, 0)
	if err != nil {
		return nil, err
	}
	return r, nil
}
