package taildir

import (
	"context"
	"path/filepath"
	"slices"
	"time"
)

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
