package s3

import (
	"context"
	"io"
	"os"

	"github.com/sluicehq/sluice/actors/sink/internal/file"
)

// Reread implements file.Rereader. A row file never leaves the staging directory.
func (b *backend) Reread(_ context.Context, rec file.Record) (io.ReadCloser, error) {
	return os.Open(b.staging.path(rec.ID))
}

// Remove implements file.Rereader.
func (b *backend) Remove(rec file.Record) error { return b.Discard(rec) }
