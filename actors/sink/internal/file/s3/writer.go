package s3

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"sync/atomic"

	"github.com/sluicehq/sluice/persistence/encryption"
)

// writer appends to a staging file.
type writer struct {
	backend *backend
	path    string
	file    atomic.Pointer[encryption.File] // nil before the first Write
}

func (w *writer) Write(ctx context.Context, p []byte) (n int, err error) {
	if err := w.backend.uploads.awaitRoom(ctx); err != nil {
		return 0, unavailable{err}
	}
	if admit := w.backend.AdmitStaging; admit != nil {
		if err := admit(len(p)); err != nil {
			return 0, stagingError(err)
		}
	}
	f := w.file.Load()
	if f == nil {
		if f, err = w.backend.staging.create(w.path); err != nil {
			return 0, stagingError(err)
		}
		w.file.Store(f)
	}
	n, err = f.Write(p)
	return n, stagingError(err)
}

func (w *writer) Undo(length int64) error {
	return w.ifCreated(func(f *encryption.File) error { return f.Truncate(length) })
}

func (w *writer) Sync(int64) error { return w.ifCreated((*encryption.File).Sync) }
func (w *writer) Close() error     { return w.ifCreated((*encryption.File).Close) }

func (w *writer) Deleted() bool {
	return errors.Is(w.ifCreated(func(*encryption.File) error {
		_, err := os.Stat(w.path)
		return err
	}), fs.ErrNotExist)
}

func (w *writer) ifCreated(do func(*encryption.File) error) error {
	if f := w.file.Load(); f != nil {
		return do(f)
	}
	return nil
}
