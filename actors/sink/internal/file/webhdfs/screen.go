package webhdfs

import (
	"context"
	"errors"
	"io/fs"
	"path"

	"github.com/sluicehq/sluice/actors/sink/internal/file"
)

// Screen implements file.Screener.
func (b *backend) Screen(ctx context.Context, names []string) ([]error, error) {
	return file.ScreenFolders(ctx, b.Location, names, b.Concurrency(), func(ctx context.Context, folder string) (refusal, err error) {
		dir, err := b.nearestDir(ctx, path.Join(b.Dir, folder))
		if err == nil {
			err = b.client.CheckAccess(ctx, dir)
		}
		if errors.Is(err, fs.ErrPermission) || errors.Is(err, errNotDir) {
			return err, nil
		}
		return nil, err
	})
}
