// Package published finds the files of one table in a Parquet lake, and replaces them by copies with
// wider columns. The hdfs sink decides when, and makes sure that no narrower file is still to come.
package published

import (
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/schema/datum"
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

// The cost of a sample is that of the first record of a table after each start.
const (
	sampleDirs    = 8   // are listed, or more until one has a file
	sampleDirsMax = 256 // from each end of the lake
	sampleLayouts = 6
)

// Sample returns the types of the rows of a few files: those with which a Rewrite begins and ends,
// which differ if one was interrupted, and one for each of the latest sets of columns.
//
// skipped, which is called concurrently, gets why a file cannot be read. That is no reason to stop
// writing: an old one may be archived, or have lost a block.
func (t Table) Sample(ctx context.Context, skipped func(error)) (types []*datum.Type, err error) {
	names, err := t.sampleNames(ctx)
	if err != nil {
		return nil, err
	}
	var mu sync.Mutex
	err = inParallel(ctx, names, func(ctx context.Context, name string) error {
		err := t.with(ctx, name, func(f opened) error {
			mu.Lock()
			defer mu.Unlock()
			types = append(types, f.rows.Type())
			return nil
		})
		if err != nil && ctx.Err() == nil {
			skipped(t.failure("read", name, err))
		}
		return ctx.Err()
	})
	return types, err
}

func (t Table) sampleNames(ctx context.Context) ([]string, error) {
	var first, last string
	layouts := map[string]entry{}
	w := walk{Table: t}
	w.enough = func(listed int) bool { return listed >= sampleDirsMax || listed >= sampleDirs && first != "" }
	w.visit = func(chunk []entry) error {
		if first == "" {
			first = chunk[0].name
		}
		last = chunk[len(chunk)-1].name
		for _, e := range chunk {
			if compareAge(e, layouts[e.layout]) > 0 {
				layouts[e.layout] = e
			}
		}
		return nil
	}
	if err := w.all(ctx); err != nil || first == "" {
		return nil, err
	}
	names := []string{first, last}
	if w.truncated {
		oldest, err := t.oldest(ctx)
		if err != nil {
			return nil, err
		}
		names = append(names, oldest...)
	}
	latest := slices.SortedFunc(maps.Values(layouts), func(a, b entry) int { return compareAge(b, a) })
	for _, e := range latest[:min(len(latest), sampleLayouts)] {
		names = append(names, e.name)
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

// oldest returns the first file of each chunk of the earliest directory that has any.
func (t Table) oldest(ctx context.Context) (names []string, err error) {
	w := walk{Table: t, oldestFirst: true}
	w.enough = func(listed int) bool { return listed >= sampleDirsMax || len(names) > 0 }
	w.visit = func(chunk []entry) error {
		names = append(names, chunk[0].name)
		return nil
	}
	err = w.all(ctx)
	return names, err
}
