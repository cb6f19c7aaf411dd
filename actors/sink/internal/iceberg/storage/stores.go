package storage

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/sluicehq/sluice/internal/client/hadoopconf"
	"github.com/sluicehq/sluice/internal/client/hdfs"
	"github.com/sluicehq/sluice/internal/client/kerberos"
	"github.com/sluicehq/sluice/internal/durable"
)

const (
	maxBuckets   = 64 // S3 clients, one for each bucket and set of keys; the least recently used makes room
	maxNameNodes = 16
)

// Options are what the node's Hadoop and AWS settings do not say.
type Options struct {
	Kerberos kerberos.Config
	// Confined refuses the node's own disk outside LocalDirs. It is for locations that another machine supplies.
	Confined  bool
	LocalDirs []string
}

// store is one file system or bucket. Paths begin with a slash.
type store interface {
	create(ctx context.Context, path string, content *io.SectionReader) error
	// publish makes a whole file appear. Unless it may replace one, it can fail with fs.ErrExist.
	publish(ctx context.Context, path string, content []byte, replace bool) error
	// read returns at most length bytes.
	read(ctx context.Context, path string, offset, length int64) (io.ReadCloser, error)
	list(ctx context.Context, dir string, visit func(name string) error) error
	remove(ctx context.Context, path string) error
}

// Stores owns the clients of HDFS and S3, which it makes on demand. It is safe for concurrent use.
type Stores struct {
	options Options

	mu        sync.Mutex
	closed    bool
	hadoop    *hadoopconf.Conf // nil until it is needed
	nameNodes map[string]hdfsStore
	buckets   []bucket // the most recently used is last
}

// New reads no settings and opens no connection.
func New(o Options) *Stores { return &Stores{options: o, nameNodes: map[string]hdfsStore{}} }

// Files uses a catalog's s3.* properties, or the node's own settings where config has none.
func (s *Stores) Files(config map[string]string) Files {
	return s.VendedFiles(func(context.Context, string) map[string]string { return config })
}

// VendedFiles is Files for properties that change, or depend on the location. config is asked before each request to S3.
func (s *Stores) VendedFiles(config func(ctx context.Context, location string) map[string]string) Files {
	return &files{s, config}
}

// Close ends the use of HDFS and S3.
func (s *Stores) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	for _, h := range s.nameNodes {
		h.client.Close()
	}
	for _, b := range s.buckets {
		b.client.Close()
	}
	s.nameNodes, s.buckets = nil, nil
}

func (s *Stores) local(at hadoopconf.Path) (store, error) {
	if s.options.Confined && !slices.ContainsFunc(s.options.LocalDirs, func(dir string) bool { return Within(at.Path, dir) }) {
		return nil, fmt.Errorf("%.300q is on this node's own disk, but the table is described on another machine; "+
			"if all nodes and readers share that directory, name it or a parent in catalog.location", at.Path)
	}
	return localStore{}, nil
}

func (s *Stores) remote(at hadoopconf.Path, keys vended) (store, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, errors.New("the table's storage is closed")
	}
	if s.hadoop == nil {
		conf, err := hadoopconf.Load()
		if err != nil {
			return nil, fmt.Errorf("read Hadoop's configuration: %w", err)
		}
		s.hadoop = &conf
	}
	if at.Scheme == "s3" {
		return s.bucket(at, keys)
	}
	return s.nameNode(at)
}

func (s *Stores) bucket(at hadoopconf.Path, keys vended) (store, error) {
	i := slices.IndexFunc(s.buckets, func(b bucket) bool { return b.client.Bucket == at.Host && b.keys == keys })
	if i >= 0 {
		b := s.buckets[i]
		s.buckets = append(slices.Delete(s.buckets, i, i+1), b)
		return b, nil
	}
	b, err := openBucket(at, *s.hadoop, keys)
	if err != nil {
		return nil, err
	}
	if len(s.buckets) == maxBuckets {
		s.buckets[0].client.Close() // running requests go on
		s.buckets = slices.Delete(s.buckets, 0, 1)
	}
	s.buckets = append(s.buckets, b)
	return b, nil
}

func (s *Stores) nameNode(at hadoopconf.Path) (store, error) {
	at, err := s.hadoop.Qualify(at, hadoopconf.User())
	if err != nil {
		return nil, err
	}
	key := strings.ToLower(at.Host)
	if known, ok := s.nameNodes[key]; ok {
		return known, nil
	}
	if len(s.nameNodes) == maxNameNodes {
		return nil, fmt.Errorf("the tables lie on more than %d HDFS clusters; divide them among several sinks", maxNameNodes)
	}
	opened, err := openHDFS(at.Host, *s.hadoop, s.options.Kerberos)
	if err == nil {
		s.nameNodes[key] = opened
	}
	return opened, err
}

// localStore is the node's file system. The umask decides who may read the tables.
type localStore struct{}

func (localStore) create(_ context.Context, path string, content *io.SectionReader) error {
	if err := writeFile(path, content); err != nil {
		return err
	}
	return durable.SyncDir(filepath.Dir(path))
}

func writeFile(path string, content io.Reader) error {
	f, err := os.Create(path)
	if errors.Is(err, fs.ErrNotExist) {
		if err := durable.MakeDir(filepath.Dir(path), 0o777); err != nil {
			return err
		}
		f, err = os.Create(path)
	}
	if err != nil {
		return err
	}
	_, err = io.Copy(f, content)
	return errors.Join(err, f.Sync(), f.Close())
}

func (localStore) publish(_ context.Context, path string, content []byte, replace bool) error {
	dir := filepath.Dir(path)
	temp := filepath.Join(dir, TempName())
	err := writeFile(temp, bytes.NewReader(content))
	if err == nil && replace {
		removeChecksum(path)
		err = os.Rename(temp, path)
	} else if err == nil {
		err = os.Link(temp, path)
	}
	_ = os.Remove(temp) // or else maintenance does
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	if err := durable.SyncDir(dir); err != nil {
		return err
	}
	return err
}

// removeChecksum removes the file that Hadoop keeps beside a local one. Spark refuses content that does not match it.
func removeChecksum(path string) {
	dir, name := filepath.Split(path)
	_ = os.Remove(dir + "." + name + ".crc")
}

func (localStore) read(_ context.Context, path string, offset, length int64) (io.ReadCloser, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	return struct {
		io.Reader
		io.Closer
	}{io.NewSectionReader(f, offset, length), f}, nil
}

func (localStore) list(ctx context.Context, dir string, visit func(name string) error) error {
	const pageSize = 1000
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer func() { _ = d.Close() }()
	for ctx.Err() == nil {
		entries, err := d.ReadDir(pageSize)
		if err == io.EOF {
			return nil
		}
		for _, entry := range entries {
			if err == nil && !entry.IsDir() {
				err = visit(entry.Name())
			}
		}
		if err != nil {
			return err
		}
	}
	return ctx.Err()
}

func (localStore) remove(_ context.Context, path string) error {
	removeChecksum(path)
	return os.Remove(path)
}

type hdfsStore struct{ client *hdfs.Client }

func openHDFS(host string, conf hadoopconf.Conf, login kerberos.Config) (hdfsStore, error) {
	cfg, err := hdfs.ConfigureAs(conf, host, login)
	if err != nil {
		return hdfsStore{}, err
	}
	return hdfsStore{hdfs.New(cfg)}, nil
}

func (h hdfsStore) create(ctx context.Context, name string, content *io.SectionReader) error {
	w, err := h.client.Create(ctx, name)
	if errors.Is(err, fs.ErrExist) && h.client.Remove(ctx, name) == nil { // left by an earlier attempt
		w, err = h.client.Create(ctx, name)
	}
	if err != nil {
		return err
	}
	if _, err = io.Copy(hdfsWriter{ctx, w}, content); err == nil {
		err = w.Close(ctx)
	}
	if err != nil {
		w.Abort()
	}
	return err
}

type hdfsWriter struct {
	ctx  context.Context
	file *hdfs.Writer
}

func (w hdfsWriter) Write(p []byte) (int, error) { return len(p), w.file.Write(w.ctx, p) }

func (h hdfsStore) publish(ctx context.Context, name string, content []byte, replace bool) error {
	rename := h.client.Rename
	if replace {
		rename = h.client.RenameOver
	}
	temp := path.Join(path.Dir(name), TempName())
	err := h.create(ctx, temp, sectionOf(content))
	if err == nil {
		err = rename(ctx, temp, name)
	}
	if err != nil {
		_ = h.client.Remove(ctx, temp) // or else maintenance does
	}
	return err
}

func sectionOf(content []byte) *io.SectionReader {
	return io.NewSectionReader(bytes.NewReader(content), 0, int64(len(content)))
}

func (h hdfsStore) read(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error) {
	return h.client.OpenRange(ctx, name, offset, length)
}

func (h hdfsStore) list(ctx context.Context, dir string, visit func(name string) error) error {
	return h.client.List(ctx, dir, func(info hdfs.FileInfo) error {
		if info.Type.IsDir() {
			return nil
		}
		return visit(info.Name)
	})
}

func (h hdfsStore) remove(ctx context.Context, name string) error { return h.client.Remove(ctx, name) }
