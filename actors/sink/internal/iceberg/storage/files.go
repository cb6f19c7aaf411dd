// Package storage reads and writes the files of Iceberg tables in a directory, on HDFS or on S3.
package storage

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/client/hadoopconf"
	"github.com/sluicehq/sluice/internal/durable"
	"github.com/sluicehq/sluice/internal/encoding/bounded"
)

// Files reaches files by their locations, which are URLs or absolute paths as table metadata has them.
// It is safe for concurrent use. A missing file is fs.ErrNotExist. What a call has written is durable
// when it returns, and missing directories are created.
type Files interface {
	// Create writes a file whose name nobody else uses. A failure may leave a part of it.
	Create(ctx context.Context, location string, content *io.SectionReader) error
	// CreateExclusive makes a whole file appear, or fails with fs.ErrExist.
	CreateExclusive(ctx context.Context, location string, content []byte) error
	// Replace changes a file atomically.
	Replace(ctx context.Context, location string, content []byte) error
	// Open is for a large file of known size. ctx bounds its reads too.
	Open(ctx context.Context, location string, size int64) (File, error)
	// ReadAll is for metadata.
	ReadAll(ctx context.Context, location string) ([]byte, error)
	// List visits the names of the files directly in a directory, which may be missing.
	List(ctx context.Context, dir string, visit func(name string) error) error
	// Delete takes a missing file for deleted.
	Delete(ctx context.Context, location string) error
}

// File is an open file. On a remote store each read is a request.
type File interface {
	io.ReaderAt
	io.Closer
}

// MaxMetadataBytes is the limit of ReadAll.
const MaxMetadataBytes = 128 << 20

// files implements Files with what all stores have in common.
type files struct {
	stores *Stores
	config func(ctx context.Context, location string) map[string]string
}

func (f *files) resolve(ctx context.Context, location string) (s store, path string, err error) {
	if err := ctx.Err(); err != nil {
		return nil, "", err
	}
	at, err := parse(location)
	if err != nil {
		return nil, "", fmt.Errorf("use the location %.300q: %w", at, err)
	}
	switch at.Scheme {
	case "file":
		s, err = f.stores.local(at)
	case "s3":
		s, err = f.stores.remote(at, vendedOf(f.config(ctx, location)))
	default:
		s, err = f.stores.remote(at, vended{})
	}
	if errors.Is(err, fs.ErrNotExist) { // a file of the settings, which callers must not take for the table's
		err = errors.New(err.Error())
	}
	return s, at.Path, err
}

func (f *files) Create(ctx context.Context, location string, content *io.SectionReader) error {
	s, path, err := f.resolve(ctx, location)
	if err != nil {
		return err
	}
	return s.create(ctx, path, io.NewSectionReader(content, 0, content.Size()))
}

func (f *files) CreateExclusive(ctx context.Context, location string, content []byte) error {
	s, path, err := f.resolve(ctx, location)
	if err != nil {
		return err
	}
	err = s.publish(ctx, path, content, false)
	if err == nil || s == (localStore{}) && !errors.Is(err, fs.ErrExist) { // after a failed fsync, reading proves nothing
		return err
	}
	// The answer may have been lost, and a repeated request refused because of the first.
	found, readErr := f.ReadAll(ctx, location)
	switch {
	case readErr == nil && bytes.Equal(found, content):
		return nil
	case readErr != nil && errors.Is(err, fs.ErrExist):
		return fmt.Errorf("find out who has created %s: %v", location, readErr)
	}
	return err
}

func (f *files) Replace(ctx context.Context, location string, content []byte) error {
	s, path, err := f.resolve(ctx, location)
	if err != nil {
		return err
	}
	return s.publish(ctx, path, content, true)
}

func (f *files) Open(ctx context.Context, location string, size int64) (File, error) {
	if !IsLocal(location) {
		return remoteFile{ctx, f, location, size}, nil
	}
	_, path, err := f.resolve(ctx, location)
	if err != nil {
		return nil, err
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	return file, nil
}

func (f *files) ReadAll(ctx context.Context, location string) ([]byte, error) {
	r, err := f.read(ctx, location, 0, MaxMetadataBytes+1)
	if err != nil {
		return nil, err
	}
	defer func() { _ = r.Close() }()
	return bounded.ReadAll(r, location, MaxMetadataBytes)
}

func (f *files) read(ctx context.Context, location string, offset, length int64) (io.ReadCloser, error) {
	s, path, err := f.resolve(ctx, location)
	if err != nil {
		return nil, err
	}
	return s.read(ctx, path, offset, length)
}

func (f *files) List(ctx context.Context, dir string, visit func(name string) error) error {
	s, path, err := f.resolve(ctx, dir)
	if err != nil {
		return err
	}
	var stopped error
	err = s.list(ctx, path, func(name string) error {
		stopped = visit(name)
		return stopped
	})
	if stopped != nil {
		return stopped
	}
	return ignoreMissing(err)
}

func (f *files) Delete(ctx context.Context, location string) error {
	s, path, err := f.resolve(ctx, location)
	if err != nil {
		return err
	}
	return ignoreMissing(s.remove(ctx, path))
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// remoteFile finds its client for each read, since vended keys may expire while it is open.
type remoteFile struct {
	ctx      context.Context
	files    *files
	location string
	size     int64
}

func (f remoteFile) ReadAt(p []byte, offset int64) (n int, err error) {
	if length := min(int64(len(p)), f.size-offset); length > 0 {
		r, err := f.files.read(f.ctx, f.location, offset, length)
		if err != nil {
			return 0, err
		}
		defer func() { _ = r.Close() }()
		n, err = io.ReadFull(r, p[:length])
		if err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
		if err != nil {
			return n, fmt.Errorf("read %s at %d: %w", f.location, offset, err)
		}
	}
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

func (remoteFile) Close() error { return nil }

// parse gives the spellings of a location one form, whose scheme is file, hdfs or s3. As in Java,
// a percent sign is an ordinary character. Its errors do not quote the location.
func parse(location string) (hadoopconf.Path, error) {
	at, err := hadoopconf.ParsePath(location)
	switch {
	case err != nil:
		return at, err
	case at.User != nil:
		return at, errors.New("a location must not hold credentials, since it is written into the table; set them in the node's AWS or Hadoop settings")
	case slices.Contains(strings.Split(at.Path, "/"), ".."):
		return at, errors.New("a location must not contain /../")
	}
	switch at.Scheme {
	case "", "file":
		if !path.IsAbs(at.Path) || at.Host != "" && at.Host != "localhost" {
			return at, errors.New("want an absolute path after three slashes: file:///DIR")
		}
		return hadoopconf.Path{Scheme: "file", Path: path.Clean(at.Path)}, nil
	case "hdfs":
		at.Path = path.Clean(at.Path)
		if at.Host == "" { // fs.defaultFS supplies it
			return at, nil
		}
	case "s3", "s3a", "s3n":
		at.Scheme = "s3"
	default:
		return at, errors.New("want file:///DIR, hdfs://NAMENODE/DIR or s3://BUCKET/PREFIX")
	}
	return at, at.CheckHost()
}

// Dir checks a configured directory, and returns it as it should stand in table metadata.
func Dir(location string) (string, error) {
	at, err := parse(location)
	if at.Scheme == "file" {
		location = at.String() // Spark would look for a bare path in fs.defaultFS
	}
	return strings.TrimRight(location, "/"), err
}

// IsLocal reports whether a location is on the node's own disk.
func IsLocal(location string) bool {
	at, err := parse(location)
	return err == nil && at.Scheme == "file"
}

// Within reports whether a location is dir or lies below it, however each is spelled.
func Within(location, dir string) bool {
	at, badLocation := parse(location)
	parent, badDir := parse(dir)
	return badLocation == nil && badDir == nil && at.Scheme == parent.Scheme && at.Host == parent.Host &&
		strings.HasPrefix(at.Path+"/", strings.TrimRight(parent.Path, "/")+"/")
}

// SameDir reports whether two locations may be one directory. A NameNode has several names, so they are not compared.
func SameDir(a, b string) bool {
	one, badOne := parse(a)
	two, badTwo := parse(b)
	switch {
	case badOne != nil || badTwo != nil || one.Scheme != two.Scheme:
		return false
	case one.Scheme == "s3":
		return Within(a, b) && Within(b, a)
	}
	return one.Path == two.Path || one.Scheme == "file" && durable.SameFile(one.Path, two.Path)
}

const tempPrefix, tempSuffix = ".sluice-", ".tmp"

// TempName names a file that exists for a moment, unless its writer is killed.
func TempName() string {
	return fmt.Sprintf("%s%d-%s%s", tempPrefix, time.Now().UnixMilli(), rand.Text(), tempSuffix)
}

// TempTime returns when TempName made a name.
func TempTime(name string) (created time.Time, isTemp bool) {
	rest, hasPrefix := strings.CutPrefix(name, tempPrefix)
	digits, _, _ := strings.Cut(rest, "-")
	ms, err := strconv.ParseInt(digits, 10, 64)
	return time.UnixMilli(ms), hasPrefix && err == nil && strings.HasSuffix(name, tempSuffix)
}
