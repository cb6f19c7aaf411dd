package hdfs

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"path"

	"github.com/sluicehq/sluice/actors/internal/checkpoint"
	"github.com/sluicehq/sluice/actors/sink/internal/file/published"
	"github.com/sluicehq/sluice/internal/client/hdfs"
)

// List implements published.Store.
func (b *backend) List(ctx context.Context, dir string, visit func(name string, isDir bool) error) error {
	return b.client.List(ctx, path.Join(b.Dir, dir), func(info hdfs.FileInfo) error {
		if info.Type == fs.ModeSymlink {
			return nil
		}
		return visit(info.Name, info.Type == fs.ModeDir)
	})
}

// CheckReplace implements published.Store.
func (b *backend) CheckReplace(ctx context.Context, copyName string) error {
	return b.client.CheckWritable(ctx, path.Join(b.Dir, path.Dir(copyName)))
}

// RemoveCopy implements published.Store.
func (b *backend) RemoveCopy(ctx context.Context, name string) error {
	if err := b.client.Remove(ctx, path.Join(b.Dir, name)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// OpenPublished implements published.Store.
func (b *backend) OpenPublished(ctx context.Context, name string) (published.File, error) {
	name = path.Join(b.Dir, name)
	info, err := b.client.Stat(ctx, name)
	if err != nil {
		return nil, err
	}
	read := func(offset, length int64) (io.ReadCloser, error) {
		return b.client.OpenRange(ctx, name, offset, length)
	}
	return &publishedFile{read, b, name, info}, nil
}

type publishedFile struct {
	published.Ranges
	backend *backend
	path    string
	info    hdfs.FileInfo
}

func (f *publishedFile) Size() int64 { return f.info.Size }

func (f *publishedFile) Replace(ctx context.Context, copyName string, write func(io.Writer) error) error {
	copyPath := path.Join(f.backend.Dir, copyName)
	err := f.writeCopy(ctx, copyPath, write)
	if err == nil {
		err = f.renameOver(ctx, copyPath)
	}
	if err != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), published.CleanUpWait)
		defer cancel()
		_ = f.backend.RemoveCopy(ctx, copyName) // else the next rewrite does
	}
	if errors.Is(err, fs.ErrNotExist) { // the file or the copy
		return published.ErrChanged
	}
	return err
}

func (f *publishedFile) writeCopy(ctx context.Context, copyPath string, write func(io.Writer) error) error {
	client := f.backend.client
	w, err := client.Create(ctx, copyPath)
	if err != nil {
		return err
	}
	out := &published.Output{Ctx: ctx, To: func(ctx context.Context, p []byte) (int, error) { return len(p), w.Write(ctx, p) }}
	if err = client.Chmod(ctx, copyPath, f.info.Mode); err == nil {
		err = write(out)
	}
	if err == nil {
		err = w.Sync(ctx, out.Size)
	}
	if err != nil {
		w.Abort()
		return err
	}
	return w.Close(ctx)
}

func (f *publishedFile) renameOver(ctx context.Context, copyPath string) error {
	now, err := f.backend.client.Stat(ctx, f.path)
	if err != nil {
		return err
	}
	if now.ID != f.info.ID {
		return published.ErrChanged
	}
	return f.backend.client.RenameOver(ctx, copyPath, f.path)
}

// Checkpoint implements file.Checkpointer.
func (b *backend) Checkpoint(name string) checkpoint.Store {
	return checkpoint.NewFiles(checkpointFS{b.client}, b.Dir, name)
}

type checkpointFS struct{ *hdfs.Client }

func (c checkpointFS) List(ctx context.Context, dir string) (names []string, err error) {
	err = c.Client.List(ctx, dir, func(entry hdfs.FileInfo) error {
		names = append(names, entry.Name)
		return nil
	})
	return names, err
}

func (c checkpointFS) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	return c.Client.Open(ctx, name, 0)
}

func (c checkpointFS) Create(ctx context.Context, name string, data []byte) error {
	w, err := c.Client.Create(ctx, name)
	if err != nil {
		return err
	}
	if err = w.Write(ctx, data); err == nil {
		err = w.Sync(ctx, int64(len(data)))
	}
	if err != nil {
		w.Abort()
		return err
	}
	return w.Close(ctx)
}
