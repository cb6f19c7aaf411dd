// Package storage reads and writes the files of Iceberg tables in a directory, on HDFS or on S3.
package storage

import (
	"context"
	"io"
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
