package hdfs

import (
	"context"
	"crypto/rand"
	"strings"

	"github.com/sluicehq/sluice/actors/sink/internal/file"
)

// byName begins the Record.ID of a portable sink's file. Its name is unique, so it needs no
// inode number and can be created after its record is committed: no crash leaves it behind.
const byName = "name:"

func knownByName(rec file.Record) bool { return strings.HasPrefix(rec.ID, byName) }

// lazyWriter creates its file at the first Write. A portable sink syncs only after the last.
type lazyWriter struct {
	backend *backend
	rec     file.Record
	w       file.Writer
}

func (b *backend) stageLazily(rec *file.Record) file.Writer {
	rec.ID = byName + rand.Text()
	return &lazyWriter{backend: b, rec: *rec}
}

func (l *lazyWriter) Write(ctx context.Context, p []byte) (n int, err error) {
	if l.w == nil {
		if l.w, err = l.backend.create(ctx, &l.rec); err != nil {
			return 0, err
		}
	}
	return l.w.Write(ctx, p)
}

func (l *lazyWriter) Undo(length int64) error {
	return l.ifCreated(func() error { return l.w.Undo(length) })
}

func (l *lazyWriter) Sync(length int64) error {
	return l.ifCreated(func() error { return l.w.Sync(length) })
}

func (l *lazyWriter) Close() error  { return l.ifCreated(func() error { return l.w.Close() }) }
func (l *lazyWriter) Deleted() bool { return l.w != nil && l.w.Deleted() }

func (l *lazyWriter) ifCreated(do func() error) error {
	if l.w == nil {
		return nil
	}
	return do()
}
