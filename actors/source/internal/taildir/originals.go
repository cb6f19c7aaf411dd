package taildir

import (
	"os"
	"path/filepath"
	"slices"
	"time"
)

// rotatedFiles lists the files that are named like a rotated log and changed since a time, oldest first.
func (t *taildir) rotatedFiles(since time.Time) (files []found) {
	for dir, mtime := range t.logDirs() {
		if mtime.Before(since) {
			continue
		}
		t.inodes.refresh(dir)
		for _, m := range changedSince(t.inodes.siblings(dir).byTime, since) {
			packed := packedSuffix.MatchString(m.path)
			followed := !packed && t.files[m.id] != nil // perhaps still under its old name
			if !followed && t.originalOf(m.path) != "" && !t.readsAnyway(m.id, m.path, packed) {
				files = append(files, m)
			}
		}
	}
	slices.SortFunc(files, olderFirst)
	return files
}

// archivedFiles lists the rotated logs one directory below their log, as with logrotate's olddir.
func (t *taildir) archivedFiles() (files []found) {
	for dir := range t.logDirs() {
		for _, archive := range t.inodes.archives(dir, t.rotations.checked.Add(-clockSlack)) {
			for _, m := range t.inodes.siblings(archive).byTime {
				if t.originalAbove(m.path) != "" {
					files = append(files, m)
				}
			}
		}
	}
	return files
}

// logDirs has the directories that may hold logs, with their times as last listed.
func (t *taildir) logDirs() map[string]time.Time {
	dirs := map[string]time.Time{}
	for _, g := range t.groups {
		for dir, l := range g.listings {
			if g.holds(dir) {
				dirs[dir] = later(dirs[dir], l.mtime)
			}
		}
	}
	return dirs
}

// originalOf is the path under which a file group matched a rotated file, or "".
func (t *taildir) originalOf(path string) string {
	if indexedName(path) != "" && t.matches(unpacked(path)) { // it is a log of its own
		if unpacked(path) == path {
			return ""
		}
		return unpacked(path)
	}
	dir := filepath.Dir(path)
	if original := t.knownOriginal(path, dir); original != "" {
		return original
	}
	for _, original := range []string{filepath.Join(dir, originalName(path)), unpacked(path)} {
		if original != path && t.matches(original) {
			return original
		}
	}
	return t.originalAbove(path)
}

// originalAbove is originalOf for a file that lies one directory below a log.
func (t *taildir) originalAbove(path string) string {
	dir := filepath.Dir(path)
	original := t.knownOriginal(path, filepath.Dir(dir))
	if original == "" || t.groupOf(dir) != nil {
		return ""
	}
	if _, err := os.Lstat(filepath.Join(dir, filepath.Base(original))); err == nil {
		return "" // the directory has its own log of that name
	}
	return original
}

// knownOriginal is the log of dir that path was rotated from, or "". One that exists comes first.
func (t *taildir) knownOriginal(path, dir string) (absent string) {
	for _, name := range originalNames(path) {
		original := filepath.Join(dir, name)
		if t.byPath[original] != nil {
			return original
		}
		if absent == "" && t.rotations.formerLogs[original] && t.matches(original) {
			absent = original
		}
	}
	return absent
}

// isOfLog reports whether a running source has more than the name of m to say that it was rotated
// from original. The JVM writes gc.log.0 and never gc.log, and an operator may put an archive back.
func (t *taildir) isOfLog(m found, original string) bool {
	r := &t.rotations
	switch {
	case t.byPath[original] != nil:
		return true
	case unpacked(m.path) == original:
		return r.blocked.After(r.checked) // else the source would have seen it uncompressed
	}
	return r.formerLogs[original]
}

// noteFormerLog remembers that path was a log. It may be absent until its writer reopens it.
func (t *taildir) noteFormerLog(path string) {
	r := &t.rotations
	if r.formerLogs == nil || len(r.formerLogs) > awayMax+len(t.files)+len(t.stored.byName) {
		r.formerLogs = map[string]bool{}
	}
	r.formerLogs[path] = true
}
