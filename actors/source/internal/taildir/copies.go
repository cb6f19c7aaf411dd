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

// A copy is known by its content. But two logs may also begin alike, so a file whose name
// is not derived from the original's needs the times to agree where the content is short,
// and waits for its original only for a while.

// twinWait is how long a file of an unrelated name waits, unchanged, for the truncation or
// removal of a file with the same content. Tests shorten it.
var twinWait = 10 * time.Second

// fileHead is the first printMax bytes of a file's content.
type fileHead struct {
	bytes  []byte
	packed bool
	prints []fingerprint // by length, as far as they were needed
}

func (h *fileHead) has(print fingerprint) bool {
	if print.n == 0 || print.n > len(h.bytes) {
		return false
	}
	if h.prints == nil {
		h.prints = make([]fingerprint, len(h.bytes)+1)
	}
	if h.prints[print.n].n == 0 {
		h.prints[print.n] = printOfBytes(h.bytes[:print.n])
	}
	return h.prints[print.n] == print
}

// readHead is empty for a file that cannot be read. The error is that of opening it.
func readHead(m found) (*fileHead, error) {
	f, h := &tailFile{id: m.id, path: m.path, opened: new(int)}, new(fileHead)
	if err := f.open(); err != nil {
		return h, err
	}
	defer f.close()
	var content io.Reader = f.f
	if c := codecOf(f.f, f.path); c != nil {
		plain, err := c.reader(f.f)
		if h.packed, content = true, plain; err != nil {
			return h, nil
		}
		defer func() { _ = plain.Close() }()
	}
	h.bytes, _ = io.ReadAll(io.LimitReader(content, printMax))
	return h, nil
}

// endedBy is when the file of s was last known to have its content, at the latest.
func (cf *copyFinder) endedBy(s *storedStream) time.Time {
	if s.lost.IsZero() {
		return cf.files.started
	}
	return s.lost
}

// timesAgree reports whether a file with the content of s, last changed at mtime, may have
// been made from the file of s: before that lost its content, and not long after it was
// read unless a new log has taken its name.
func (cf *copyFinder) timesAgree(s *storedStream, mtime time.Time) bool {
	age := mtime.Sub(time.Unix(0, s.mtime))
	return age > -clockSlack && !mtime.After(cf.endedBy(s)) && (age < copyAgeMax || cf.files.byPath[s.path] != nil)
}

// mayBeCopy reports whether f, which has the content of s, counts as its copy.
func (cf *copyFinder) mayBeCopy(f *tailFile, s *storedStream) bool {
	// Compressing gives a log a later time. A later plain file is a job's next log, however like the last.
	packed := f.gzip != nil && int64(s.at[0].Pos) >= fileio.WindowBytes && len(s.tails) > 0
	return rotatedFrom(f.path, s.path) || packed || cf.timesAgree(s, f.mtime)
}

// predates reports whether f was last written before other was created. It is then an earlier log,
// even if other begins with all of its text.
func (f *tailFile) predates(other *tailFile) bool {
	written := f.mtime
	if f.gzip != nil {
		written = written.Add(clockSlack)
	}
	return written.UnixNano() < other.born && written.Before(other.mtime)
}

// mayBeShortCopy reports whether f, which begins like s and ends before its position, counts
// as its copy. Lines written between the copy and the truncation may have been read. The
// checksum of those is of no use, so the times have to agree.
func mayBeShortCopy(f *tailFile, s *storedStream) bool {
	age := time.Unix(0, s.mtime).Sub(f.mtime)
	if rotatedFrom(f.path, s.path) {
		return age >= 0 && age < copyAgeMax
	}
	return age >= 0 && age < twinWait && s.print.n == printMax && f.born >= s.born
}

// suspicion is the state of a file while it may be a copy.
type suspicion struct {
	ends           [2]fileio.Checksum // of its first and last bytes
	since, changed time.Time
}

// expired reports whether the file has had the content of another for too long to be its copy.
func (s *suspicion) expired() bool {
	return time.Since(s.changed) > twinWait || time.Since(s.since) > copyAgeMax
}
