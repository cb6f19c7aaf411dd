package taildir

import (
	"context"
	"path/filepath"
	"slices"
)

// A restore, or a move to another disk, gives files new inodes. Their streams then look as if their logs
// had been rotated. This file keeps the search for rotated files from delivering such a stream's lines
// from a backup or a sink's output, and from reporting them as lost.

// hasAllOf reports whether the bytes of f are those of s, and at least as many as s was seen to have.
func (cf *copyFinder) hasAllOf(f *tailFile, s *storedStream) (has bool) {
	f.peek(func() {
		info, err := f.f.Stat()
		has = err == nil && info.Size() >= cf.backlog.get(s.name).Size && s.isIn(f)
	})
	return has
}

// replacement is the other file that has the path and the content of an earlier run's stream, or nil.
func (cf *copyFinder) replacement(s *storedStream) *tailFile {
	f := cf.files.byPath[s.path]
	if f == nil || !s.left.IsZero() {
		return nil
	}
	same := cf.hasAllOf(f, s)
	if !same && s.packed != 0 { // comparing all its text would take a pass
		dir := filepath.Dir(s.path)
		if m, ok := cf.files.inodes.find(dir, f.id.Inode); ok && m.size == s.packed {
			head, _ := cf.files.inodes.head(dir, m) // empty after an error
			same = head.has(s.print)
		}
	}
	if !same || f.id == s.id && f.born == s.born {
		return nil
	}
	return f
}

// isLookAlike reports whether the open file c, which begins like s, was not rotated from the file of s,
// and so has no undelivered lines of it. unread says that s was seen to have such lines.
func (cf *copyFinder) isLookAlike(ctx context.Context, c *tailFile, s *storedStream, unread bool) bool {
	if c.path == s.path || c.id == s.id && c.born == s.born {
		return false
	}
	named := mayBeRotated(c.path, s.path) || namedAfter(c.path, s.path)
	if !named && !unread && codecOf(c.f, c.path) == nil && cf.positions.hasLaterLog(s) {
		return true
	}
	f := cf.replacement(s)
	if f == nil {
		return false
	}
	resumes := slices.Contains(cf.positions.renumbered(f), s)
	if !named {
		return resumes || s.print.n == printMax
	}
	// All that was read may be a header, which the next log has too. Then c goes on otherwise than f.
	start, err := c.sample(ctx)
	return resumes && err == nil && f.has(start.Prefix)
}

// hasLaterLog reports whether an earlier run has gone on from s to the next log of its path. It has
// searched for the rest of s before that.
func (ps *positions) hasLaterLog(s *storedStream) bool {
	isLater := func(other *storedStream) bool { return other.mtime > s.mtime }
	return ps.stored.byName[s.name] == s && s.left.IsZero() && slices.ContainsFunc(ps.stored.byPath[s.path], isLater)
}

// hasRawCopy reports whether s is the bytes of a compressed file, and a followed file has them. copiesOf
// does not find that one, since it compares the decompressed text.
func (cf *copyFinder) hasRawCopy(s *storedStream) bool {
	if s.packed != 0 || !packedSuffix.MatchString(s.path) {
		return false
	}
	series := cf.files.inodes.siblings(filepath.Dir(s.path)).byOriginal[originalName(s.path)]
	return slices.ContainsFunc(series, func(m found) bool {
		f := cf.files.byID[m.id]
		return f != nil && f.listed && cf.hasAllOf(f, s)
	})
}

// rawStreamsLike lists the streams that may be the bytes of the compressed file f under an earlier inode.
func (ps *positions) rawStreamsLike(f *tailFile) (streams []*storedStream) {
	raw := make([]byte, printMax)
	n, _ := f.f.ReadAt(raw, 0) // reading meets the same error
	head := fileHead{bytes: raw[:n]}
	for _, s := range ps.stored.byName {
		if head.has(s.print) && s.left.IsZero() && rotatedBeside(f.path, s.path) {
			streams = append(streams, s)
		}
	}
	return streams
}

// dropReplaced ends the streams that f has taken its position from; the checkpoint of f must be sent
// first. Their positions stay behind, so the next rotation or move would repeat what f has read since.
func (ps *positions) dropReplaced(f *tailFile) {
	for _, s := range ps.renumbered(f) {
		if int64(s.at[0].Pos) > f.pos {
			continue
		}
		if held, _ := s.heldBy(f); held {
			ps.backlog.identify(s.name, identity{}) // the log is not finished
			ps.drop(s, false)
		}
	}
}
