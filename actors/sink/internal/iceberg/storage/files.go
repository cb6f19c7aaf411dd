// Package storage reads and writes the files of Iceberg tables in a directory, on HDFS or on S3.
package storage

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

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
