package taildir

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/source/internal/fileio"
	"github.com/sluicehq/sluice/topologies"
)

// Rotation by copying or compressing puts a log's content into a new inode. With
// copyTruncate or gzipFiles = read, the checkpoint of a file that was truncated or
// deleted is therefore kept, and a new file with that content starts at its position.
// The decision rests on stored checkpoints and the files alone, so a restart at any
// moment comes to the same result.

// copyPolicy says which files that match are recognized as copies of a followed log.
type copyPolicy struct {
	recognized bool // compressed ones are, and the checkpoints of ended streams are kept for them
	plain      bool // so are the others; it implies recognized
}

func newCopyPolicy(settings topologies.Settings) copyPolicy {
	mode := strings.ToLower(settings.String("gzipFiles"))
	if mode != "raw" && mode != "skip" && mode != "read" {
		settings.Fail("gzipFiles", fmt.Sprintf("%q is not one of raw, skip, read", mode))
	}
	if mode == "raw" && !settings.Has("copyTruncate") { // recognizing copies takes decompressing them
		return copyPolicy{}
	}
	plain := settings.Bool("copyTruncate")
	return copyPolicy{recognized: plain || mode == "read", plain: plain}
}

// copyFinder pairs streams with the files that rotation has put their content into. It searches in both
// directions: the stream of a new file (this file), and the files of an ended stream (rotated.go). It
// records its findings in the backlog and the schedule, and emits nothing.
//
// A wrong match skips lines, and a missed one repeats them. So the content has to agree, and where
// that is short, the name or the times too.
type copyFinder struct {
	copies copyPolicy

	groups    fileGroups
	backlog   *backlog
	finished  *finishedLogs
	positions *positions
	files     *fileSet

	// downSince is the time up to which the last run had accounted for all rotated files. Zero: unknown.
	downSince time.Time
}

// resume precedes the first search.
func (cf *copyFinder) resume(downSince time.Time) { cf.downSince = downSince }

// origin is the name under which the content of f was last read.
func (f *tailFile) origin() string {
	if f.stream != "" {
		return f.sent.path
	}
	return f.path
}

// streamOfCopy returns the ended stream whose content f has, or nil if f is no copy. waits says that this
// cannot be told until another file has had its turn; f must not be read meanwhile, or its lines would be
// delivered twice.
func (cf *copyFinder) streamOfCopy(ctx context.Context, f *tailFile) (_ *storedStream, waits bool, err error) {
	if !cf.copies.recognized || !cf.copies.plain && f.gzip == nil && f.listed {
		return nil, false, nil
	}
	// The operator's entry counts, even for a copy.
	if _, listed := cf.positions.entryOf(f); f.reset || listed && cf.positions.precedence >= entriesWin {
		return nil, false, nil
	}
	if own, err := newestHeld(append(cf.positions.storedOf(f), cf.positions.renumbered(f)...), f); own != nil || err != nil {
		return nil, false, err
	}
	head := &fileHead{bytes: make([]byte, f.print.n)}
	if n, err := f.content().ReadAt(head.bytes, 0); n < f.print.n {
		return nil, true, ignoreEOF(err)
	}
	name := filepath.Base(f.path)
	unrelated := 0
	for _, original := range slices.Backward(cf.files.order) {
		origin := original.origin()
		named := origin != "" && origin[strings.LastIndexByte(origin, '/')+1] == name[0] && rotatedFrom(f.path, origin)
		if !named && (original.stream == "" || !head.has(original.sent.print)) || original == f || original.gzip != nil || cf.files.hasLeft(original) {
			continue
		}
		if !named {
			unrelated++
			if unrelated > unrelatedMax { // or many logs with one header would take quadratic time
				continue
			}
		}
		if wait, err := cf.waitsFor(f, head, original, named); wait || err != nil {
			return nil, true, err
		}
	}
	for _, s := range cf.positions.stored.byName {
		if head.has(s.print) && s.id != f.id && cf.files.heldByOwnFile(s) {
			return nil, true, nil // until that file has had its turn
		}
	}
	s, err := cf.streamCopiedTo(ctx, f, head)
	return s, false, err
}

// waitsFor reports whether c, which begins with head, has to wait: the original still has
// all that c has, or it has lost its content and its stream has not ended yet.
func (cf *copyFinder) waitsFor(c *tailFile, head *fileHead, original *tailFile, named bool) (wait bool, err error) {
	if original.stream == "" && original.looked.IsZero() {
		original.peek(func() { _ = original.lookAhead() }) // its turn reports errors
	}
	if c.predates(original) {
		return false, nil
	}
	print := original.print
	if original.stream != "" {
		print = original.sent.print
	}
	alike := print.n > len(head.bytes) || head.has(print)
	if !alike && c.mtime.Before(original.looked.Add(-clockSlack)) {
		return false, nil // nor can c have what was written to the original since
	}
	ends := &c.suspect.ends
	if ends[1].From+ends[1].Len != c.size { // kept, since a compressed file takes a pass
		c.suspect.since, c.suspect.changed = cmp.Or(c.suspect.since, time.Now()), time.Now()
		if ends[0], err = fileio.ChecksumOf(c.content(), 0, min(c.size, fileio.WindowBytes)); err == nil {
			ends[1], err = fileio.ChecksumBefore(c.content(), c.size)
		}
		if err != nil {
			return true, ignoreEOF(err)
		}
	}
	covered, intact := false, original.stream == "" || !alike
	original.peek(func() {
		covered = holdsAll(original.f, ends[:])
		if !intact { // second, so that a truncation in between is seen
			intact, _ = original.asStored().heldBy(original)
		}
		if !intact {
			cf.files.schedule.wake(original)
		}
	})
	if !named && original.listed && c.suspect.expired() {
		return !intact && !original.failing, nil
	}
	return covered || !intact, nil
}

func holdsAll(r io.ReaderAt, sums []fileio.Checksum) bool {
	for _, sum := range sums {
		if same, _ := sum.Matches(r); !same {
			return false
		}
	}
	return true
}

const (
	// copyAgeMax bounds the time between the end of a copy and the truncation.
	copyAgeMax = 10 * time.Minute
	// clockSlack allows for file systems and programs that keep coarse times.
	clockSlack = 2 * time.Second
)

// streamCopiedTo finds the ended stream that was read furthest of those whose content f has.
func (cf *copyFinder) streamCopiedTo(ctx context.Context, f *tailFile, head *fileHead) (*storedStream, error) {
	c, err := f.sample(ctx)
	if err != nil {
		return nil, err
	}
	var exact, longer *storedStream
	for _, s := range cf.positions.stored.byName {
		if !head.has(s.print) || s.path == f.path || c.contradicts(cf.backlog.get(s.name).identity) || cf.files.heldByOwnFile(s) {
			continue
		}
		if s.at[len(s.at)-1].Pos > uint64(f.size) {
			if mayBeShortCopy(f, s) && (longer == nil || s.mtime < longer.mtime) {
				cf.findRotated(ctx, s)
				if c.is(cf.backlog.get(s.name).identity) {
					longer = s
				}
			}
		} else if (exact == nil || s.at[0].Pos > exact.at[0].Pos) && cf.mayBeCopy(f, s) {
			held, err := s.heldBy(f)
			if err != nil {
				return nil, err
			}
			if held {
				exact = s
			}
		}
	}
	if exact != nil {
		return exact, nil
	}
	return longer, nil
}
