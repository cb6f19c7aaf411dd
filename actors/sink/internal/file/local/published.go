package local

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"syscall"

	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/actors/sink/internal/file/published"
)

// listPage is how many entries of a directory are read at once.
const listPage = 1000

// lakeRoot is ownRoot, but creates nothing.
func (b *backend) lakeRoot() (*os.Root, error) {
	b.dropMoved(b.Dir)
	return b.rootOf(b.Dir)
}

// List implements published.Store.
func (b *backend) List(_ context.Context, dir string, visit func(name string, isDir bool) error) error {
	root, err := b.lakeRoot()
	if err != nil {
		return err
	}
	d, err := root.Open(cmp.Or(dir, "."))
	if err != nil {
		return missingUnlessDir(err)
	}
	defer func() { _ = d.Close() }() // read only
	for {
		entries, err := d.ReadDir(listPage)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return missingUnlessDir(err)
		}
		for _, e := range entries {
			if !e.IsDir() && !e.Type().IsRegular() {
				continue
			}
			if err := visit(e.Name(), e.IsDir()); err != nil {
				return err
			}
		}
	}
}

// missingUnlessDir is for a file that has the name of a table's directory.
func missingUnlessDir(err error) error {
	if errors.Is(err, syscall.ENOTDIR) {
		return fs.ErrNotExist
	}
	return err
}

// CheckReplace implements published.Store.
func (b *backend) CheckReplace(_ context.Context, copyName string) error {
	return writable(path.Join(b.Dir, path.Dir(copyName)))
}

// RemoveCopy implements published.Store.
func (b *backend) RemoveCopy(_ context.Context, name string) error {
	root, err := b.lakeRoot()
	if err == nil {
		err = root.Remove(name)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// OpenPublished implements published.Store.
func (b *backend) OpenPublished(_ context.Context, name string) (published.File, error) {
	root, err := b.lakeRoot()
	if err != nil {
		return nil, err
	}
	f, err := root.Open(name)
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &publishedFile{f, b, root, name, info}, nil
}

// publishedFile stays open, so that no other file can get its inode number.
type publishedFile struct {
	*os.File
	backend *backend
	root    *os.Root
	name    string
	info    fs.FileInfo
}

func (f *publishedFile) Size() int64 { return f.info.Size() }

func (f *publishedFile) Replace(_ context.Context, copyName string, write func(io.Writer) error) error {
	err := f.writeCopy(copyName, write)
	if err == nil {
		err = f.renameOver(copyName)
	}
	if err != nil {
		_ = f.root.Remove(copyName) // else the next rewrite does
	}
	if errors.Is(err, fs.ErrNotExist) { // the file, its directory or the copy
		return published.ErrChanged
	}
	return err
}

func (f *publishedFile) writeCopy(name string, write func(io.Writer) error) error {
	out, err := f.root.OpenFile(name, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	// Not every file system has owners and modes, and only root can give a file away.
	if owner, ok := f.info.Sys().(*syscall.Stat_t); ok && out.Chown(int(owner.Uid), int(owner.Gid)) != nil {
		_ = out.Chown(-1, int(owner.Gid))
	}
	_ = out.Chmod(f.info.Mode())
	if err = write(out); err == nil {
		err = out.Sync()
	}
	return errors.Join(err, out.Close())
}

func (f *publishedFile) renameOver(copyName string) error {
	now, err := f.root.Lstat(f.name)
	if err != nil {
		return err
	}
	if !os.SameFile(now, f.info) {
		return published.ErrChanged
	}
	if err := f.root.Rename(copyName, f.name); err != nil {
		return err
	}
	f.backend.changed(dirEntry{f.root, path.Dir(f.name)})
	return nil
}

// Reread implements file.Rereader.
func (b *backend) Reread(_ context.Context, rec file.Record) (io.ReadCloser, error) {
	root, err := b.rootOf(rec.Dir)
	if err != nil {
		return nil, err
	}
	return root.Open(rec.Path)
}

// Remove implements file.Rereader.
func (b *backend) Remove(rec file.Record) error {
	if err := b.Discard(rec); err != nil {
		return err
	}
	if root, err := b.rootOf(rec.Dir); err == nil {
		b.changed(dirEntry{root, path.Dir(rec.Path)})
	}
	return nil
}

// ReadAt lets a file be repacked while it is open and locked.
func (w *writer) ReadAt(p []byte, offset int64) (int, error) { return w.os.ReadAt(p, offset) }

// Holds implements file.Replacer.
func (b *backend) Holds(rec file.Record) (bool, error) {
	root, err := b.rootOf(rec.Dir)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	name, err := findFile(root, rec)
	return name == rec.Path, err
}

// Replace implements file.Replacer. The name of a file that was written in place is never missing.
func (b *backend) Replace(original, repacked file.Record) error {
	root, err := b.rootOf(original.Dir)
	if err != nil {
		return err
	}
	if original.Path == original.Final {
		err = root.Rename(repacked.Path, original.Path)
	} else {
		err = root.Remove(original.Path)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	b.changed(dirEntry{root, path.Dir(original.Path)})
	return b.SyncNames()
}
