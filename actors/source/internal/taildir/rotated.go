package taildir

import (
	"context"
	"iter"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/source/internal/fileio"
)

// followCopies finds the copies of files that were rotated while the source did not run.
func (cf *copyFinder) followCopies(ctx context.Context) {
	if !cf.copies.recognized {
		return
	}
	for _, s := range cf.positions.stored.byName {
		if g := cf.groups.ofStream(s); g != nil && ctx.Err() == nil && !cf.files.heldByOwnFile(s) {
			cf.followCopy(ctx, s, g)
		}
	}
}

// followCopy looks beside the file of s for a copy with lines that were not read, and gives it the
// next turn. One whose name does not match is left to readCopies.
func (cf *copyFinder) followCopy(ctx context.Context, s *storedStream, g *tailGroup) bool {
	cf.findRotated(ctx, s)
	dir := filepath.Dir(s.path)
	// A second listing has the compressed file of a copy that vanished after the first.
	for range 2 {
		if !s.left.IsZero() { // it has just ended; at a start one listing serves all streams
			delete(cf.files.inodes, dir)
		}
		files, vanished := cf.laterFiles(dir, s)
		for _, m := range files {
			more, err := cf.hasMore(ctx, m, s)
			vanished = vanished || err != nil
			if !more || cf.files.heldByOwnFile(s) {
				continue
			}
			f := cf.files.byID[m.id]
			if f == nil {
				m.group = g
				f = cf.files.followUnlisted(m)
			} else if f.path != m.path { // it was renamed, or its inode is used again
				f.path, f.mtime = m.path, time.Time{}
			}
			_ = cf.files.open(f) // before it is deleted; its turn reports errors
			cf.files.schedule.wakeFirst(f)
			return true
		}
		if !vanished {
			break
		}
		delete(cf.files.inodes, dir)
	}
	return false
}

// laterFiles lists the files of dir that by their first bytes and time may be copies of s, the
// uncompressed first: beside one of those, a compressed file may be half-written.
func (cf *copyFinder) laterFiles(dir string, s *storedStream) (files []found, vanished bool) {
	since := time.Unix(0, s.mtime).Add(-clockSlack)
	var packed []found
	for _, m := range cf.files.inodes.read(dir).files {
		if !m.mtime.After(since) || m.path == s.path || !cf.groups.matches(m.path) || !rotatedFrom(m.path, s.path) && !cf.timesAgree(s, m.mtime) {
			continue
		}
		head, err := cf.files.inodes.head(dir, m)
		vanished = vanished || vanishedBy(err)
		switch {
		case !head.has(s.print):
		case head.packed:
			packed = append(packed, m)
		case cf.copies.plain:
			files = append(files, m)
		}
	}
	slices.SortFunc(files, olderFirst)
	slices.SortFunc(packed, olderFirst)
	return append(files, packed...), vanished
}

// hasMore reports whether m has the content of s and more. The error is that of opening it.
func (cf *copyFinder) hasMore(ctx context.Context, m found, s *storedStream) (bool, error) {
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
	if codecOf(f.f, f.path) != nil && cf.positions.isFinished(f, info) || f.endsBy(s) {
		return false, nil
	}
	c, err := f.sample(ctx)
	if err != nil || c.contradicts(cf.backlog.get(s.name).identity) {
		return false, nil
	}
	return f.continues(ctx, s) && uint64(f.size) > s.at[0].Pos, nil
}

// copiesOf yields the files that begin like s and may have been made from its file. Each is open meanwhile.
// It repeats the search until two listings agree, since one can miss a file that is being renamed.
func (cf *copyFinder) copiesOf(ctx context.Context, s *storedStream, unread bool) iter.Seq[*tailFile] {
	since := time.Unix(0, s.mtime)
	if !unread && s.left.IsZero() { // the last run would have seen earlier lines
		since = later(since, cf.downSince)
	}
	return func(yield func(*tailFile) bool) {
		var tried map[string]fileio.FileID
		for range listingsMax {
			files := cf.files.inodes.candidates(s.path, since.Add(-clockSlack))
			names := relatedNames(files, s.path)
			if tried != nil && maps.Equal(names, tried) {
				return
			}
			tried = names
			for _, m := range files {
				c, err := cf.openIfCopy(m, s)
				if vanishedBy(err) {
					tried = nil
				}
				if c == nil {
					continue
				}
				more := cf.isLookAlike(ctx, c, s, unread) || yield(c)
				c.close()
				if !more {
					return
				}
			}
		}
	}
}

// openIfCopy returns nil for another file. Two logs may begin alike, but a copy is created after its lines were written.
func (cf *copyFinder) openIfCopy(m found, s *storedStream) (*tailFile, error) {
	head, err := cf.files.inodes.head(filepath.Dir(m.path), m)
	if s.print.n == 0 || len(head.bytes) < s.print.n || printOfBytes(head.bytes[:s.print.n]) != s.print {
		return nil, err
	}
	c := &tailFile{id: m.id, path: m.path, mtime: m.mtime, average: assumedLineBytes, opened: new(int)}
	if err := c.open(); err != nil {
		return nil, err
	}
	switch {
	// The same first bytes are not enough: the name, the inode or the birth has to link it to s.
	case related(m.path, s.path), m.id == s.id, c.born != 0 && c.born >= s.mtime:
	case mayBeRotated(m.path, s.path) && m.id.Inode == cf.backlog.get(s.name).identity.Inode:
	case c.born == 0 && (s.print.n == printMax || namedAfter(m.path, s.path)):
	default:
		c.close()
		return nil, nil
	}
	return c, nil
}

// endsBy reports, without decompressing it, whether f is a gzip file that ends by the position of s.
func (f *tailFile) endsBy(s *storedStream) bool {
	info, err := f.f.Stat()
	return err == nil && codecOf(f.f, f.path) == gzipCodec && !gzipMayHaveMore(f.f, info.Size(), s)
}

// measureContent sets the size of the open file f, which takes a pass over a compressed one.
func (f *tailFile) measureContent(ctx context.Context) error {
	info, err := f.f.Stat()
	if err != nil {
		return err
	}
	f.size = info.Size()
	if c := codecOf(f.f, f.path); c != nil {
		f.gzip = newGzipContent(ctx, f, c)
		err = f.gzip.measure(f.f)
		f.size = f.gzip.size
	}
	return err
}

// continues measures the open file f, and reports whether it has what was read of s.
func (f *tailFile) continues(ctx context.Context, s *storedStream) bool {
	if f.measureContent(ctx) != nil {
		return false
	}
	lowest := *s // a channel that is ahead may have lines that the copy lacks
	lowest.prefix = fileio.Checksum{}
	lowest.at = s.at[:1]
	lowest.tails = s.tails[:min(1, len(s.tails))]
	held, _ := lowest.heldBy(f)
	return held
}

// outlastsStop reports whether the next start can probably find the content of s.
func (cf *copyFinder) outlastsStop(ctx context.Context, s *storedStream) (found bool) {
	if f := cf.files.byID[s.id]; f != nil && f.listed {
		f.peek(func() {
			found = (s.isIn(f) || f.gzip != nil) && !f.deleted(cf.files.inodes)
		})
	} else if m, ok := cf.files.inodes.find(filepath.Dir(s.path), s.id.Inode); ok {
		found = s.isAt(m)
	}
	if found || cf.hasRawCopy(s) {
		return true
	}
	id := cf.backlog.get(s.name).identity
	for f := range cf.copiesOf(ctx, s, true) {
		if c, err := f.sample(ctx); err != nil || !c.contradicts(id) {
			return true
		}
	}
	return false
}
