package remotedir

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"time"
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
