package local

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"path"

	"github.com/sluicehq/sluice/actors/sink/internal/file"
)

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
