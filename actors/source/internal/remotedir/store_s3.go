package remotedir

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"strings"

	"github.com/sluicehq/sluice/internal/client/s3"
)

// s3Store shows the key "a/b" as the path "/a/b".
type s3Store struct{ client *s3.Client }

func openS3(at location) (Store, error) {
	cfg, err := s3.Configure(at.Store(), at.hadoop, callTimeout)
	if err != nil {
		return nil, err
	}
	client, err := s3.New(cfg)
	return s3Store{client}, err
}

func s3Entry(o s3.Object) Entry {
	key, isDir := strings.CutSuffix(o.Key, "/")
	return Entry{Path: "/" + key, Dir: isDir, Size: o.Size, Modified: o.Modified, Version: strings.Trim(o.ETag, `"`)}
}

func (s s3Store) List(ctx context.Context, dir string, visit func(Entry) error) error {
	prefix := ""
	if dir != "/" {
		prefix = dir[1:] + "/"
	}
	return s.client.List(ctx, prefix, func(o s3.Object) error { return visit(s3Entry(o)) })
}

func (s s3Store) Stat(ctx context.Context, name string) (Entry, error) {
	o, err := s.client.Stat(ctx, name[1:])
	return s3Entry(o), err
}

func (s s3Store) Open(ctx context.Context, file Entry, offset int64) (io.ReadCloser, error) {
	body, err := s.client.Open(ctx, file.Path[1:], file.Version, offset)
	if errors.Is(err, fs.ErrExist) { // another object has the key now
		return nil, fs.ErrNotExist
	}
	return body, err
}

func (s s3Store) Rename(ctx context.Context, from, to string) error {
	return s.client.Rename(ctx, from[1:], to[1:])
}

func (s s3Store) Delete(ctx context.Context, name string) error {
	return s.client.Delete(ctx, name[1:])
}
func (s s3Store) Close() { s.client.Close() }
