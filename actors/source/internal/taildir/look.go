package taildir

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/source/internal/fileio"
)

// look lists the directories, finds what is new, grown, renamed or gone, and
// marks what has to be read.
func (t *taildir) look(ctx context.Context, all bool) error {
	t.relist = t.relist || all
	t.dropEntries()
	if err := t.list(); err != nil {
		return err
	}
	t.noteBacklog(t.writeEvery)
	return t.dropOrphans(ctx)
}

// lookDue says whether to list the directories now: when something asks for it, or
// after lookInterval, but never before the rest that the last listing has earned.
func (t *taildir) lookDue(wanted bool) bool {
	now := time.Now()
	return (wanted || now.Sub(t.lastLook) > lookInterval) && !now.Before(t.schedule.nextList)
}

// list brings files, order and byPath up to date. It emits nothing, and fails at
// the start only.
func (t *taildir) list() error {
	cached := t.cachedMatching && !t.relist
	t.relist, t.schedule.listWanted, t.lastLook = false, false, time.Now()
	defer func() { t.schedule.nextList = time.Now().Add(fileio.RestAfter(time.Since(t.lastLook))) }()
	clear(t.inodes)
	first := t.started.IsZero()
	all, err := t.find(cached, first)
	if err != nil {
		return err
	}
	here := map[string]fileio.FileID{}
	for _, m := range all {
		here[m.path] = m.id
	}
	now := time.Now()
	if first {
		t.started = now
	}
	var order []*tailFile
	seen := map[*tailFile]bool{}
	t.remounted(here)
	for _, m := range all {
		f := t.files[m.id]
		switch {
		case f == nil:
			f = t.discover(m, first)
		case seen[f]: // two names, or two groups
			continue
		case f.path != m.path && here[f.path] != f.id:
			t.renamed(f, m)
		}
		seen[f] = true
		if !f.listed { // it is back
			t.book.set(cmp.Or(f.stream, f.emptyName()), position{Inode: f.id.Inode, Path: f.path}, true)
			f.listed = true
			f.remember()
		}
		f.group = m.group
		if m.link {
			t.watch.add(m.path)
		}
		if f.differs(m) {
			t.schedule.wake(f)
		}
		order = append(order, f)
	}
	t.schedule.draining = false
	var rotated []*tailFile // their lines are older than those of their successors
	for _, f := range t.order {
		if !seen[f] && !t.hasLeft(f) {
			t.unlist(f, now)
			rotated = append(rotated, f)
		}
	}
	order = append(rotated, order...)
	t.order = order
	clear(t.byPath)
	for i, f := range order {
		if f.rank >= 0 || f.listed && f.stream != "" { // an adopted file, or a copy before its turn, comes first
			f.rank = i
		}
		if f.listed {
			t.byPath[f.path] = f
		}
		if f.dirty && f.f == nil && t.opened < t.openMax {
			_ = f.open() // an error comes again when the file has its turn
		}
	}
	t.noteListing(all)
	t.expireLossReport()
	t.watch.drainWriters()
	return nil
}

// differs says that the file found is not as it was when f was last read.
func (f *tailFile) differs(m found) bool {
	if f.gzip != nil {
		return m.size != f.gzip.packed || f.size != f.scanned || !m.mtime.Equal(f.mtime)
	}
	return m.size != f.scanned || !m.mtime.Equal(f.mtime)
}

// remounted gives files their new identity whose file system was mounted again under
// another device number, as automounts are. Their content is compared at their turn.
func (t *taildir) remounted(here map[string]fileio.FileID) {
	var moved []*tailFile
	for id, f := range t.files {
		if now, ok := here[f.path]; ok && now.Inode == id.Inode && now.Dev != id.Dev && t.files[now] == nil {
			moved = append(moved, f)
		}
	}
	for _, f := range moved {
		f.close()
		t.recovered(f)
		t.book.forget(f.emptyName())
		delete(t.files, f.id)
		f.id, f.mtime = here[f.path], time.Time{}
		t.files[f.id] = f
	}
}

// created follows a new file without listing its directory. Anything else that the
// event may mean is left to the next listing.
func (t *taildir) created(path string) {
	for _, g := range t.groups {
		if g.listings[filepath.Dir(path)] == nil || !g.holds(filepath.Dir(path)) || !g.matches(filepath.Base(path)) {
			continue
		}
		info, err := os.Stat(path)
		if err != nil || !info.Mode().IsRegular() {
			return
		}
		if id, ok := fileio.IDOf(info); ok && t.files[id] == nil {
			f := t.discover(found{path: path, id: id, group: g}, false)
			f.rank = len(t.order)
			if t.byPath[path] != nil {
				t.rotations.ended = time.Now()
			}
			t.order, t.byPath[path] = append(t.order, f), f
		}
		return
	}
}

// find lists the files of all groups, the oldest change first. A directory that
// cannot be read fails the start of the source; later the other groups go on.
func (t *taildir) find(cached, starting bool) ([]found, error) {
	var all []found
	for _, g := range t.groups {
		var err error
		all, err = g.list(all, cached)
		switch {
		case err == nil:
			g.readable(g.dir)
		case starting:
			return nil, fmt.Errorf("file group %s: %w", g.name, fileio.MissingDir(g.dir, err))
		default:
			g.unread(g.dir, err)
		}
		for _, dir := range g.directories() {
			t.watch.add(dir)
		}
	}
	slices.SortStableFunc(all, func(x, y found) int {
		if c := x.mtime.Compare(y.mtime); c != 0 {
			return c
		}
		return strings.Compare(x.path, y.path)
	})
	if t.text.container != nil {
		slices.SortStableFunc(all, func(x, y found) int { return rotationAge(y.path) - rotationAge(x.path) })
	}
	return all, nil
}

// rotationAge orders a container's logs. Their times do not: the kubelet compresses a file
// after the next one was last written.
func rotationAge(path string) int {
	switch {
	case isGzip(path):
		return 2
	case strings.HasSuffix(path, ".log"):
		return 0
	}
	return 1
}

// discover begins to follow a file. At the start of the source a file nothing
// is known of may be taken from its end.
func (t *taildir) discover(m found, starting bool) *tailFile {
	f := &tailFile{id: m.id, path: m.path, firstPath: m.path, group: m.group, average: 200, grew: time.Now(), listed: true, opened: &t.opened}
	t.files[m.id] = f
	if !starting {
		t.dropLateEntry(m)
	}
	if starting && t.skipToEnd && m.size > 0 && !t.known(f) {
		f.pos, f.scanned = m.size, m.size
		if t.resumed {
			t.warnSkipped(m.path, m.size)
		}
	}
	f.reset = starting && t.precedence == fileWins
	if t.known(f) {
		f.peek(func() {}) // for its birth: what is known may be of an earlier file with its inode
	}
	// The position file keeps what is known of the file while it waits for its turn.
	t.book.set(f.emptyName(), position{Inode: f.id.Inode, Pos: t.expectedPos(f), Path: f.path}, true)
	t.schedule.wake(f)
	return f
}

func (t *taildir) warnSkipped(path string, bytes int64) {
	t.log.Warn("skipToEnd skips a log that has no position, such as one that appeared while the agent was down; set skipToEnd = false to read such logs",
		"file", path, "bytes", bytes)
}

// renamed follows a file to its new name. Flume reads it again there.
func (t *taildir) renamed(f *tailFile, m found) {
	t.log.Info("file was renamed; continuing under its new name", "from", f.path, "to", m.path, "at", f.pos)
	f.path = m.path
	if f.stream == "" {
		t.book.set(f.emptyName(), position{Inode: f.id.Inode, Path: f.path}, true)
		return
	}
	if t.compat {
		// A new life that begins at 0; the stored position of the old one goes
		// with the next look at the file.
		f.distrust()
		t.schedule.wake(f)
		return
	}
	f.remember()
	t.book.set(f.stream, position{Inode: f.id.Inode, Path: f.path}, true)
}

// unlist handles a file that no longer matches: deleted, or renamed away. It
// is read to its end while it is open, and looked for under another name when
// it is not.
func (t *taildir) unlist(f *tailFile, now time.Time) {
	if f.listed {
		f.listed, f.unlisted = false, now
		t.rotations.ended = now
		t.noteFormerLog(f.path)
		t.recovered(f)
		t.watch.dropped(f.path)
		t.book.set(cmp.Or(f.stream, f.emptyName()), position{Inode: f.id.Inode, Path: f.path}, false)
	}
	t.schedule.retireBy(f.quietSince().Add(t.idle))
	if f.f != nil {
		t.schedule.draining = true
		t.schedule.wake(f)
		return
	}
	m, ok := t.inodes.find(filepath.Dir(f.path), f.id.Inode) // after an error the next look tries again
	if !ok || m.id != f.id {
		f.dirty = false
		return
	}
	if f.path = m.path; f.differs(m) {
		t.schedule.wake(f)
	}
}
