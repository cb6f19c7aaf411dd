package taildir

import (
	"cmp"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/source/internal/fileio"
)

const (
	backlogFile = "taildir-backlog.json"
	// finishedFile has rotations.finished, which is long and seldom changes.
	finishedFile = "taildir-finished.json"
)

// savedBacklog tells the next start what this run had yet to deliver.
//
// Invariant: a stream is durably out of Unsettled before its checkpoint is dropped. So one
// that is listed and has no checkpoint was never delivered.
type savedBacklog struct {
	Patterns   []string            `json:"patterns"`
	Checked    time.Time           `json:"checked"`            // see rotations
	Finished   [][2]uint64         `json:"finished,omitempty"` // only read; see rotations.oldPrints
	Unsettled  []extent            `json:"unsettled,omitempty"`
	Identities map[string]identity `json:"identities,omitempty"`
	Empty      []identity          `json:"empty,omitempty"` // see emptyLogs
}

// backlogWriter is the state of saving the backlog.
type backlogWriter struct {
	loaded  bool // saving before that would erase the last run's
	last    []extent
	at      time.Time     // of the last measurement
	tried   time.Time     // to save
	rest    time.Duration // that the last save has earned
	failing bool
}

// loadBacklog gives each stored stream its extent, and adds the last run's streams without a checkpoint.
func (t *taildir) loadBacklog() {
	for _, s := range t.stored.byName {
		t.backlog.add(s.at[0], s.print, time.Time{})
		t.noteFormerLog(s.path)
	}
	if t.backlogStale {
		return
	}
	saved := loadState[savedBacklog](filepath.Join(t.dir, backlogFile))
	t.rotations.regrouped = saved.Patterns != nil && !slices.Equal(saved.Patterns, t.patterns)
	t.loadEmptyLogs(saved.Empty)
	t.rotations.checked = saved.Checked
	t.rotations.oldPrints = saved.Finished
	t.rotations.finished = loadState[[]identity](filepath.Join(t.dir, finishedFile))
	for _, e := range saved.Unsettled {
		if t.skipsAll() {
			t.log.Warn("position file was cleared and skipToEnd is set; skipping unread lines", "file", e.asStored().path, "bytes", e.Size-e.Settled)
			continue
		}
		if s := e.asStored(); t.checkpoints[s.name] == nil && s.path != "" && t.groupOfStream(s) != nil {
			t.lives[s.id.Inode] = max(t.lives[s.id.Inode], s.generation+1)
			t.addUnstored(s)
		}
		t.backlog.update(e.Stream, func(now *extent) {
			now.Size = max(now.Size, e.Size)
			now.LineBytes = e.LineBytes
		})
	}
	for _, s := range slices.AppendSeq(slices.Clone(t.rotations.unstored), maps.Values(t.stored.byName)) {
		s.prefix = saved.Identities[s.name].Prefix
		t.backlog.identify(s.name, saved.Identities[s.name])
	}
}

// readByOthers reports whether Flume or another source may have read the logs since the last run.
func (t *taildir) readByOthers() bool { return t.precedence >= entriesWin && len(t.listed) > 0 }

// noteBacklog measures the backlog and saves its changes, if interval has passed since it last did.
func (t *taildir) noteBacklog(interval time.Duration) {
	w := &t.backlogWriter
	if !w.loaded || time.Since(w.at) < max(interval, w.rest) {
		return
	}
	w.at = time.Now()
	t.measureBacklog()
	same := func(x, y extent) bool { return x.Stream == y.Stream && x.Size == y.Size }
	if !slices.EqualFunc(w.last, t.backlog.unsettled(), same) {
		t.saveBacklog(saveStateUnsynced)
	}
	w.rest = fileio.RestAfter(time.Since(w.at))
}

// syncBacklog measures the backlog, and reports whether it could save it durably.
func (t *taildir) syncBacklog() bool {
	t.measureBacklog()
	return t.saveBacklog(saveState)
}

func (t *taildir) saveBacklog(save func(path string, state any) error) bool {
	w := &t.backlogWriter
	r := &t.rotations
	state := savedBacklog{Patterns: t.patterns, Checked: r.checked, Unsettled: t.backlog.unsettled(), Identities: t.backlog.identities(r.checked.Add(-copyAgeMax))}
	state.Empty = t.emptyLogs()
	var err error
	if r.unsaved {
		err = saveState(filepath.Join(t.dir, finishedFile), r.finished)
		r.unsaved = err != nil
	}
	if err == nil {
		err = save(filepath.Join(t.dir, backlogFile), state)
	}
	if err == nil {
		w.last = state.Unsettled
	} else if !w.failing {
		t.log.Warn("cannot save which logs have unread lines; a restart may miss those that were rotated", "err", err)
	}
	w.tried = time.Now()
	w.failing = err != nil
	return err == nil
}

// measureBacklog notes the sizes of the files that are being read or wait for their turn.
func (t *taildir) measureBacklog() {
	for _, f := range t.order {
		if f.dirty && f.gzip == nil && !t.hasLeft(f) {
			f.peek(func() {
				if f.stream == "" && f.reserved == nil {
					t.reserve(f)
				}
				if t.measure(f) {
					t.rotations.ended = time.Now()
				}
			})
		}
	}
}

// ownStream is the stream that f has or has reserved, or nil.
func (f *tailFile) ownStream() *storedStream {
	if f.stream != "" {
		return f.asStored()
	}
	return f.reserved
}

// measure notes the size and the identity of the open file f, unless it has lost the content of its stream.
func (t *taildir) measure(f *tailFile) (rewritten bool) {
	s := f.ownStream()
	info, err := f.f.Stat()
	if s == nil || f.gzip != nil || err != nil {
		return false
	}
	last := t.backlog.get(s.name).identity
	s.prefix = last.Prefix
	prefix, readErr := f.extendPrefix(s.prefix, info.Size())
	held, err := s.heldBy(&tailFile{f: f.f, size: info.Size()}) // last, so that a truncation meanwhile is seen
	if held && readErr == nil {
		if last.Prefix.Len == 0 {
			f.size = min(f.size, info.Size()) // the last look may have seen an earlier log with the same header
		}
		s.prefix = prefix
		t.backlog.grew(s.name, info.Size(), s.print)
		id := identity{Path: f.path, Prefix: prefix, Inode: f.id.Inode, Born: f.born, MTime: info.ModTime().UnixNano()}
		id.FirstMTime = cmp.Or(last.FirstMTime, id.MTime)
		t.backlog.identify(s.name, id)
	}
	return !held && err == nil
}

// measureEarly is measure until the whole prefix of f is read. Until then, all that a look compares may be a header.
func (t *taildir) measureEarly(f *tailFile) (rewritten bool) {
	id := t.backlog.get(f.stream).identity
	return (id.Prefix.Len < prefixMax || f.pos < id.end()) && t.measure(f)
}

// isIn reports whether the open, uncompressed file f has the content of s now.
func (s *storedStream) isIn(f *tailFile) bool {
	info, err := f.f.Stat()
	if err != nil {
		return false
	}
	held, _ := s.heldBy(&tailFile{f: f.f, size: info.Size()})
	return held
}

// reserve finds or names the stream of an open file before its first turn, since the file may be rotated first.
func (t *taildir) reserve(f *tailFile) {
	if f.lookAhead() != nil {
		return
	}
	if f.print.n == 0 {
		t.expect(f, 0)
		return
	}
	s, pos, err := t.startOf(f)
	if s != nil || err != nil {
		f.reserved = s
		return
	}
	head := make([]byte, f.print.n)
	if _, err := f.f.ReadAt(head, 0); err != nil || printOfBytes(head) != f.print {
		return
	}
	if t.copies != nil && (t.copies.plain || !f.listed) && t.backlog.begins(head) {
		return // its turn tells whether it is a copy
	}
	tail, err := fileio.ChecksumBefore(f.f, pos)
	if err != nil {
		return
	}
	ahead := tailFile{stream: t.freshStream(f), pos: pos, data: f.data, mtime: f.mtime, window: fileio.NewReadWindow(tail)}
	f.reserved = ahead.storedAtPos()
	t.backlog.add(f.reserved.at[0], f.print, time.Now())
	t.backlog.estimateLines(ahead.stream, head)
	t.expect(f, pos)
}

// expect corrects the position file's entry of a file without a stream, which may be that of an earlier file with its inode.
func (t *taildir) expect(f *tailFile, pos int64) {
	t.book.forget(f.emptyName())
	t.book.set(f.emptyName(), position{Inode: f.id.Inode, Pos: pos, Path: f.path}, f.listed)
}

// claimReserved returns the name that reserve has made for f, or "".
func (t *taildir) claimReserved(f *tailFile) string {
	s := f.reserved
	f.reserved = nil
	if s == nil || t.stored.byName[s.name] != nil {
		return ""
	}
	if int64(s.at[0].Pos) != f.pos { // it has turned out to be a copy
		t.backlog.remove(s.name)
		return ""
	}
	return s.name
}
