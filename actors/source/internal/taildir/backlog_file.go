package taildir

import (
	"encoding/json"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/source/internal/fileio"
)

const (
	backlogFile = "taildir-backlog.json"
	// finishedFile has the finishedLogs, whose list is long and seldom changes.
	finishedFile = "taildir-finished.json"
)

// savedBacklog tells the next start what this run had yet to deliver.
//
// Invariant: a stream is durably out of Unacked before its checkpoint is dropped. So one
// that is listed and has no checkpoint was never delivered.
type savedBacklog struct {
	Patterns   []string            `json:"patterns"`
	Checked    time.Time           `json:"checked"`            // see rotations
	Finished   oldPrints           `json:"finished,omitempty"` // only read; see oldPrints
	Unacked    []extent            `json:"unsettled,omitempty"`
	Identities map[string]identity `json:"identities,omitempty"`
	Empty      []identity          `json:"empty,omitempty"` // see emptyLogs
}

// backlogWriter saves the backlog, with what the search for rotated logs must know at the next start.
// A failed save stops no delivery, but no checkpoint is dropped until one succeeds.
type backlogWriter struct {
	log      *slog.Logger
	dir      string   // the source's own folder
	patterns []string // of the file groups

	groups    fileGroups
	backlog   *backlog
	finished  *finishedLogs
	positions *positions
	files     *fileSet
	rotations *rotations

	// begun says that the start has taken up the last run's backlog. Saving before that would erase it.
	begun bool
	// last is what the file lists as unacknowledged. update writes only if that has changed.
	last []extent
	// at is when update last measured, and rest how long it then pauses. That keeps the cost of
	// measuring many files to a fixed share of the time.
	at   time.Time
	rest time.Duration
	// tried is when the last save ended. failing says that it failed, which is logged once.
	tried   time.Time
	failing bool
}

// load gives each stored stream its extent, and adds the last run's streams without a checkpoint.
func (w *backlogWriter) load() {
	for _, s := range w.positions.stored.byName {
		w.backlog.add(s.at[0], s.print, time.Time{})
		w.files.noteFormerLog(s.path)
	}
	if w.positions.backlogStale {
		return
	}
	saved := loadState[savedBacklog](filepath.Join(w.dir, backlogFile))
	w.rotations.resume(saved, saved.Patterns != nil && !slices.Equal(saved.Patterns, w.patterns))
	w.finished.load()
	for _, e := range saved.Unacked {
		if w.positions.skipsAll() {
			w.log.Warn("position file was cleared and skipToEnd is set; skipping unread lines", "file", e.asStored().path, "bytes", e.Size-e.Acked)
			continue
		}
		if s := e.asStored(); w.positions.atStart[s.name] == nil && s.path != "" && w.groups.ofStream(s) != nil {
			w.positions.noteGeneration(s.id.Inode, s.generation)
			w.rotations.addUnstored(s)
		}
		w.backlog.update(e.Stream, func(now *extent) {
			now.Size = max(now.Size, e.Size)
			now.LineBytes = e.LineBytes
		})
	}
	for _, s := range slices.AppendSeq(slices.Clone(w.rotations.unstored), maps.Values(w.positions.stored.byName)) {
		s.prefix = saved.Identities[s.name].Prefix
		w.backlog.identify(s.name, saved.Identities[s.name])
	}
}

// begin saves all that is unread at a start, before the channel can block the source.
func (w *backlogWriter) begin() {
	w.begun = true
	w.save(saveState)
}

// failedJustNow keeps a full disk from being tried in every round.
func (w *backlogWriter) failedJustNow() bool { return w.failing && time.Since(w.tried) < lookInterval }

// update measures the backlog and saves its changes, if interval has passed since it last did.
func (w *backlogWriter) update(interval time.Duration) {
	if !w.begun || time.Since(w.at) < max(interval, w.rest) {
		return
	}
	w.at = time.Now()
	w.files.measureBacklog()
	same := func(x, y extent) bool { return x.Stream == y.Stream && x.Size == y.Size }
	if !slices.EqualFunc(w.last, w.backlog.unacked(), same) {
		w.save(saveStateUnsynced)
	}
	w.rest = fileio.RestAfter(time.Since(w.at))
}

// sync measures the backlog, and reports whether it could save it durably.
func (w *backlogWriter) sync() bool {
	w.files.measureBacklog()
	return w.save(saveState)
}

func (w *backlogWriter) save(save func(path string, state any) error) bool {
	state := savedBacklog{Patterns: w.patterns, Checked: w.rotations.checked, Unacked: w.backlog.unacked(), Identities: w.backlog.identities(w.rotations.checked.Add(-copyAgeMax))}
	state.Empty = w.files.emptyLogs()
	// The finished logs go first: once a stream is out of the backlog, only they keep its rotated
	// file from being delivered as an unseen log.
	err := w.finished.save()
	if err == nil {
		err = save(filepath.Join(w.dir, backlogFile), state)
	}
	if err == nil {
		w.last = state.Unacked
	} else if !w.failing {
		w.log.Warn("cannot save which logs have unread lines; a restart may miss those that were rotated", "err", err)
	}
	w.tried = time.Now()
	w.failing = err != nil
	return err == nil
}

// finishedMax is how many identities of finished logs are kept, the newest ones.
const finishedMax = 1000

// finishedLogs lists the rotated logs that need no stream: they are delivered, or are not to be.
// Compressing one may give it a new time, and without this list it would then be read as an unseen log.
type finishedLogs struct {
	path    string
	list    []identity // oldest first, at most finishedMax
	unsaved bool       // list differs from the file
}

func (l *finishedLogs) load() { l.list = loadState[[]identity](l.path) }

// add ignores an identity without a path: nothing was seen of that log.
func (l *finishedLogs) add(id identity) {
	if id.Path != "" && !slices.Contains(l.list, id) {
		l.unsaved = true
		l.list = append(l.list, id)
		l.list = l.list[max(0, len(l.list)-finishedMax):]
	}
}

// save is durable when it returns nil.
func (l *finishedLogs) save() error {
	if !l.unsaved {
		return nil
	}
	err := saveState(l.path, l.list)
	l.unsaved = err != nil
	return err
}

// loadState is the zero value if the file is missing or damaged.
func loadState[T any](path string) T {
	var state, zero T
	text, err := os.ReadFile(path)
	if err != nil || json.Unmarshal(text, &state) != nil {
		return zero
	}
	return state
}

// saveState replaces a file of the source's folder durably.
func saveState(path string, state any) error {
	text, err := json.Marshal(state)
	if err != nil {
		return err
	}
	return fileio.ReplaceFileMode(path, text, 0o600)
}

// saveStateUnsynced survives a kill. A power failure may leave the earlier state, or none.
func saveStateUnsynced(path string, state any) error {
	text, err := json.Marshal(state)
	if err != nil {
		return err
	}
	temp := filepath.Join(filepath.Dir(path), "."+filepath.Base(path)+".tmp")
	if err := os.WriteFile(temp, text, 0o600); err != nil {
		return err
	}
	return os.Rename(temp, path)
}
