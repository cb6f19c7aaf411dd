// Package stores implements tierstore.Store for S3, HDFS and a shared directory.
package stores

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"

	"github.com/sluicehq/sluice/internal/client/hadoopconf"
	"github.com/sluicehq/sluice/internal/client/hdfs"
	"github.com/sluicehq/sluice/internal/client/kerberos"
	"github.com/sluicehq/sluice/internal/client/s3"
	"github.com/sluicehq/sluice/internal/durable"
	"github.com/sluicehq/sluice/internal/tierstore"
)

// TempSuffix marks a file until it is complete.
const TempSuffix = ".tmp"

// Open returns the store at a URL, with the Hadoop and AWS settings that sinks use. It opens no
// connection, and its errors do not quote the URL.
func Open(url string, login kerberos.Config) (tierstore.Store, error) {
	at, err := hadoopconf.ParsePath(url)
	if err != nil {
		return nil, err
	}
	at.Path = path.Clean(at.Path)
	switch at.Scheme {
	case "file":
		if at.Host != "" {
			return nil, errors.New("want an absolute path after three slashes: file:///DIR")
		}
		return directory(at.Path), nil
	case "hdfs", "s3", "s3a", "s3n":
	default:
		return nil, errors.New("want s3://BUCKET/PREFIX, hdfs://NAMENODE/DIR or file:///DIR")
	}
	conf, err := hadoopconf.Load()
	if err != nil {
		return nil, fmt.Errorf("read Hadoop's configuration: %w", err)
	}
	if at, err = conf.Qualify(at, hadoopconf.User()); err == nil {
		err = at.CheckHost()
	}
	switch {
	case err != nil:
		return nil, err
	case at.Scheme == "hdfs":
		return openHDFS(at, conf, login)
	}
	return openS3(at, conf)
}

// Refused reports whether a store has rejected the credentials, their permissions or the bucket.
// Unlike an outage, that does not pass by itself.
func Refused(err error) bool {
	if response, ok := errors.AsType[*s3.Error](err); ok {
		switch response.Status {
		case http.StatusMovedPermanently, http.StatusBadRequest, http.StatusUnauthorized, http.StatusForbidden:
			return true
		}
		return response.Code == "NoSuchBucket"
	}
	return errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS)
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// directory is a store in a file system that all nodes have mounted.
type directory string

func (d directory) path(name string) string { return filepath.Join(string(d), name) }

// present tells a missing root from a missing file.
func (d directory) present() error {
	if info, err := os.Stat(string(d)); err != nil || !info.IsDir() {
		return errors.New(string(d) + " is not an accessible directory: create or mount it")
	}
	return nil
}

// mkdirAll durably creates a directory below the root.
func (d directory) mkdirAll(name string, topLevel bool) error {
	if name == "." {
		return d.present()
	}
	if _, err := os.Stat(d.path(name)); err == nil {
		return nil
	}
	if filepath.Dir(name) == "." && !topLevel {
		return errors.New(d.path(name) + " is missing: mount the volume")
	}
	if err := d.mkdirAll(filepath.Dir(name), topLevel); err != nil {
		return err
	}
	if err := os.Mkdir(d.path(name), 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return durable.SyncDir(filepath.Dir(d.path(name)))
}

func (d directory) Put(_ context.Context, name string, data []byte) error {
	// Only a catalog starts an incarnation, or records could land in a bare mount point.
	if err := d.mkdirAll(filepath.Dir(name), strings.Count(name, "/") == 1); err != nil {
		return err
	}
	return durable.File{Path: d.path(name), Temp: d.path(name) + TempSuffix}.Replace(data)
}

func (d directory) Open(_ context.Context, name string, offset, _ int64) (io.ReadCloser, error) {
	f, err := os.Open(d.path(name))
	if err != nil {
		return nil, d.explain(err)
	}
	if _, err := f.Seek(offset, io.SeekStart); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

func (d directory) explain(err error) error {
	if err != nil {
		if absent := d.present(); absent != nil {
			return absent
		}
	}
	return err
}

func (d directory) List(_ context.Context, dir string) (files []tierstore.File, err error) {
	entries, err := os.ReadDir(d.path(dir))
	for _, e := range entries {
		if info, err := e.Info(); err == nil {
			files = append(files, tierstore.File{Name: e.Name(), Size: info.Size(), Dir: e.IsDir()})
		} else if err = ignoreMissing(d.explain(err)); err != nil {
			return nil, err
		} else { // deleted meanwhile. Its successor may not be listed, so the caller must find it gone
			files = append(files, tierstore.File{Name: e.Name(), Dir: e.IsDir()})
		}
	}
	return files, ignoreMissing(d.explain(err))
}

func (d directory) Delete(_ context.Context, name string) error {
	return ignoreMissing(d.explain(os.Remove(d.path(name))))
}

func (directory) Close() {}

type hdfsDir struct {
	client *hdfs.Client
	root   string
}

func openHDFS(at hadoopconf.Path, conf hadoopconf.Conf, login kerberos.Config) (tierstore.Store, error) {
	cfg, err := hdfs.ConfigureAs(conf, at.Host, login)
	if err != nil {
		return nil, err
	}
	cfg.MinReplicas = min(cfg.Replication, 2) // all local replicas are deleted on the strength of this file
	return hdfsDir{hdfs.New(cfg), at.Path}, nil
}

func (d hdfsDir) Put(ctx context.Context, name string, data []byte) error {
	name = path.Join(d.root, name)
	w, err := d.client.Create(ctx, name+TempSuffix)
	if err != nil {
		return err
	}
	if err = w.Write(ctx, data); err == nil {
		err = w.Close(ctx)
	}
	if err != nil {
		w.Abort()
		return err
	}
	return d.client.Rename(ctx, name+TempSuffix, name)
}

func (d hdfsDir) Open(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error) {
	return d.client.OpenRange(ctx, path.Join(d.root, name), offset, length)
}

func (d hdfsDir) List(ctx context.Context, dir string) (files []tierstore.File, err error) {
	err = d.client.List(ctx, path.Join(d.root, dir), func(info hdfs.FileInfo) error {
		files = append(files, tierstore.File{Name: info.Name, Size: info.Size, Dir: info.Type.IsDir()})
		return nil
	})
	return files, ignoreMissing(err)
}

func (d hdfsDir) Delete(ctx context.Context, name string) error {
	return ignoreMissing(d.client.Remove(ctx, path.Join(d.root, name)))
}

func (d hdfsDir) Close() { d.client.Close() }

type bucket struct {
	client *s3.Client
	root   string                // begins with a slash
	crc    *atomic.Pointer[bool] // whether the store verifies CRCs; nil: not known yet
}

// crcMinBytes is the size from which a cheaper checksum than MD5 matters.
const crcMinBytes = 512 << 10

func openS3(at hadoopconf.Path, conf hadoopconf.Conf) (tierstore.Store, error) {
	cfg, err := s3.Configure(at.Store(), conf, 0)
	if err != nil {
		return nil, err
	}
	cfg.Conditional = false // names are unique, and a retry after a lost response should succeed
	client, err := s3.New(cfg)
	return bucket{client, at.Path, new(atomic.Pointer[bool])}, err
}

func (b bucket) key(name string) string { return path.Join(b.root, name)[1:] }

// verifiesCRC asks the store until it has answered. MD5 works in any case.
func (b bucket) verifiesCRC(ctx context.Context, name string) bool {
	if known := b.crc.Load(); known != nil {
		return *known
	}
	verifies, err := b.client.VerifiesCRC(ctx, b.key(name+TempSuffix))
	if err == nil {
		b.crc.Store(&verifies)
	}
	return verifies
}

func (b bucket) Put(ctx context.Context, name string, data []byte) error {
	if len(data) >= crcMinBytes && b.verifiesCRC(ctx, name) {
		if err := b.client.PutWithCRC(ctx, b.key(name), data); !errors.Is(err, s3.ErrChecksum) {
			return err
		}
	}
	return b.client.Put(ctx, b.key(name), "", io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data))))
}

func (b bucket) Open(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error) {
	return b.client.OpenRange(ctx, b.key(name), offset, length)
}

func (b bucket) List(ctx context.Context, dir string) (files []tierstore.File, err error) {
	prefix := strings.TrimPrefix(b.key(dir)+"/", "/")
	err = b.client.List(ctx, prefix, func(o s3.Object) error {
		// A key may hold what a path cannot.
		if name, isDir := strings.CutSuffix(strings.TrimPrefix(o.Key, prefix), "/"); strings.Trim(name, ".") != "" {
			files = append(files, tierstore.File{Name: name, Size: o.Size, Dir: isDir})
		}
		return nil
	})
	return files, err
}

func (b bucket) Delete(ctx context.Context, name string) error {
	return b.client.Delete(ctx, b.key(name))
}

// DeleteBatch implements tierstore.BatchDeleter. It tries each batch, since a refusal may be about the credentials.
func (b bucket) DeleteBatch(ctx context.Context, names []string) (map[string]error, error) {
	keys := make([]string, len(names))
	for i, name := range names {
		keys[i] = b.key(name)
	}
	byKey, err := b.client.DeleteObjects(ctx, keys)
	failed := map[string]error{}
	for i, key := range keys {
		if cause := byKey[key]; cause != nil {
			failed[names[i]] = cause
		}
	}
	return failed, err
}

func (b bucket) Close() { b.client.Close() }
