package hdfs

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"sync/atomic"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/internal/client/hdfs"
)

type writer struct {
	*file.DelayedMarker
	backend *backend
	rec     file.Record
	file    *hdfs.Writer
	size    int64
	keep    int64 // after an Undo of bytes that were sent, the length to truncate to; else -1
	deleted atomic.Bool
}

func (w *writer) Write(ctx context.Context, p []byte) (int, error) {
	if err := ctx.Err(); err != nil {
		return 0, err
	}
	w.size += int64(len(p))
	err := w.file.Write(ctx, p)
	if err == nil && (!w.backend.Replays || !w.backend.proven.Load()) {
		if err = w.file.Flush(ctx); err == nil {
			w.backend.proven.Store(true)
		}
	}
	return len(p), w.failed(err)
}

// Undo leaves bytes that the DataNodes may have to Publish or Close: only a closed file
// can be truncated.
func (w *writer) Undo(length int64) error {
	if w.file.Rewind(length) {
		w.size = length
	} else {
		w.keep = length
	}
	return nil
}

func (w *writer) Sync(length int64) error {
	return w.failed(w.file.Sync(context.Background(), length))
}

// failed marks an error as one that is no reason to stop the node: what was synced is
// still on the DataNodes, and Recover returns to it.
func (w *writer) failed(err error) error {
	if err == nil {
		return nil
	}
	w.backend.proven.Store(false)
	if errors.Is(err, fs.ErrNotExist) {
		w.deleted.Store(true)
	}
	return fmt.Errorf("%w: %w", api.ErrUnavailable, err)
}

func (w *writer) Deleted() bool { return w.deleted.Load() }

// Close completes the file, which saves the next run a lease recovery.
func (w *writer) Close() error {
	defer w.StopMarking()
	ctx := context.Background()
	err := w.file.Close(ctx)
	if err == nil {
		w.FlushMark() // Recover finds a published file too
	}
	switch inPlace := w.rec.Path == w.rec.Final; {
	case err != nil:
	case !inPlace:
		w.backend.noteClosed(w.rec, w.size)
	case w.keep >= 0: // no Publish follows
		_, err = w.backend.settle(ctx, inUsePath(w.rec), w.keep)
	}
	return w.failed(err)
}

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
