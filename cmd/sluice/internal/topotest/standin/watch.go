package standin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/task"
)

// pollInterval is the resolution of the arrival times of files.
const pollInterval = 50 * time.Millisecond

// fileWatcher collects the events in the files below a directory. A file that changed is read
// again whole, because a sink truncates its files after a crash.
type fileWatcher struct {
	root       string
	decode     decoder
	final      func(name string) string // the name that an open file will have
	shown      func(name string) string // its path in production
	closedOnly bool                     // open files do not count

	mu     sync.Mutex
	files  map[string]*watchedFile // by final name
	merged []Arrival               // nil after a change
}

type watchedFile struct {
	series, order string // see newWatchedFile
	size          int64
	modified      time.Time
	events        []Arrival
}

var (
	digits     = regexp.MustCompile(`\d+`)
	fromMillis = regexp.MustCompile(`\d{13}.*`)
)

// newWatchedFile sorts name into its series: the files that a sink rolls one after the other.
func newWatchedFile(name string) *watchedFile {
	dir, base := path.Split(name)
	return &watchedFile{size: -1, series: dir + fromMillis.ReplaceAllString(base, ""),
		order: digits.ReplaceAllStringFunc(name, func(n string) string { return fmt.Sprintf("%020s", n) })}
}

// watch polls w for the sake of arrival times, with at most a fifth of a CPU.
func (c *component) watch(w *fileWatcher) {
	w.files = map[string]*watchedFile{}
	stop := task.Background(context.Background(), func(ctx context.Context) {
		for pause := pollInterval; backoff.Sleep(ctx, pause); {
			w.mu.Lock()
			start := time.Now()
			_ = w.update() // arrivals reports an error that lasts
			pause = min(max(pollInterval, 4*time.Since(start)), time.Second)
			w.mu.Unlock()
		}
	})
	c.onClose(func() error {
		stop()
		return nil
	})
	c.collect(w)
}

func (w *fileWatcher) arrivals() ([]Arrival, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.update(); err != nil {
		return nil, err
	}
	if w.merged == nil {
		w.merged = w.merge()
	}
	return w.merged, nil
}

func (w *fileWatcher) update() error {
	seen := map[string]bool{}
	// A listing can miss a file that is being renamed, so a missing file is looked for twice.
	for range 2 {
		if err := w.scan(seen); err != nil || len(seen) == len(w.files) {
			return err
		}
	}
	maps.DeleteFunc(w.files, func(name string, _ *watchedFile) bool { return !seen[name] })
	w.merged = nil
	return nil
}

func (w *fileWatcher) scan(seen map[string]bool) error {
	now := time.Now()
	return fs.WalkDir(os.DirFS(w.root), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() && entry.Name() == ".sluice" { // a topic channel's checkpoint
			return fs.SkipDir
		}
		if err == nil && entry.Type().IsRegular() && (!w.closedOnly || w.final(name) == name) {
			if err = w.read(name, entry, now); err == nil {
				seen[w.final(name)] = true
			}
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
}

func (w *fileWatcher) read(name string, entry fs.DirEntry, now time.Time) error {
	final := w.final(name)
	f := w.files[final]
	if f == nil {
		f = newWatchedFile(final)
		w.files[final] = f
	}
	info, err := entry.Info()
	if err != nil || info.Size() == f.size && info.ModTime().Equal(f.modified) {
		return err
	}
	data, err := os.ReadFile(filepath.Join(w.root, name))
	if err != nil {
		return err
	}
	events, shown := w.decode(data), w.shown(final)
	for i := range events {
		events[i].Path, events[i].Time = shown, now
		if i < len(f.events) && f.events[i].Body == events[i].Body {
			events[i].Time = f.events[i].Time
		}
	}
	f.size, f.modified, f.events, w.merged = info.Size(), info.ModTime(), events, nil
	return nil
}

// merge orders events by time, and those of a series as they stand in its files.
func (w *fileWatcher) merge() []Arrival {
	files := slices.SortedFunc(maps.Values(w.files), func(a, b *watchedFile) int { return cmp.Compare(a.order, b.order) })
	all := []Arrival{}
	latest := map[string]time.Time{}
	for _, f := range files {
		for _, e := range f.events {
			if e.Time.Before(latest[f.series]) { // a scan read the older file just before its last write
				e.Time = latest[f.series]
			}
			latest[f.series], all = e.Time, append(all, e)
		}
	}
	slices.SortStableFunc(all, func(a, b Arrival) int { return a.Time.Compare(b.Time) })
	return all
}
