package taildir

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"time"

	"github.com/fsnotify/fsnotify"

	"github.com/sluicehq/sluice/actors/source/internal/writers"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/task"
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

// drainWriters empties the kernel's queue of those events, whose overflow would lose what is known.
func (w *tailWatch) drainWriters() { w.writersOf("") }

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

// wait sleeps until something may have changed.
func (t *taildir) wait(ctx context.Context) error {
	t.polls++
	pause := t.backoffMax
	if t.backoffStep == 0 || time.Duration(t.polls) <= pause/t.backoffStep {
		pause = time.Duration(t.polls) * t.backoffStep
	}
	s := &t.schedule
	if s.draining || len(t.ended) > 0 {
		pause = min(pause, lookInterval)
	}
	if s.listWanted {
		pause = 0
	}
	pause = max(pause, time.Until(s.nextList))
	if !s.nextRetire.IsZero() {
		pause = min(pause, time.Until(s.nextRetire))
	}
	if next := t.text.waiting.next; !next.IsZero() {
		pause = min(pause, time.Until(next))
	}
	timer := time.NewTimer(max(pause, 2*time.Millisecond))
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return nil
	case <-timer.C:
		if !t.lookDue(true) {
			return nil
		}
		return t.look(ctx, false)
	case <-t.flushLines:
		t.idle = min(t.idle, lastLineIdle)
		t.lastRun = true
		s.retireBy(time.Now())
	case <-t.pollNow:
		t.text.waiting.expireQuiet(s)
		t.relist = true
	case err := <-t.watch.errors():
		t.log.Debug("file change notifications were lost; rescanning directories", "err", err)
		t.relist = true
	case e := <-t.watch.events():
		t.heard(e)
		if !backoff.Sleep(ctx, gather-time.Since(t.lastWake)) {
			return nil
		}
		t.lastWake = time.Now()
	}
	for range 4096 {
		select {
		case e := <-t.watch.events():
			t.heard(e)
			continue
		default:
		}
		break
	}
	if t.lookDue(t.relist) {
		return t.look(ctx, t.relist)
	}
	s.listWanted = t.relist
	return nil
}

// PollNow ends the current or the next wait; see source.Ref.
func (t *taildir) PollNow() { task.Notify(t.pollNow) }

// lastLineIdle replaces idleTimeout after FlushLines.
const lastLineIdle = time.Second

// FlushLines acts on finish.FlushLines.
func (t *taildir) FlushLines() { task.Notify(t.flushLines) }

// heard notes what an event may mean.
func (t *taildir) heard(e fsnotify.Event) {
	if e.Has(fsnotify.Create) || e.Has(fsnotify.Rename) || e.Has(fsnotify.Remove) {
		t.relist = true
		t.watch.dropped(e.Name)
	}
	if e.Has(fsnotify.Create) && !t.lookDue(true) {
		t.created(e.Name)
	}
	if f := t.byPath[e.Name]; f != nil && e.Has(fsnotify.Write) {
		t.schedule.wake(f)
	}
}
