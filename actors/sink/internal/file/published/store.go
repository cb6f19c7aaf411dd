// Package published finds the files of one table in a Parquet lake, and replaces them by copies with
// wider columns. The hdfs sink decides when, and makes sure that no narrower file is still to come.
package published

import (
	"context"
	"errors"
	"io"
	"time"
)

// Store is a file.Backend whose published files can be rewritten. Names are slash paths below the
// sink's directory, which itself is "". Its methods may be called concurrently.
type Store interface {
	// List visits the regular files and the directories in dir, until visit fails. A missing dir is
	// fs.ErrNotExist, or empty.
	List(ctx context.Context, dir string, visit func(name string, isDir bool) error) error

	// OpenPublished fails with fs.ErrNotExist if the file is gone. ctx also governs its reads.
	OpenPublished(ctx context.Context, name string) (File, error)

	// CheckReplace says why a File.Replace with this copyName cannot work.
	CheckReplace(ctx context.Context, copyName string) error

	// RemoveCopy removes what a killed Replace has left. A file that is gone is no error.
	RemoveCopy(ctx context.Context, name string) error
}

// File is a published file as it was when it was opened.
type File interface {
	io.ReaderAt
	io.Closer
	Size() int64

	// Replace atomically gives the file the content that write writes, and keeps its mode. Until then
	// the content lies in a file whose name begins with copyName, or nowhere in the store.
	// It fails with ErrChanged if the file was deleted or replaced since it was opened. The change is
	// durable when the backend's next SyncNames returns.
	Replace(ctx context.Context, copyName string, write func(io.Writer) error) error
}

var (
	// ErrChanged is the error of File.Replace for a file that somebody else has deleted or replaced.
	ErrChanged = errors.New("it has changed during its rewrite")
	// ErrCannotReplace is wrapped by the error for a store, or a file, that rules out a rewrite for good.
	ErrCannotReplace = errors.New("the lake's files cannot be rewritten")
)

// Ranges is an io.ReaderAt that makes a request for each read.
type Ranges func(offset, length int64) (io.ReadCloser, error)

// ReadAt implements io.ReaderAt.
func (open Ranges) ReadAt(p []byte, offset int64) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	r, err := open(offset, int64(len(p)))
	if err != nil {
		return 0, err
	}
	defer func() { _ = r.Close() }() // read only
	return io.ReadFull(r, p)
}

// Close implements io.Closer. Nothing is open between reads.
func (Ranges) Close() error { return nil }

// Output is the io.Writer of a copy.
type Output struct {
	Ctx  context.Context
	To   func(ctx context.Context, p []byte) (int, error)
	Size int64 // so far
}

func (o *Output) Write(p []byte) (int, error) {
	n, err := o.To(o.Ctx, p)
	o.Size += int64(n)
	return n, err
}

// CleanUpWait bounds the removal of a copy when the sink is stopping.
const CleanUpWait = 2 * time.Second
