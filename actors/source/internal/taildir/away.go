package taildir

import (
	"context"
	"path/filepath"
	"slices"
	"time"
)

// leave stops following a file that does not match any more. Its position is kept
// for the case that it comes back, if its birth will tell it from the next one with
// its inode.
func (t *taildir) leave(ctx context.Context, f *tailFile) error {
	delete(t.files, f.id)
	f.dirty = false
	t.recovered(f)
	if t.byPath[f.path] == f {
		delete(t.byPath, f.path)
	}
	if f.stream == "" {
		t.book.forget(f.emptyName())
		return t.recoverReserved(ctx, f)
	}
	t.book.forget(f.stream)
	if f.born == 0 || f.deleted(t.inodes) || f.f == nil && f.dirDeleted(t.inodes) && f.pos < t.backlog.get(f.stream).Size {
		f.drained = f.f != nil
		f.close() // a deleted file takes up the disk while it is open, and the channel may be full
		if err := t.endStream(ctx, f, t.flushWaiting); err != nil || t.copies != nil {
			return err
		}
		t.ended = append(t.ended, endedStream{name: f.stream})
		return nil
	}
	if f.pos < f.size {
		t.log.Warn("file became unreadable before it was read to its end; keeping its position", "file", f.path, "read", f.pos, "size", f.size)
	}
	delete(t.text.waiting.events, f)
	f.markSent()
	t.stored.add(f.asStored())
	return nil
}

// dropOrphans handles stored streams whose file does not match any more: one
// that was renamed away while nobody looked is read to its end. After the idle
// time those of deleted files, and where the birth is not known, are forgotten, and of
// the others all but awayMax.
func (t *taildir) dropOrphans(ctx context.Context) error {
	late := time.Since(t.started) >= t.idle
	var gone, away []*storedStream
	for _, s := range t.stored.byName {
		f := t.files[s.id]
		if f == nil && s.left.IsZero() {
			f = t.adopt(s)
		}
		there := t.byPath[s.path]
		switch {
		case !late, f != nil && f.stream == "" && s.couldBeOf(f): // it is settled when the file is identified
		case there != nil && there.stream == "" && there.dirty: // likewise; see renumbered
		case t.copies != nil: // a copy may come at any time
			if s.left.IsZero() {
				s.left = time.Unix(0, min(s.mtime, t.started.UnixNano()))
			}
			away = append(away, s)
		case f != nil, s.born == 0, s.left.IsZero() && t.inodes.deleted(filepath.Dir(s.path), s.id):
			gone = append(gone, s)
		default:
			if s.left.IsZero() {
				s.left = t.started
			}
			away = append(away, s)
		}
	}
	if n := len(away) - t.awayLimit(); n > 0 {
		slices.SortFunc(away, func(x, y *storedStream) int { return x.left.Compare(y.left) })
		gone = append(gone, away[:n]...)
	}
	for _, s := range gone {
		if err := t.recoverStored(ctx, s); err != nil {
			return err
		}
		t.log.Info("file no longer exists; dropping its checkpoint", "file", s.path)
		t.stored.remove(s)
		ended := endedStream{name: s.name}
		if t.files[s.id] != nil { // the position file may have lent the position to this successor
			ended.version = t.book.forget(s.name)
		}
		t.ended = append(t.ended, ended)
	}
	return nil
}

// adopt looks for the file of a stream in its directory and returns it, or nil. One
// that was renamed away from the pattern is followed to its end.
func (t *taildir) adopt(s *storedStream) *tailFile {
	dir := filepath.Dir(s.path)
	if f := t.byPath[s.path]; f != nil && f.id.Inode == s.id.Inode {
		return f
	}
	g := t.groupOfStream(s)
	if g == nil {
		return nil
	}
	m, ok := t.inodes.find(dir, s.id.Inode) // after an error the next look tries again
	if !ok {
		return nil
	}
	if f := t.files[m.id]; f != nil {
		return f
	}
	if !s.isAt(m) {
		return nil // the inode is another file's, such as the compressed log
	}
	t.log.Info("file was renamed and no longer matches the pattern; reading it to its end", "from", s.path, "to", m.path)
	m.group = g
	return t.followUnlisted(m)
}

// followUnlisted reads a file that does not match to its end.
func (t *taildir) followUnlisted(m found) *tailFile {
	f := t.discover(m, false)
	f.listed, f.unlisted, f.rank = false, time.Now(), -1
	t.book.forget(f.emptyName())
	t.order = append(t.order, f)
	t.schedule.draining = true
	return f
}

// isAt tells by birth, or else by content, whether m is the file of the stream. One
// that is there and cannot be opened may be.
func (s *storedStream) isAt(m found) bool {
	f := &tailFile{id: m.id, path: m.path, size: m.size, opened: new(int)}
	if err := f.open(); err != nil {
		return m.id == s.id && !vanishedBy(err)
	}
	defer f.close()
	if s.born != 0 {
		return s.born == f.born
	}
	held, _ := s.heldBy(f)
	return held
}
