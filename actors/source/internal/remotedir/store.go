package remotedir

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/client/hadoopconf"
	"github.com/sluicehq/sluice/internal/client/hdfs"
	"github.com/sluicehq/sluice/internal/client/s3"
	"github.com/sluicehq/sluice/internal/client/webhdfs"
)

// Store is a remote file system. Paths are absolute within it.
type Store interface {
	// List calls visit for each entry of dir, and stops at its first error.
	List(ctx context.Context, dir string, visit func(Entry) error) error
	// Stat describes a file, or fails with ErrBeingWritten.
	Stat(ctx context.Context, name string) (Entry, error)
	// Open reads from an offset on.
	Open(ctx context.Context, file Entry, offset int64) (io.ReadCloser, error)
	// Rename overwrites nothing.
	Rename(ctx context.Context, from, to string) error
	Delete(ctx context.Context, name string) error
	Close()
}

// ErrBeingWritten says that a file still has a writer.
var ErrBeingWritten = errors.New("file is still being written")

// Entry is a file or directory of a Store.
type Entry struct {
	Path     string
	Dir      bool
	Size     int64
	Modified time.Time
	Version  string // an inode number or an ETag
}

// unchanged fails with fs.ErrNotExist unless the listed file is still there.
func unchanged(ctx context.Context, store Store, listed Entry) error {
	now, err := store.Stat(ctx, listed.Path)
	if err == nil && (now.Version != listed.Version || now.Size != listed.Size) {
		return fs.ErrNotExist
	}
	return err
}

// storeError is a failure of the store, which a retry may cure, as opposed to a
// defect of a file's content.
type storeError struct{ error }

func (e storeError) Unwrap() error { return e.error }

// download reads a file to its listed size. It reconnects after an error if the
// connection had made progress: servers close those that back-pressure leaves idle.
type download struct {
	ctx    context.Context
	store  Store
	file   Entry
	offset int64
	failed *error // gets the first storeError, which decoders may not pass on

	body       io.ReadCloser
	progressed bool
}

func (d *download) Read(p []byte) (n int, err error) {
	if d.offset >= d.file.Size {
		return 0, io.EOF
	}
	if d.body == nil {
		if err := d.connect(); err != nil {
			return 0, d.fail(err)
		}
	}
	n, err = d.body.Read(p[:min(int64(len(p)), d.file.Size-d.offset)])
	d.offset += int64(n)
	d.progressed = d.progressed || n > 0
	if err == nil {
		return n, nil
	}
	_ = d.Close()
	switch {
	case n > 0:
		return n, nil
	case d.progressed:
		return d.Read(p)
	case err == io.EOF:
		err = fmt.Errorf("the file ends at byte %d of %d", d.offset, d.file.Size)
	}
	return 0, d.fail(err)
}

func (d *download) connect() error {
	if err := unchanged(d.ctx, d.store, d.file); err != nil {
		return err
	}
	body, err := d.store.Open(d.ctx, d.file, d.offset)
	if err == nil {
		d.body, d.progressed = body, false
	}
	return err
}

func (d *download) fail(err error) error {
	if *d.failed == nil {
		*d.failed = storeError{err}
	}
	return *d.failed
}

func (d *download) Close() error {
	body := d.body
	if d.body = nil; body == nil {
		return nil
	}
	return body.Close()
}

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

// webStore cannot tell whether a file has a writer: WebHDFS has no call for that.
type webStore struct{ *webhdfs.Client }

func openWebHDFS(at location) (Store, error) {
	client, err := webhdfs.New(webhdfs.Config{
		URL: at.Store(), Hadoop: at.hadoop, Timeout: callTimeout,
		User: hadoopconf.User(), ProxyUser: at.proxyUser, Kerberos: at.login,
	})
	return webStore{client}, err
}

func webEntry(name string, status webhdfs.FileStatus) Entry {
	return Entry{Path: name, Dir: status.IsDir(), Size: status.Size, Modified: status.Modified(), Version: strconv.FormatUint(status.ID, 10)}
}

func (s webStore) List(ctx context.Context, dir string, visit func(Entry) error) error {
	return s.Client.List(ctx, dir, func(status webhdfs.FileStatus) error { return visit(webEntry(path.Join(dir, status.Name), status)) })
}

func (s webStore) Stat(ctx context.Context, name string) (Entry, error) {
	status, err := s.Client.Stat(ctx, name)
	return webEntry(name, status), err
}

func (s webStore) Open(ctx context.Context, file Entry, offset int64) (io.ReadCloser, error) {
	return s.Client.Open(ctx, file.Path, offset)
}
