package local

import (
	"context"
	"os"
)

// writer is a file that is open for appending.
type writer struct {
	os   *os.File
	path string // absolute
	size int64
}

// writeOutBytes, a power of two, are the pieces in which a file goes to the disk before
// anybody syncs it: the disk would stand still between two syncs otherwise.
const writeOutBytes = 1 << 20

func (w *writer) Write(_ context.Context, p []byte) (int, error) {
	n, err := w.os.Write(p)
	before := w.size
	w.size += int64(n)
	if from, to := before&^(writeOutBytes-1), w.size&^(writeOutBytes-1); to > from {
		beginWriteOut(w.os, from, to-from)
	}
	return n, err // names the file
}

func (w *writer) Undo(length int64) error { return w.os.Truncate(length) }
func (w *writer) Sync(int64) error        { return syncData(w.os) }
func (w *writer) Close() error            { return w.os.Close() }
