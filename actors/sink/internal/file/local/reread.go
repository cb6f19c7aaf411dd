package local

import (
	"context"
	"io"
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
