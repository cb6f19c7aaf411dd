package taildir

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// rotatedFiles lists the files that are named like a rotated log and changed since a time, oldest first.
func (r *rotations) rotatedFiles(since time.Time) (files []found) {
	for dir, mtime := range r.groups.logDirs() {
		if mtime.Before(since) {
			continue
		}
		r.files.inodes.refresh(dir)
		for _, m := range changedSince(r.files.inodes.siblings(dir).byTime, since) {
			packed := packedSuffix.MatchString(m.path)
			followed := !packed && r.files.byID[m.id] != nil // perhaps still under its old name
			if !followed && r.originalOf(m.path) != "" && !r.files.readsAnyway(m.id, m.path, packed) {
				files = append(files, m)
			}
		}
	}
	slices.SortFunc(files, olderFirst)
	return files
}

// archivedFiles lists the rotated logs one directory below their log, as with logrotate's olddir.
func (r *rotations) archivedFiles() (files []found) {
	for dir := range r.groups.logDirs() {
		for _, archive := range r.files.inodes.archives(dir, r.checked.Add(-clockSlack)) {
			for _, m := range r.files.inodes.siblings(archive).byTime {
				if r.originalAbove(m.path) != "" {
					files = append(files, m)
				}
			}
		}
	}
	return files
}

// originalOf is the path under which a file group matched a rotated file, or "".
func (r *rotations) originalOf(path string) string {
	if indexedName(path) != "" && r.groups.matches(unpacked(path)) { // it is a log of its own
		if unpacked(path) == path {
			return ""
		}
		return unpacked(path)
	}
	dir := filepath.Dir(path)
	if original := r.knownOriginal(path, dir); original != "" {
		return original
	}
	for _, original := range []string{filepath.Join(dir, originalName(path)), unpacked(path)} {
		if original != path && r.groups.matches(original) {
			return original
		}
	}
	return r.originalAbove(path)
}

// originalAbove is originalOf for a file that lies one directory below a log.
func (r *rotations) originalAbove(path string) string {
	dir := filepath.Dir(path)
	original := r.knownOriginal(path, filepath.Dir(dir))
	if original == "" || r.groups.ofDir(dir) != nil {
		return ""
	}
	if _, err := os.Lstat(filepath.Join(dir, filepath.Base(original))); err == nil {
		return "" // the directory has its own log of that name
	}
	return original
}

// knownOriginal is the log of dir that path was rotated from, or "". One that exists comes first.
func (r *rotations) knownOriginal(path, dir string) (absent string) {
	for _, name := range originalNames(path) {
		original := filepath.Join(dir, name)
		if r.files.byPath[original] != nil {
			return original
		}
		if absent == "" && r.files.formerLogs[original] && r.groups.matches(original) {
			absent = original
		}
	}
	return absent
}

// isOfLog reports whether a running source has more than the name of m to say that it was rotated
// from original. The JVM writes gc.log.0 and never gc.log, and an operator may put an archive back.
func (r *rotations) isOfLog(m found, original string) bool {
	switch {
	case r.files.byPath[original] != nil:
		return true
	case unpacked(m.path) == original:
		return r.blocked.After(r.checked) // else the source would have seen it uncompressed
	}
	return r.files.formerLogs[original]
}

// Log4j 2 rotates app.log to app-1.log, which is also a usual name for the log of another
// instance. Such files count as rotated only if the source's own log has become one of them.

// isOfOtherInstance reports whether m is named like app-2.log or app-2.log.gz, and the log at
// original was not rotated to such a name.
func (r *rotations) isOfOtherInstance(ctx context.Context, m found, original string) bool {
	name := filepath.Base(original)
	if indexedName(m.path) != name {
		return false
	}
	series := slices.DeleteFunc(r.files.inodes.candidates(original, time.Time{}), func(o found) bool {
		return indexedName(o.path) != name || unpacked(o.path) == o.path && r.groups.matches(o.path)
	})
	slices.SortFunc(series, olderFirst)
	if slices.ContainsFunc(series, func(o found) bool { return r.wasLog(o, original) }) {
		return false
	}
	if unpacked(m.path) != m.path && r.emptyLogIsGone(original) {
		return false
	}
	return !slices.ContainsFunc(series[max(0, len(series)-olderMax):], func(o found) bool {
		c, err := readSample(ctx, o)
		return err == nil && r.backlog.hasIdentity(c.is)
	})
}

// wasLog reports whether m is the very file that was followed at path, be it while it was empty.
func (r *rotations) wasLog(m found, path string) bool {
	if f := r.files.byID[m.id]; f != nil && f.firstPath == path {
		return true
	}
	return slices.ContainsFunc(r.emptyLogs[path], func(id identity) bool { return id.isFile(m) })
}

// isFile reports whether m is the file of id, which was seen at id.MTime, and not an heir of its inode.
func (id identity) isFile(m found) bool {
	return m.id.Inode == id.Inode && birthAt(m.path) <= id.MTime
}

// emptyLogIsGone reports whether the empty log that the last run left at path was deleted, and no
// file with the usual name of a rotated log has come since. Compressing it does that.
func (r *rotations) emptyLogIsGone(path string) bool {
	left := r.emptyLogs[path]
	if len(left) == 0 || r.checked.After(r.files.started) {
		return false
	}
	for _, id := range left {
		if m, ok := r.files.inodes.find(filepath.Dir(path), id.Inode); ok && id.isFile(m) {
			return false
		}
	}
	return !slices.ContainsFunc(r.files.inodes.candidates(path, r.finder.downSince), func(m found) bool {
		return m.path != path && indexedName(m.path) == "" && related(m.path, path)
	})
}

// loadEmptyLogs adds the position file's entries to saved, which lags after a crash.
func (r *rotations) loadEmptyLogs(saved []identity) {
	logs := map[string][]identity{}
	for _, id := range saved {
		logs[id.Path] = append(logs[id.Path], id)
	}
	for _, entries := range r.positions.entries {
		for _, p := range entries {
			if p.Pos == 0 && len(r.positions.stored.byInode[p.Inode]) == 0 {
				logs[p.Path] = append(logs[p.Path], identity{Path: p.Path, Inode: p.Inode, MTime: r.positions.entriesAt})
			}
		}
	}
	r.emptyLogs = logs
}
