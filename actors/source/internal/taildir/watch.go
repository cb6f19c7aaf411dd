package taildir

import (
	"errors"
	"io/fs"
	"log/slog"

	"github.com/fsnotify/fsnotify"

	"github.com/sluicehq/sluice/actors/source/internal/writers"
)

// tailWatch hears of changes from the kernel. It is a hint only: everything is
// found by looking, too, just later. While nobody listens, the kernel folds
// events together.
type tailWatch struct {
	watcher *fsnotify.Watcher // nil where the kernel refused
	paths   map[string]bool
	log     *slog.Logger
	failing bool
	writers *writers.Watch // nil until a log is another user's
}

func newTailWatch(log *slog.Logger) *tailWatch {
	w := &tailWatch{paths: map[string]bool{}, log: log}
	var err error
	if w.watcher, err = fsnotify.NewWatcher(); err != nil {
		w.failed(err)
	}
	return w
}

// add watches a directory, or the target of a link.
func (w *tailWatch) add(path string) {
	if w.watcher == nil || w.paths[path] {
		return
	}
	if err := w.watcher.Add(path); err != nil {
		if !errors.Is(err, fs.ErrPermission) { // a directory that cannot be listed is polled
			w.failed(err)
		}
		return
	}
	w.paths[path] = true
}

// addWriters watches who writes in a directory, or to the target of a link.
func (w *tailWatch) addWriters(path string) {
	if w.writers == nil {
		w.writers = writers.NewWatch(func(string) bool { return true })
	}
	w.writers.Add(path)
}

// readWriterEvents empties the kernel's queue of those events, whose overflow would lose what is known.
func (w *tailWatch) readWriterEvents() { w.writersOf("") }

func (w *tailWatch) writersOf(path string) writers.State {
	if w.writers == nil {
		return writers.Unknown
	}
	return w.writers.Of(path)
}

// dropped notes that path is gone, so that it can be added again.
func (w *tailWatch) dropped(path string) { delete(w.paths, path) }

func (w *tailWatch) failed(err error) {
	if !w.failing {
		w.failing = true
		w.log.Warn("file change notifications are unavailable; falling back to polling", "err", err)
	}
}

func (w *tailWatch) events() <-chan fsnotify.Event {
	if w.watcher == nil {
		return nil
	}
	return w.watcher.Events
}

func (w *tailWatch) errors() <-chan error {
	if w.watcher == nil {
		return nil
	}
	return w.watcher.Errors
}

func (w *tailWatch) close() {
	if w.watcher != nil {
		w.watcher.Close()
	}
	if w.writers != nil {
		w.writers.Close()
	}
}
