package taildir

import (
	"context"
	"maps"
	"path/filepath"
	"slices"
	"time"
)

// leave stops following a file that does not match any more. Its position is kept
// for the case that it comes back, if its birth will tell it from the next one with
// its inode.
func (rc *recovery) leave(ctx context.Context, f *tailFile) error {
	rc.files.remove(f)
	if f.stream == "" {
		rc.positions.writer.forget(f.emptyName())
		return rc.recoverReserved(ctx, f)
	}
	rc.positions.writer.forget(f.stream)
	// Without a birth the position could be lent to the inode's next file. A deleted file cannot come back.
	if f.born == 0 || f.deleted(rc.files.inodes) || f.f == nil && f.dirDeleted(rc.files.inodes) && f.pos < rc.backlog.get(f.stream).Size {
		f.openToEnd = f.f != nil
		f.close() // a deleted file takes up the disk while it is open, and the channel may be full
		if err := rc.endStream(ctx, f, rc.emitter.flushWaiting); err != nil || rc.copies.recognized {
			return err
		}
		rc.positions.end(f.stream)
		return nil
	}
	if f.pos < f.size {
		rc.log.Warn("file became unreadable before it was read to its end; keeping its position", "file", f.path, "read", f.pos, "size", f.size)
	}
	delete(rc.text.waiting.events, f)
	f.markSent()
	rc.positions.stored.add(f.asStored())
	return nil
}

// dropOrphans handles stored streams whose file does not match any more: one
// that was renamed away while nobody looked is read to its end, and one that was deleted
// before its turn is read from its rotated copy. After the idle time those of deleted files,
// and where the birth is not known, are forgotten, and of the others all but awayMax.
func (rc *recovery) dropOrphans(ctx context.Context) error {
	late := time.Since(rc.files.started) >= rc.idle.timeout
	var gone, away []*storedStream
	for _, s := range slices.Collect(maps.Values(rc.positions.stored.byName)) {
		f := rc.files.byID[s.id]
		if f == nil && s.left.IsZero() {
			f = rc.files.adopt(s)
		}
		// The start has left s to the turn of its file. If that file went first, nothing else reads the rest.
		if f == nil || !s.couldBeOf(f) {
			if err := rc.recoverStored(ctx, s); err != nil {
				return err
			}
		}
		there := rc.files.byPath[s.path]
		switch {
		case !late, f != nil && f.stream == "" && s.couldBeOf(f): // that is decided when the file is identified
		case there != nil && there.stream == "" && there.dirty: // likewise; see renumbered
		case rc.copies.recognized: // a copy may come at any time
			if s.left.IsZero() {
				s.left = time.Unix(0, min(s.mtime, rc.files.started.UnixNano()))
			}
			away = append(away, s)
		case f != nil, s.born == 0, s.left.IsZero() && rc.files.inodes.deleted(filepath.Dir(s.path), s.id):
			gone = append(gone, s)
		default:
			if s.left.IsZero() {
				s.left = rc.files.started
			}
			away = append(away, s)
		}
	}
	if n := len(away) - rc.awayLimit(); n > 0 {
		slices.SortFunc(away, func(x, y *storedStream) int { return x.left.Compare(y.left) })
		gone = append(gone, away[:n]...)
	}
	for _, s := range gone {
		if err := rc.recoverStored(ctx, s); err != nil {
			return err
		}
		rc.log.Info("file no longer exists; dropping its checkpoint", "file", s.path)
		rc.positions.drop(s, rc.files.byID[s.id] != nil)
	}
	return nil
}

// awayMax is how many files that do not match any more, and are not deleted, keep
// their position. The last to leave are kept.
const awayMax = 1000

// awayLimit is how many positions of files that are not followed are kept. Where copies are recognized, each
// rotation of each file leaves some.
func (rc *recovery) awayLimit() int {
	if !rc.copies.recognized {
		return awayMax
	}
	return awayMax + 4*len(rc.files.byID)
}

// warnOfVanished names the logs that the last run was following and had read to their end, and that
// no file continues. Nothing tells whether they got more lines, so none count as lost.
func (rc *recovery) warnOfVanished() {
	for _, s := range rc.positions.stored.byName {
		e := rc.backlog.get(s.name)
		if !rc.positions.wasFollowed(s) || e.Size > e.Acked || e.identity.Rotated || rc.groups.ofStream(s) == nil || rc.files.awaitsTurn(s) {
			continue
		}
		resumes := false
		f := rc.files.byPath[s.path]
		if f != nil {
			f.peek(func() { resumes = s.isIn(f) })
		}
		if !resumes {
			rc.log.Warn("log was deleted, truncated or moved while the source was down, and no readable copy was found; any lines that it got meanwhile are not delivered",
				"file", s.path, "read", e.Acked)
		}
	}
}
