package taildir

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// restart ends the stream of a file that was truncated or replaced, and reads the file
// from its start.
func (t *taildir) restart(ctx context.Context, f *tailFile) error {
	err := t.endStream(ctx, f, t.keepWaiting)
	t.begin(f)
	return err
}

// endStream saves what is left of a stream whose file no longer has the content: in a
// copy, or else the multiline event that was waiting.
func (t *taildir) endStream(ctx context.Context, f *tailFile, save func(context.Context, *tailFile) error) error {
	defer delete(t.text.waiting.events, f)
	t.rotations.ended = time.Now()
	if f.stream == "" {
		return t.recoverReserved(ctx, f)
	}
	if t.copies != nil && t.followCopy(ctx, f.asStored(), f.group) {
		t.backlog.end(f.stream)
	} else if err := t.recoverFile(ctx, f, save); err != nil {
		return err
	}
	if t.copies != nil {
		s := f.asStored()
		s.ended = true
		t.stored.add(s)
		t.lives[f.id.Inode] = max(t.lives[f.id.Inode], f.generation+1)
	}
	return nil
}

// followCopies finds the copies of files that were rotated while the source did not run.
func (t *taildir) followCopies(ctx context.Context) {
	if t.copies == nil {
		return
	}
	for _, s := range t.stored.byName {
		if g := t.groupOfStream(s); g != nil && ctx.Err() == nil && !t.heldByOwnFile(s) {
			t.followCopy(ctx, s, g)
		}
	}
}

func (t *taildir) groupOf(dir string) *tailGroup {
	if i := slices.IndexFunc(t.groups, func(g *tailGroup) bool { return g.holds(dir) }); i >= 0 {
		return t.groups[i]
	}
	return nil
}

// groupOfStream is the group under which the rotated files of s are read. It is nil once the
// configuration no longer names the file: then none of it may be delivered.
func (t *taildir) groupOfStream(s *storedStream) *tailGroup {
	if s.matched && !t.matches(s.path) {
		return nil
	}
	return t.groupOf(filepath.Dir(s.path))
}

// followCopy looks beside the file of s for a copy with lines that were not read, and gives it the
// next turn. One whose name does not match is left to readCopies.
func (t *taildir) followCopy(ctx context.Context, s *storedStream, g *tailGroup) bool {
	t.findRotated(ctx, s)
	dir := filepath.Dir(s.path)
	// A second listing has the compressed file of a copy that vanished after the first.
	for range 2 {
		if !s.left.IsZero() { // it has just ended; at a start one listing serves all streams
			delete(t.inodes, dir)
		}
		files, vanished := t.laterFiles(dir, s)
		for _, m := range files {
			more, err := t.hasMore(ctx, m, s)
			vanished = vanished || err != nil
			if !more || t.heldByOwnFile(s) {
				continue
			}
			f := t.files[m.id]
			if f == nil {
				m.group = g
				f = t.followUnlisted(m)
			} else if f.path != m.path { // it was renamed, or its inode is used again
				f.path, f.mtime = m.path, time.Time{}
			}
			_ = t.open(f) // before it is deleted; its turn reports errors
			f.rank, t.copies.urgent = -1, true
			t.schedule.wake(f)
			return true
		}
		if !vanished {
			break
		}
		delete(t.inodes, dir)
	}
	return false
}

// laterFiles lists the files of dir that by their first bytes and time may be copies of s, the
// uncompressed first: beside one of those, a compressed file may be half-written.
func (t *taildir) laterFiles(dir string, s *storedStream) (files []found, vanished bool) {
	since := time.Unix(0, s.mtime).Add(-clockSlack)
	var packed []found
	for _, m := range t.inodes.read(dir).files {
		if !m.mtime.After(since) || m.path == s.path || !t.matches(m.path) || !rotatedFrom(m.path, s.path) && !t.timesAgree(s, m.mtime) {
			continue
		}
		head, err := t.inodes.head(dir, m)
		switch vanished = vanished || vanishedBy(err); {
		case !head.has(s.print):
		case head.packed:
			packed = append(packed, m)
		case t.copies.plain:
			files = append(files, m)
		}
	}
	slices.SortFunc(files, olderFirst)
	slices.SortFunc(packed, olderFirst)
	return append(files, packed...), vanished
}

// hasMore reports whether m has the content of s and more. The error is that of opening it.
func (t *taildir) hasMore(ctx context.Context, m found, s *storedStream) (bool, error) {
	f := &tailFile{id: m.id, path: m.path, mtime: m.mtime, opened: new(int)}
	if err := f.open(); err != nil {
		return false, err
	}
	defer f.close()
	if m.id == s.id && f.born == s.born {
		return false, nil // the file itself, renamed
	}
	info, err := f.f.Stat()
	if err != nil {
		return false, err
	}
	if codecOf(f.f, f.path) != nil && t.finished(f, info) || f.endsBy(s) {
		return false, nil
	}
	c, err := f.sample(ctx)
	if err != nil || c.contradicts(t.backlog.get(s.name).identity) {
		return false, nil
	}
	return f.continues(ctx, s) && uint64(f.size) > s.at[0].Pos, nil
}

// finished reports whether the compressed file f is stored as read to its end.
func (t *taildir) finished(f *tailFile, info os.FileInfo) bool {
	return slices.ContainsFunc(t.storedOf(f), func(s *storedStream) bool { return s.finishedWith(info) })
}

// finishedWith reports whether s was read to the end of a compressed file like this one.
func (s *storedStream) finishedWith(info os.FileInfo) bool {
	return len(s.at) == 1 && len(s.tails) == 1 && s.packed == info.Size() && s.mtime == info.ModTime().UnixNano()
}

// awayLimit is how many positions of files that are not followed are kept. Where copies
// are recognized, each rotation of each file leaves some.
func (t *taildir) awayLimit() int {
	if t.copies == nil {
		return awayMax
	}
	return awayMax + 4*len(t.files)
}
