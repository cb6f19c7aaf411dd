package s3

import (
	"context"
	"errors"
	"io"
	"io/fs"

	"github.com/sluicehq/sluice/actors/sink/internal/file"
)

// Reread implements file.Rereader. A row file never leaves the staging directory.
func (b *backend) Reread(_ context.Context, rec file.Record) (io.ReadCloser, error) {
	content, f, err := b.staging.open(rec.ID)
	if errors.Is(err, fs.ErrNotExist) && !b.Portable {
		b.Lost.Note(rec.ID, rec.Events)
	}
	if err != nil {
		return nil, err
	}
	return struct {
		io.Reader
		io.Closer
	}{content, f}, nil
}

// Remove implements file.Rereader.
func (b *backend) Remove(rec file.Record) error { return b.Discard(rec) }
