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
	"unicode"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/batching"
	"github.com/sluicehq/sluice/actors/source/internal/fileio"
	"github.com/sluicehq/sluice/topologies"
)

// Rotation by copying or compressing puts a log's content into a new inode. With
// copyTruncate or gzipFiles = read, the checkpoint of a file that was truncated or
// deleted is therefore kept, and a new file with that content starts at its position.
// The decision rests on stored checkpoints and the files alone, so a restart at any
// moment comes to the same result.

// copyFinder recognizes copies of followed files. It is nil if that is turned off.
type copyFinder struct {
	plain  bool // copies that are not compressed count too
	urgent bool // a copy was found and has its turn before anything waits
}

func newCopyFinder(settings topologies.Settings) *copyFinder {
	mode := strings.ToLower(settings.String("gzipFiles"))
	if mode != "raw" && mode != "skip" && mode != "read" {
		settings.Fail("gzipFiles", fmt.Sprintf("%q is not one of raw, skip, read", mode))
	}
	if mode == "raw" && !settings.Has("copyTruncate") { // recognizing copies takes decompressing them
		return nil
	}
	if plain := settings.Bool("copyTruncate"); plain || mode == "read" {
		return &copyFinder{plain: plain}
	}
	return nil
}

func (x *copyFinder) takeUrgent() bool {
	if x == nil || !x.urgent {
		return false
	}
	x.urgent = false
	return true
}

// sentState is a file as of its last checkpoint. The file's own fields may already
// describe other content when a truncation is noticed.
type sentState struct {
	at    api.Checkpoint
	path  string
	print fingerprint
}

// markSent returns the checkpoint of f, which is about to be emitted.
func (f *tailFile) markSent() api.Checkpoint {
	f.sent = sentState{f.checkpoint(), f.path, f.print}
	return f.sent.at
}

// asStored is the stream of f as the next start would find it.
func (f *tailFile) asStored() *storedStream {
	at := []api.Checkpoint{f.sent.at}
	for _, pos := range f.bounds {
		if pos > f.sent.at.Pos {
			at = append(at, api.Checkpoint{Stream: f.stream, Pos: pos})
		}
	}
	s := newStoredStream(f.stream, at)
	s.left, s.lost = time.Now(), time.Now()
	if !f.listed {
		s.lost = f.unlisted
	}
	return s
}

// stem is a file's name up to its first dot.
func stem(path string) string {
	name := filepath.Base(path)
	if dot := strings.IndexByte(name[1:], '.'); dot >= 0 {
		return name[:1+dot]
	}
	return name
}

// namedAfter reports whether rotation may have made the name of later from that of
// original: app.log.1, app-20260101.log.gz or app.log.2.gz from app.log.
func namedAfter(later, original string) bool {
	if original == "" || isGzip(original) {
		return false
	}
	name := filepath.Base(later)
	rest, ok := strings.CutPrefix(name, stem(original))
	return ok && len(name) > len(filepath.Base(original)) && isSeparator(rune(rest[0]))
}

// rotatedFrom is namedAfter without the names that are as usual for another log, such as
// app-worker.log, or app.log.1 in the directory of another host.
func rotatedFrom(later, original string) bool {
	if !namedAfter(later, original) {
		return false
	}
	dir := filepath.Dir(later)
	near := dir == filepath.Dir(original) || filepath.Dir(dir) == filepath.Dir(original)
	return near && (strings.HasPrefix(filepath.Base(later), filepath.Base(original)) || related(later, original))
}

func isSeparator(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }

// origin is the name under which the content of f was last read.
func (f *tailFile) origin() string {
	if f.stream != "" {
		return f.sent.path
	}
	return f.path
}

// identifyCopy gives f its stream if it is a copy. It is also true, without a stream,
// while f must wait for its original.
func (t *taildir) identifyCopy(ctx context.Context, f *tailFile) (isCopy bool, err error) {
	if t.copies == nil || !t.copies.plain && f.gzip == nil && f.listed {
		return false, nil
	}
	if _, listed := t.entryOf(f); f.reset || listed && t.precedence >= entriesWin {
		return false, nil
	}
	if own, err := newestHeld(append(t.storedOf(f), t.renumbered(f)...), f); own != nil || err != nil {
		return false, err
	}
	head := &fileHead{bytes: make([]byte, f.print.n)}
	if n, err := f.content().ReadAt(head.bytes, 0); n < f.print.n {
		return true, ignoreEOF(err)
	}
	name := filepath.Base(f.path)
	unrelated := 0
	for _, original := range slices.Backward(t.order) {
		origin := original.origin()
		named := origin != "" && origin[strings.LastIndexByte(origin, '/')+1] == name[0] && rotatedFrom(f.path, origin)
		if !named && (original.stream == "" || !head.has(original.sent.print)) || original == f || original.gzip != nil || t.hasLeft(original) {
			continue
		}
		if !named {
			if unrelated++; unrelated > unrelatedMax { // or many logs with one header would take quadratic time
				continue
			}
		}
		if wait, err := t.waitsFor(f, head, original, named); wait || err != nil {
			return true, err
		}
	}
	for _, s := range t.stored.byName {
		if head.has(s.print) && s.id != f.id && t.heldByOwnFile(s) {
			return true, nil // until that file has had its turn
		}
	}
	s, err := t.streamCopiedTo(ctx, f, head)
	if s == nil {
		return false, err
	}
	return true, t.takeOver(ctx, f, s)
}

// waitsFor reports whether c, which begins with head, has to wait: the original still has
// all that c has, or it has lost its content and its stream has not ended yet.
func (t *taildir) waitsFor(c *tailFile, head *fileHead, original *tailFile, named bool) (wait bool, err error) {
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
			t.schedule.wake(original)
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

// peek calls do with f open, if it can be opened. It does not count as a use of f.
func (f *tailFile) peek(do func()) {
	if f.f == nil {
		grew := f.grew
		if f.open() != nil {
			return
		}
		f.grew = grew
		defer f.close()
	}
	do()
}

// lookAhead is look before the turn of a file without a stream.
func (f *tailFile) lookAhead() error {
	if codecOf(f.f, f.path) != nil {
		return errUnfinished // its content is unknown until then
	}
	rewritten, err := f.look(time.Now())
	if rewritten {
		f.mtime = time.Time{} // so that its turn notices too
	}
	return err
}

const (
	// copyAgeMax bounds the time between the end of a copy and the truncation.
	copyAgeMax = 10 * time.Minute
	// clockSlack allows for file systems and programs that keep coarse times.
	clockSlack = 2 * time.Second
)

// streamCopiedTo finds the ended stream that was read furthest of those whose content f has.
func (t *taildir) streamCopiedTo(ctx context.Context, f *tailFile, head *fileHead) (*storedStream, error) {
	c, err := f.sample(ctx)
	if err != nil {
		return nil, err
	}
	var exact, longer *storedStream
	for _, s := range t.stored.byName {
		if !head.has(s.print) || s.path == f.path || c.contradicts(t.backlog.get(s.name).identity) || t.heldByOwnFile(s) {
			continue
		}
		if s.at[len(s.at)-1].Pos > uint64(f.size) {
			if mayBeShortCopy(f, s) && (longer == nil || s.mtime < longer.mtime) {
				t.findRotated(ctx, s)
				if c.is(t.backlog.get(s.name).identity) {
					longer = s
				}
			}
		} else if (exact == nil || s.at[0].Pos > exact.at[0].Pos) && t.mayBeCopy(f, s) {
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

// heldByOwnFile reports whether s has not ended: its own file has it, and has had no turn yet.
func (t *taildir) heldByOwnFile(s *storedStream) (held bool) {
	if f := t.files[s.id]; f != nil && f.stream == "" && !s.ended && !isGzip(f.path) {
		f.peek(func() {
			if f.lookAhead() == nil {
				held, _ = s.heldBy(f)
			}
		})
	}
	return held
}

// takeOver starts a stream for f where s ended. While the channels differ in s, reading
// goes on in s, so that the one that is ahead skips what it has.
func (t *taildir) takeOver(ctx context.Context, f *tailFile, s *storedStream) error {
	pos, bounds := batching.Resume(s.at)
	f.pos, f.bounds = min(int64(pos), f.size), bounds
	f.scanned, f.holeEnd, f.fresh = f.pos, f.pos, false
	f.csv = csvState{header: s.csvHeader}
	for ahead := int64(s.at[len(s.at)-1].Pos); f.pos < ahead; {
		_ = t.text.skipHole(f) // reading meets the same error
		from := f.pos
		batch, _, err := t.text.next(ctx, f, t.batchSize, true, true)
		if err != nil {
			f.pos, f.scanned = 0, 0
			return err
		}
		if batch == nil {
			break
		}
		batch.SetTime(time.Now().UnixMilli())
		t.dress(batch, f, from)
		s.at[0].Pos = uint64(f.pos)
		if err := t.send(ctx, batch, s.at[0]); err != nil {
			return err
		}
	}
	tail, err := fileio.ChecksumBefore(f.content(), f.pos)
	if err != nil {
		f.pos, f.scanned = 0, 0
		return err
	}
	t.log.Info("file is a rotated copy; continuing where its original was left", "file", f.path, "original", s.path, "at", f.pos)
	f.bounds = nil
	t.attach(f, nil, f.pos, 0, tail) // the original's batches may still be on their way
	f.firstPath, f.fresh = s.path, false
	f.copiedSize = f.size
	return t.sendPosition(ctx, f)
}
