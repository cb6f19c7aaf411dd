package taildir

import (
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
