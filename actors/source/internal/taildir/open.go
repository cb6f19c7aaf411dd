package taildir

import (
	"errors"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/sluicehq/sluice/actors/source/internal/fileio"
)

// open opens f. When too many files are open, one that has been read to its
// end is closed for it.
func (set *fileSet) open(f *tailFile) error {
	if f.f == nil && set.opened >= set.openMax {
		set.schedule.closeOne()
	}
	err := f.open()
	if (errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)) && set.schedule.closeOne() {
		err = f.open()
	}
	return err
}

// openLimit is how many files a source keeps open: half of what the process
// may, for others need some too.
func openLimit() int {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil {
		return 512
	}
	return int(min(limit.Cur/2, 1<<20))
}

// startWatching precedes the first listing.
func (set *fileSet) startWatching() { set.watch = newTailWatch(set.log) }

// close releases every descriptor.
func (set *fileSet) close() {
	for _, f := range set.byID {
		f.close()
	}
	set.watch.close()
}

// remove stops following f. It stays in order until the next compact or list, since a caller may be
// iterating over that.
func (set *fileSet) remove(f *tailFile) {
	delete(set.byID, f.id)
	f.dirty = false
	set.clearFailure(f)
	if set.byPath[f.path] == f {
		delete(set.byPath, f.path)
	}
}

// compact drops the removed files from the order of reading, and the closed ones from the schedule.
func (set *fileSet) compact() {
	set.order = slices.DeleteFunc(set.order, set.hasLeft)
	set.schedule.prune()
}

// noteEnded says that a followed file was truncated, renamed or deleted.
func (set *fileSet) noteEnded() { set.lastEnded = time.Now() }

// invalidate says that names may have come or gone, so that the next listing trusts no cache.
func (set *fileSet) invalidate() { set.relist = true }

// hasLeft reports whether f was removed. Its inode may be another file's since.
func (set *fileSet) hasLeft(f *tailFile) bool { return set.byID[f.id] != f }

// reportFailure counts a failed open or read. It is logged and reported once, until clearFailure.
func (set *fileSet) reportFailure(f *tailFile, doing string, err error) {
	set.counters.EventReadFail.Add(1)
	if !f.failing {
		f.failing = true
		set.problems.Report(f.emptyName(), err)
		set.log.Error("cannot read file; retrying", "file", f.path, "doing", doing, "err", err)
	}
}

func (set *fileSet) clearFailure(f *tailFile) {
	if f.failing {
		f.failing = false
		set.problems.Report(f.emptyName(), nil)
	}
}

// measureBacklog notes the sizes of the files that are being read or wait for their turn.
func (set *fileSet) measureBacklog() {
	for _, f := range set.order {
		if f.dirty && f.gzip == nil && !set.hasLeft(f) {
			f.peek(func() {
				if f.stream == "" && f.reserved == nil {
					set.positions.reserve(f)
				}
				if set.backlog.measure(f) {
					set.noteEnded()
				}
			})
		}
	}
}

// emptyLogs lists the followed files that have no stream, and so no checkpoint to tell their inode.
func (set *fileSet) emptyLogs() (logs []identity) {
	for _, f := range set.order {
		if f.listed && f.stream == "" && f.size == 0 {
			logs = append(logs, identity{Path: f.path, Inode: f.id.Inode, MTime: set.lastListed.UnixNano()})
		}
	}
	return logs
}

// awaitsTurn reports whether a followed file will continue s, or may once it can be opened.
func (set *fileSet) awaitsTurn(s *storedStream) bool {
	f := set.byID[s.id]
	if f == nil {
		m, _ := set.inodes.find(filepath.Dir(s.path), s.id.Inode)
		f = set.byID[m.id]
	}
	if f == nil || f.stream != "" {
		return false
	}
	// A file that was deleted between the listing and the open gets no turn.
	awaits := f.f != nil || !f.deleted(set.inodes)
	if f.reserved != s {
		f.peek(func() {
			awaits = s.isIn(f) || s.born == f.born && set.copies.recognized && codecOf(f.f, f.path) != nil
		})
	}
	return awaits
}

// heldByOwnFile reports whether s has not ended: its own file has it, and has had no turn yet.
func (set *fileSet) heldByOwnFile(s *storedStream) (held bool) {
	if f := set.byID[s.id]; f != nil && f.stream == "" && !s.ended && !isGzip(f.path) {
		f.peek(func() {
			if f.lookAhead() == nil {
				held, _ = s.heldBy(f)
			}
		})
	}
	return held
}

// readsAnyway reports whether the source delivers the lines of a file as those of any log.
func (set *fileSet) readsAnyway(id fileio.FileID, path string, packed bool) bool {
	if packed && !set.copies.recognized {
		return false
	}
	f := set.byID[id]
	switch {
	case set.groups.matches(path):
		return true
	case f == nil, f.f == nil && f.path != path:
		return false
	}
	reads := !packed || f.listed
	if !reads {
		f.peek(func() { reads = set.readsPacked(f) }) // for its birth
	}
	return reads
}

// readsPacked reports whether f, which no listing has, is read although it is compressed: if it
// has been before, or if it matches and followCopy has found it first.
func (set *fileSet) readsPacked(f *tailFile) bool {
	switch {
	case !set.copies.recognized:
		return false
	case f.stream != "":
		return f.gzip != nil
	}
	return set.groups.matches(f.path) || len(set.positions.storedOf(f)) > 0
}
