package s3

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"strconv"
	"strings"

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

// Holds implements file.Replacer.
func (b *backend) Holds(rec file.Record) (bool, error) {
	_, err := b.staging.size(rec.ID)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// Replace implements file.Replacer. The original stays until its copy is uploaded, since a
// running backup may know only of that one.
func (b *backend) Replace(_, _ file.Record) error { return nil }

// repackedID names the bytes that a copy stands for. After a crash or a restore the sink
// has the original again, and must recognize the copy's object.
func repackedID(original file.Record) string {
	return original.ID + "-" + strconv.FormatInt(original.Length, 10)
}

// originalOf undoes repackedID. For any other file it returns its arguments.
func originalOf(id string, size int64) (string, int64) {
	original, length, _ := strings.Cut(id, "-")
	if n, err := strconv.ParseInt(length, 10, 64); err == nil {
		return original, n
	}
	return id, size
}
