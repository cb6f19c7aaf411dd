package checkpoint

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strconv"
	"strings"
)

// Dir is the directory of the checkpoints in a lake. Hive, Spark and shells skip names that
// begin with a dot, so those in it do too.
const Dir = ".sluice"

// FS is what Files needs of a file system. Paths are absolute, and changes are durable on return.
type FS interface {
	List(ctx context.Context, dir string) (names []string, err error)
	Open(ctx context.Context, path string) (io.ReadCloser, error)
	// Create also creates the directory.
	Create(ctx context.Context, path string, data []byte) error
	// Rename fails with fs.ErrExist if to is taken.
	Rename(ctx context.Context, from, to string) error
	Remove(ctx context.Context, path string) error
}

// Files is a Store of numbered files, of which the highest counts. Only one writer can rename
// its file to the next number.
type Files struct {
	fs          FS
	dir, prefix string

	number int64 // of stored; 0 for none
	stored []byte
	listed []string // by the last Header
	failed error    // of the last Header
}

// NewFiles returns the checkpoint with this name in the directory lake.
func NewFiles(in FS, lake, name string) *Files {
	return &Files{fs: in, dir: path.Join(lake, Dir), prefix: "." + name + "."}
}

func (f *Files) String() string { return f.path("*") }

func (f *Files) path(suffix any) string { return path.Join(f.dir, f.prefix+fmt.Sprint(suffix)) }

// list returns the suffixes of the checkpoint's files, and the highest that is a number.
func (f *Files) list(ctx context.Context) (suffixes []string, highest int64, err error) {
	names, err := f.fs.List(ctx, f.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, 0, nil
	}
	for _, name := range names {
		if suffix, ok := strings.CutPrefix(name, f.prefix); ok {
			number, _ := strconv.ParseInt(suffix, 10, 64) // 0 for an unfinished file
			suffixes, highest = append(suffixes, suffix), max(highest, number)
		}
	}
	return suffixes, highest, err
}

// Header implements Store.
func (f *Files) Header(ctx context.Context) (string, error) {
	if f.failed = f.load(ctx); f.failed != nil {
		return "", f.failed
	}
	header, _ := Split(f.stored)
	return header, nil
}

func (f *Files) load(ctx context.Context) error {
	listed, highest, err := f.list(ctx)
	if f.listed = listed; err != nil || highest == f.number {
		return err
	}
	if f.number, f.stored = 0, nil; highest == 0 {
		return nil
	}
	r, err := f.fs.Open(ctx, f.path(highest))
	if err != nil {
		return err
	}
	stored, err := Read(r)
	if err == nil {
		f.number, f.stored = highest, stored
	}
	return err
}

// Body implements Store.
func (f *Files) Body(context.Context) ([]byte, error) {
	_, body := Split(f.stored)
	return body, nil
}

// Replace implements Store.
func (f *Files) Replace(ctx context.Context, header string, body []byte) error {
	if f.failed != nil {
		return f.failed
	}
	stored, unfinished := Join(header, body), f.path("new-"+rand.Text())
	err := f.fs.Create(ctx, unfinished, stored)
	if err == nil {
		err = f.fs.Rename(ctx, unfinished, f.path(f.number+1))
	}
	if err != nil {
		_ = f.fs.Remove(ctx, unfinished) // or the next Replace does
		if errors.Is(err, fs.ErrExist) {
			return ErrConflict
		}
		return err
	}
	// The number is also free if others have gone past it.
	if _, highest, err := f.list(ctx); err != nil || highest != f.number+1 {
		return cmp.Or(err, ErrConflict)
	}
	f.number, f.stored = f.number+1, stored
	for _, suffix := range f.listed {
		_ = f.fs.Remove(ctx, f.path(suffix)) // likewise
	}
	return nil
}
