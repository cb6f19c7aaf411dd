package taildir

import (
	"cmp"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/fsnotify/fsnotify"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/fileio"
)

// fileSet is the set of followed files. It lists the directories, tracks renames, limits the open
// descriptors and says which files need a turn. It emits nothing, so it can run while the channel is full.
//
// Invariants:
//   - byID has each followed file once, however many names or groups match it.
//   - order has all of byID. It may also have files that were removed since; hasLeft tells.
//   - byPath has only files that matched at the last listing, or were created since.
//   - A file that stops matching stays followed until it is read to its end and idle.
type fileSet struct {
	log      *slog.Logger
	counters *api.Counters
	problems *api.Problems

	compat         bool // a renamed file is read again, as in Flume
	skipToEnd      bool
	cachedMatching bool // a directory whose time has not changed is not read again
	containerLogs  bool // names give the order of rotated logs, not times
	copies         copyPolicy
	idle           *idlePolicy

	groups    fileGroups
	backlog   *backlog
	positions *positions
	progress  *progress
	losses    *losses

	byID   map[fileio.FileID]*tailFile
	order  []*tailFile // of reading: the files that stopped matching, then the oldest change first
	byPath map[string]*tailFile
	// opened counts the open files. At openMax, open first closes another if that loses no lines.
	opened, openMax int
	// inodes caches directories for those who look for a file under another name. Each listing clears it.
	inodes   inodeIndex
	schedule tailSchedule
	watch    *tailWatch // nil before startWatching

	relist     bool      // a name came or went since the last listing
	started    time.Time // when the first listing ended; zero before
	lastListed time.Time // when the last one began
	// lastEnded is when a followed file was last found truncated, renamed or deleted. More rotations may
	// have happened unseen at that time.
	lastEnded time.Time
	// formerLogs are paths that have had a stream. All are forgotten when they far outnumber the files.
	formerLogs map[string]bool
}

// listDue says whether to list the directories now: when something asks for it, or
// after lookInterval, but never before the rest that the last listing has earned.
func (set *fileSet) listDue(wanted bool) bool {
	now := time.Now()
	return (wanted || now.Sub(set.lastListed) > lookInterval) && !now.Before(set.schedule.nextList)
}

// list brings files, order and byPath up to date. It emits nothing, and fails at
// the start only.
func (set *fileSet) list() error {
	cached := set.cachedMatching && !set.relist
	set.relist, set.schedule.listWanted, set.lastListed = false, false, time.Now()
	defer func() { set.schedule.nextList = time.Now().Add(fileio.RestAfter(time.Since(set.lastListed))) }()
	clear(set.inodes)
	first := set.started.IsZero()
	all, err := set.find(cached, first)
	if err != nil {
		return err
	}
	here := map[string]fileio.FileID{}
	for _, m := range all {
		here[m.path] = m.id
	}
	now := time.Now()
	if first {
		set.started = now
	}
	var order []*tailFile
	seen := map[*tailFile]bool{}
	set.remounted(here)
	for _, m := range all {
		f := set.byID[m.id]
		switch {
		case f == nil:
			f = set.discover(m, first)
		case seen[f]: // two names, or two groups
			continue
		case f.path != m.path && here[f.path] != f.id:
			set.renamed(f, m)
		}
		seen[f] = true
		if !f.listed { // it is back
			set.positions.writer.set(cmp.Or(f.stream, f.emptyName()), position{Inode: f.id.Inode, Path: f.path}, true)
			f.listed = true
			f.remember()
		}
		f.group = m.group
		if m.link {
			set.watch.add(m.path)
		}
		if f.differs(m) {
			set.schedule.wake(f)
		}
		order = append(order, f)
	}
	set.schedule.mustPoll = false
	var rotated []*tailFile // their lines are older than those of their successors
	// A file that stopped matching stays followed: its writer may not have reopened the log yet.
	for _, f := range set.order {
		if !seen[f] && !set.hasLeft(f) {
			set.unlist(f, now)
			rotated = append(rotated, f)
		}
	}
	order = append(rotated, order...)
	set.order = order
	clear(set.byPath)
	for i, f := range order {
		if f.rank >= 0 || f.listed && f.stream != "" { // an adopted file, or a copy before its turn, comes first
			f.rank = i
		}
		if f.listed {
			set.byPath[f.path] = f
		}
		// An open descriptor keeps the lines readable if the file is deleted before its turn.
		if f.dirty && f.f == nil && set.opened < set.openMax {
			_ = f.open() // an error comes again when the file has its turn
		}
	}
	set.progress.noteListing(all, set.byID, set.order)
	set.losses.expireReport()
	set.watch.readWriterEvents()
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
func (set *fileSet) remounted(here map[string]fileio.FileID) {
	var moved []*tailFile
	for id, f := range set.byID {
		if now, ok := here[f.path]; ok && now.Inode == id.Inode && now.Dev != id.Dev && set.byID[now] == nil {
			moved = append(moved, f)
		}
	}
	for _, f := range moved {
		f.close()
		set.clearFailure(f)
		set.positions.writer.forget(f.emptyName())
		delete(set.byID, f.id)
		f.id, f.mtime = here[f.path], time.Time{}
		set.byID[f.id] = f
	}
}

// created follows a new file without listing its directory. Anything else that the
// event may mean is left to the next listing.
func (set *fileSet) created(path string) {
	for _, g := range set.groups {
		if g.listings[filepath.Dir(path)] == nil || !g.holds(filepath.Dir(path)) || !g.matches(filepath.Base(path)) {
			continue
		}
		info, err := os.Stat(path)
		if err != nil || !info.Mode().IsRegular() {
			return
		}
		if id, ok := fileio.IDOf(info); ok && set.byID[id] == nil {
			f := set.discover(found{path: path, id: id, group: g}, false)
			f.rank = len(set.order)
			if set.byPath[path] != nil {
				set.noteEnded()
			}
			set.order, set.byPath[path] = append(set.order, f), f
		}
		return
	}
}

// find lists the files of all groups, the oldest change first. A directory that
// cannot be read fails the start of the source; later the other groups go on.
func (set *fileSet) find(cached, starting bool) ([]found, error) {
	var all []found
	for _, g := range set.groups {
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
			set.watch.add(dir)
		}
	}
	slices.SortStableFunc(all, func(x, y found) int {
		if c := x.mtime.Compare(y.mtime); c != 0 {
			return c
		}
		return strings.Compare(x.path, y.path)
	})
	if set.containerLogs {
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
func (set *fileSet) discover(m found, starting bool) *tailFile {
	f := &tailFile{id: m.id, path: m.path, firstPath: m.path, group: m.group, average: 200, grew: time.Now(), listed: true, opened: &set.opened}
	set.byID[m.id] = f
	// The entry is of an earlier file with this inode and path. dropEntries would remove it, but
	// does not run before every listing.
	if !starting && set.entriesExpired() {
		set.positions.dropEntry(m)
	}
	// Only a log that is new at the start is skipped. A known one would lose what it got while the source
	// was down.
	if starting && set.skipToEnd && m.size > 0 && !set.positions.known(f) {
		f.pos, f.scanned = m.size, m.size
		if set.positions.resumed {
			warnSkipped(set.log, m.path, m.size)
		}
	}
	f.reset = starting && set.positions.precedence == fileWins
	if set.positions.known(f) {
		f.peek(func() {}) // for its birth: what is known may be of an earlier file with its inode
	}
	// The position file keeps what is known of the file while it waits for its turn.
	set.positions.writer.set(f.emptyName(), position{Inode: f.id.Inode, Pos: set.positions.expectedPos(f), Path: f.path}, true)
	set.schedule.wake(f)
	return f
}

func warnSkipped(log *slog.Logger, path string, bytes int64) {
	log.Warn("skipToEnd skips a log that has no position, such as one that appeared while the agent was down; set skipToEnd = false to read such logs",
		"file", path, "bytes", bytes)
}

// renamed follows a file to its new name. Flume reads it again there.
func (set *fileSet) renamed(f *tailFile, m found) {
	set.log.Info("file was renamed; continuing under its new name", "from", f.path, "to", m.path, "at", f.pos)
	f.path = m.path
	if f.stream == "" {
		set.positions.writer.set(f.emptyName(), position{Inode: f.id.Inode, Path: f.path}, true)
		return
	}
	if set.compat {
		// A new stream begins at 0; the checkpoint of the old one goes
		// with the next look at the file.
		f.distrust()
		set.schedule.wake(f)
		return
	}
	f.remember()
	set.positions.writer.set(f.stream, position{Inode: f.id.Inode, Path: f.path}, true)
}

// unlist handles a file that no longer matches: deleted, or renamed away. It
// is read to its end while it is open, and looked for under another name when
// it is not.
func (set *fileSet) unlist(f *tailFile, now time.Time) {
	if f.listed {
		f.listed, f.unlisted = false, now
		set.lastEnded = now
		set.noteFormerLog(f.path)
		set.clearFailure(f)
		set.watch.dropped(f.path)
		set.positions.writer.set(cmp.Or(f.stream, f.emptyName()), position{Inode: f.id.Inode, Path: f.path}, false)
	}
	set.schedule.retireBy(f.lastActive().Add(set.idle.timeout))
	if f.f != nil {
		set.schedule.mustPoll = true
		set.schedule.wake(f)
		return
	}
	m, ok := set.inodes.find(filepath.Dir(f.path), f.id.Inode) // after an error the next look tries again
	if !ok || m.id != f.id {
		f.dirty = false
		return
	}
	f.path = m.path
	if f.differs(m) {
		set.schedule.wake(f)
	}
}

// handleEvent notes what an event may mean.
func (set *fileSet) handleEvent(e fsnotify.Event) {
	if e.Has(fsnotify.Create) || e.Has(fsnotify.Rename) || e.Has(fsnotify.Remove) {
		set.relist = true
		set.watch.dropped(e.Name)
	}
	// While the listing rests, a short-lived file could come and go unseen.
	if e.Has(fsnotify.Create) && !set.listDue(true) {
		set.created(e.Name)
	}
	if f := set.byPath[e.Name]; f != nil && e.Has(fsnotify.Write) {
		set.schedule.wake(f)
	}
}

// adopt looks for the file of a stream in its directory and returns it, or nil. One
// that was renamed away from the pattern is followed to its end.
func (set *fileSet) adopt(s *storedStream) *tailFile {
	dir := filepath.Dir(s.path)
	if f := set.byPath[s.path]; f != nil && f.id.Inode == s.id.Inode {
		return f
	}
	g := set.groups.ofStream(s)
	if g == nil {
		return nil
	}
	m, ok := set.inodes.find(dir, s.id.Inode) // after an error the next look tries again
	if !ok {
		return nil
	}
	if f := set.byID[m.id]; f != nil {
		return f
	}
	if !s.isAt(m) {
		return nil // the inode is another file's, such as the compressed log
	}
	set.log.Info("file was renamed and no longer matches the pattern; reading it to its end", "from", s.path, "to", m.path)
	m.group = g
	return set.followUnlisted(m)
}

// followUnlisted reads a file that does not match to its end.
func (set *fileSet) followUnlisted(m found) *tailFile {
	f := set.discover(m, false)
	f.listed, f.unlisted, f.rank = false, time.Now(), -1
	set.positions.writer.forget(f.emptyName())
	set.order = append(set.order, f)
	set.schedule.mustPoll = true
	return f
}

// dropEntries forgets the position file's entries whose files did not come within
// the idle time: as with stored streams, their inodes may be other files' later.
func (set *fileSet) dropEntries() {
	if len(set.positions.entries) == 0 || !set.entriesExpired() {
		return
	}
	followed := map[uint64]bool{}
	for id := range set.byID {
		followed[id.Inode] = true
	}
	set.positions.keepEntries(followed)
}

func (set *fileSet) entriesExpired() bool {
	return !set.started.IsZero() && time.Since(set.started) >= set.idle.timeout
}

// noteFormerLog remembers that path was a log. It may be absent until its writer reopens it.
func (set *fileSet) noteFormerLog(path string) {
	if set.formerLogs == nil || len(set.formerLogs) > awayMax+len(set.byID)+len(set.positions.stored.byName) {
		set.formerLogs = map[string]bool{}
	}
	set.formerLogs[path] = true
}
