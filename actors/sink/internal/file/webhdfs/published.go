package webhdfs

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"

	"github.com/sluicehq/sluice/actors/internal/checkpoint"
	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/actors/sink/internal/file/published"
	"github.com/sluicehq/sluice/internal/client/webhdfs"
)

// List implements published.Store.
func (b *backend) List(ctx context.Context, dir string, visit func(name string, isDir bool) error) error {
	return b.client.List(ctx, path.Join(b.Dir, dir), func(entry webhdfs.FileStatus) error {
		if entry.Type == "SYMLINK" || entry.Name == "" { // the latter: dir is a file
			return nil
		}
		return visit(entry.Name, entry.IsDir())
	})
}

// CheckReplace implements published.Store. It renames one empty file over another.
func (b *backend) CheckReplace(ctx context.Context, copyName string) error {
	from := path.Join(b.Dir, copyName)
	to := from + ".tmp"
	for _, name := range []string{from, to} {
		defer b.cleanUp(ctx, name)
		if err := b.client.Create(ctx, name, []byte{}, 0); err != nil {
			return err
		}
	}
	err := b.client.RenameOver(ctx, from, to)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%w: HttpFS cannot replace a file; name the NameNode in hdfs.path", published.ErrCannotReplace)
	}
	return err
}

// cleanUp leaves to the next rewrite what it cannot remove.
func (b *backend) cleanUp(ctx context.Context, name string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), published.CleanUpWait)
	defer cancel()
	_ = b.client.Delete(ctx, name)
}

// RemoveCopy implements published.Store.
func (b *backend) RemoveCopy(ctx context.Context, name string) error {
	return b.client.Delete(ctx, path.Join(b.Dir, name))
}

// OpenPublished implements published.Store.
func (b *backend) OpenPublished(ctx context.Context, name string) (published.File, error) {
	name = path.Join(b.Dir, name)
	status, err := b.client.Stat(ctx, name)
	if err != nil {
		return nil, err
	}
	read := func(offset, length int64) (io.ReadCloser, error) {
		return b.client.OpenRange(ctx, name, offset, length)
	}
	return &publishedFile{read, b, name, status}, nil
}

type publishedFile struct {
	published.Ranges
	backend *backend
	path    string
	status  webhdfs.FileStatus
}

func (f *publishedFile) Size() int64 { return f.status.Size }

func (f *publishedFile) Replace(ctx context.Context, copyName string, write func(io.Writer) error) error {
	b := f.backend
	rec := file.Record{Dir: b.Dir, Path: copyName, Final: copyName}
	staged, err := b.Stage(ctx, &rec)
	if err != nil {
		return err
	}
	w := staged.(*writer)
	out := &published.Output{Ctx: ctx, To: w.Write}
	// Each write may be a request, and an append costs far more than a larger create.
	buffered := bufio.NewWriterSize(out, int(min(2*f.Size(), maxFileBuffer/2)))
	if err = write(buffered); err == nil {
		err = buffered.Flush()
	}
	if err == nil {
		err = w.send(ctx, out.Size)
	}
	rec.Length = out.Size
	if err = errors.Join(err, w.Close()); err == nil {
		err = f.renameOver(ctx, rec)
	}
	if err != nil {
		b.takeClosed(rec)
		b.cleanUp(ctx, w.path)
	}
	if errors.Is(err, fs.ErrNotExist) { // the file or the copy
		return published.ErrChanged
	}
	return err
}

func (f *publishedFile) renameOver(ctx context.Context, rec file.Record) error {
	client := f.backend.client
	copyPath, err := f.backend.settled(rec)
	if err == nil {
		err = client.SetPermission(ctx, copyPath, f.status.Permission)
	}
	if err != nil {
		return err
	}
	now, err := client.Stat(ctx, f.path)
	if err != nil {
		return err
	}
	if now.ID != f.status.ID {
		return published.ErrChanged
	}
	return client.RenameOver(ctx, copyPath, f.path)
}

// Checkpoint implements file.Checkpointer.
func (b *backend) Checkpoint(name string) checkpoint.Store {
	return checkpoint.NewFiles(checkpointFS{b.client}, b.Dir, name)
}

type checkpointFS struct{ *webhdfs.Client }

func (c checkpointFS) List(ctx context.Context, dir string) (names []string, err error) {
	err = c.Client.List(ctx, dir, func(entry webhdfs.FileStatus) error {
		names = append(names, entry.Name)
		return nil
	})
	return names, err
}

func (c checkpointFS) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	return c.Client.Open(ctx, name, 0)
}

func (c checkpointFS) Create(ctx context.Context, name string, data []byte) error {
	return c.Client.Create(ctx, name, data, 0)
}

func (c checkpointFS) Remove(ctx context.Context, name string) error { return c.Delete(ctx, name) }
