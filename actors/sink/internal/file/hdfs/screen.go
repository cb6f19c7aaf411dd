package hdfs

import (
	"context"
	"errors"
	"io/fs"
	"path"

	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/internal/client/hdfs"
)

// Screen implements file.Screener.
func (b *backend) Screen(ctx context.Context, names []string) ([]error, error) {
	return file.ScreenFolders(ctx, b.Location, names, b.Concurrency(), func(ctx context.Context, folder string) (refusal, err error) {
		err = b.client.CheckWritable(ctx, path.Join(b.Dir, folder))
		if errors.Is(err, fs.ErrPermission) || errors.Is(err, fs.ErrInvalid) || errors.Is(err, hdfs.ErrEncrypted) {
			return err, nil
		}
		return nil, err
	})
}
