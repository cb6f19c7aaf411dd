package remotedir

import (
	"context"
	"io"
	"io/fs"
	"path"
	"strconv"

	"github.com/sluicehq/sluice/internal/client/hadoopconf"
	"github.com/sluicehq/sluice/internal/client/hdfs"
)

type hdfsStore struct{ *hdfs.Client }

func openHDFS(at location) (Store, error) {
	cfg, err := hdfs.ConfigureAs(at.hadoop, at.Host, at.login)
	if err != nil {
		return nil, err
	}
	cfg.User, cfg.ProxyUser, cfg.Timeout = hadoopconf.User(), at.proxyUser, callTimeout
	return hdfsStore{hdfs.New(cfg)}, nil
}

func hdfsEntry(name string, info hdfs.FileInfo) Entry {
	return Entry{Path: name, Dir: info.Type.IsDir(), Size: info.Size, Modified: info.ModTime, Version: strconv.FormatUint(info.ID, 10)}
}

func (s hdfsStore) List(ctx context.Context, dir string, visit func(Entry) error) error {
	return s.Client.List(ctx, dir, func(info hdfs.FileInfo) error {
		if info.Type == fs.ModeSymlink {
			return nil
		}
		return visit(hdfsEntry(path.Join(dir, info.Name), info))
	})
}

func (s hdfsStore) Stat(ctx context.Context, name string) (Entry, error) {
	// First, so that the size is that of the closed file.
	closed, err := s.IsClosed(ctx, name)
	if err != nil {
		return Entry{}, err
	}
	if !closed {
		return Entry{}, ErrBeingWritten
	}
	info, err := s.Client.Stat(ctx, name)
	return hdfsEntry(name, info), err
}

func (s hdfsStore) Open(ctx context.Context, file Entry, offset int64) (io.ReadCloser, error) {
	return s.Client.Open(ctx, file.Path, offset)
}

func (s hdfsStore) Delete(ctx context.Context, name string) error { return s.Remove(ctx, name) }
