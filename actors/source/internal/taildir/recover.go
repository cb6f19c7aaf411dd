package taildir

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/batching"
	"github.com/sluicehq/sluice/actors/source/internal/fileio"
)

// When a file no longer has the content of its stream, the rest is read from a rotated copy that
// the source would not read otherwise. It goes out in the same stream, so after a crash the same
// search resumes at the checkpoint. Bytes that were seen and are in no copy are reported as lost.

// recoverAtStart delivers what was rotated away since the last run, before the present logs.
func (t *taildir) recoverAtStart(ctx context.Context) error {
	streams := slices.SortedFunc(maps.Values(t.stored.byName), readEarlier)
	for _, s := range streams {
		if err := t.recoverStored(ctx, s); err != nil {
			return err
		}
	}
	for _, f := range slices.Clone(t.order) {
		if !f.listed && len(t.rotations.unstored) > 0 {
			if err := t.recoverUnstored(ctx); err != nil { // those that are older than f
				return err
			}
			if _, err := t.turn(ctx, f, false); err != nil {
				return err
			}
		}
	}
	return t.recoverUnstored(ctx)
}

func readEarlier(x, y *storedStream) int { return cmp.Compare(x.mtime, y.mtime) }

// recoverStored recovers a stream of an earlier run, once, unless its own file has it.
func (t *taildir) recoverStored(ctx context.Context, s *storedStream) error {
	if s.searched || !s.left.IsZero() || s.path == "" || t.awaitsTurn(s) {
		return nil
	}
	s.searched = true
	e := t.backlog.get(s.name)
	g := t.groupOfStream(s)
	if g == nil || t.readByOthers() && !t.confirmed(s) && e.Size == e.Settled {
		t.backlog.end(s.name)
		return nil
	}
	if t.copies != nil && t.followCopy(ctx, s, g) {
		t.backlog.end(s.name)
		return nil
	}
	return t.recoverOrReport(ctx, s, g)
}

// awaitsTurn reports whether a followed file will continue s, or may once it can be opened.
func (t *taildir) awaitsTurn(s *storedStream) bool {
	f := t.files[s.id]
	if f == nil {
		m, _ := t.inodes.find(filepath.Dir(s.path), s.id.Inode)
		f = t.files[m.id]
	}
	if f == nil || f.stream != "" {
		return false
	}
	awaits := true
	if f.reserved != s {
		f.peek(func() {
			awaits = s.isIn(f) || s.born == f.born && t.copies != nil && codecOf(f.f, f.path) != nil
		})
	}
	return awaits
}

// recoverFile recovers the stream of a followed file. save is for its waiting event, if no copy goes beyond that.
func (t *taildir) recoverFile(ctx context.Context, f *tailFile, save func(context.Context, *tailFile) error) error {
	s := f.asStored()
	reached := max(int64(f.sent.at.Pos), f.holeEnd, t.text.waiting.events[f].end)
	if !f.drained || reached < t.backlog.get(f.stream).Size {
		var err error
		if reached, err = t.readCopies(ctx, s, f.group, reached); err != nil {
			return err
		}
	}
	if s.at[0].Pos > f.sent.at.Pos {
		f.sent.at = s.at[0]
	} else if err := save(ctx, f); err != nil {
		return err
	}
	t.reportLoss(s, reached)
	return nil
}

// recoverReserved recovers the content that f has lost before its first turn.
func (t *taildir) recoverReserved(ctx context.Context, f *tailFile) error {
	s := f.reserved
	f.reserved = nil
	switch {
	case s == nil:
		return nil
	case t.stored.byName[s.name] == s:
		return t.recoverStored(ctx, s)
	}
	t.addUnstored(s)
	return t.recoverUnstored(ctx)
}

// recoverUnstored recovers the streams that have no checkpoint, and ends them.
func (t *taildir) recoverUnstored(ctx context.Context) error {
	r := &t.rotations
	for { // more may be found while the channel is full
		slices.SortStableFunc(r.unstored, readEarlier)
		i := slices.IndexFunc(r.unstored, t.isNext)
		if i < 0 {
			return nil
		}
		s := r.unstored[i]
		r.unstored = slices.Delete(r.unstored, i, i+1)
		from := s.at[0].Pos
		if err := t.recoverOrReport(ctx, s, cmp.Or(t.groupOf(filepath.Dir(s.path)), t.groups[0])); err != nil {
			return err
		}
		t.keepOrForget(s, s.at[0].Pos > from)
	}
}

// isNext is false while an earlier log of the path of s waits for its turn.
func (t *taildir) isNext(s *storedStream) bool {
	if f := t.byPath[s.path]; f != nil && f.dirty {
		if own := f.ownStream(); own != nil && own.mtime <= s.mtime && t.backlog.get(own.name).identity.Rotated {
			return false
		}
	}
	return !slices.ContainsFunc(t.order, func(f *tailFile) bool {
		if f.listed || !f.dirty || f.mtime.After(time.Unix(0, s.mtime)) || filepath.Dir(f.path) != filepath.Dir(s.path) || !mayBeRotated(f.path, s.path) {
			return false
		}
		return f.looked.IsZero() || f.scanned < max(f.size, t.backlog.get(f.stream).Size)
	})
}

// keepOrForget ends a recovered stream. Where copies are recognized, its checkpoint stays for them.
func (t *taildir) keepOrForget(s *storedStream, hasCheckpoint bool) {
	if t.copies == nil || !hasCheckpoint {
		t.ended = append(t.ended, endedStream{name: s.name})
		return
	}
	s.ended = true
	s.left = time.Now()
	t.stored.add(s)
}

func (t *taildir) recoverOrReport(ctx context.Context, s *storedStream, g *tailGroup) error {
	reached, err := t.readCopies(ctx, s, g, int64(s.at[0].Pos))
	if err == nil {
		t.reportLoss(s, reached)
	}
	return err
}

// readCopies continues s from copies that are longer than have, and returns how much of the
// stream is delivered or will be. The only error is ctx's.
func (t *taildir) readCopies(ctx context.Context, s *storedStream, g *tailGroup, have int64) (reached int64, err error) {
	known := t.backlog.get(s.name).Size
	reached = have
	t.findRotated(ctx, s)
	id := t.backlog.get(s.name).identity
	// A copy with all known lines may be a backup of the live log, so the other rotated files are still tried.
	enough := false
	for c := range t.copiesOf(s, known > have) {
		rotated := c.path != s.path && related(c.path, s.path)
		if enough && !rotated {
			continue
		}
		if known <= reached && c.endsBy(s) {
			enough = true
			continue
		}
		if start, err := c.sample(ctx); err != nil || !start.is(id) || !c.continues(ctx, s) {
			continue
		}
		if id.Followed || t.readsAnyway(c.id, c.path, c.gzip != nil) {
			reached = max(reached, c.size)
		} else if c.size > reached {
			c.group = g
			if err := t.readRest(ctx, c, s); err != nil {
				return reached, err
			}
			reached = max(reached, int64(s.at[0].Pos))
		}
		enough = reached >= known && rotated
	}
	return reached, ctx.Err()
}

// readsAnyway reports whether the source delivers the lines of a file as those of any log.
func (t *taildir) readsAnyway(id fileio.FileID, path string, packed bool) bool {
	if packed && t.copies == nil {
		return false
	}
	f := t.files[id]
	switch {
	case t.matches(path):
		return true
	case f == nil, f.f == nil && f.path != path:
		return false
	}
	reads := !packed || f.listed
	if !reads {
		f.peek(func() { reads = t.readsPacked(f) }) // for its birth
	}
	return reads
}

// copiesOf yields the files that begin like s and may have been made from its file. Each is open meanwhile.
// It repeats the search until two listings agree, since one can miss a file that is being renamed.
func (t *taildir) copiesOf(s *storedStream, unread bool) iter.Seq[*tailFile] {
	since := time.Unix(0, s.mtime)
	if !unread && s.left.IsZero() { // the last run would have seen earlier lines
		since = later(since, t.rotations.downSince)
	}
	return func(yield func(*tailFile) bool) {
		var tried map[string]fileio.FileID
		for range listingsMax {
			files := t.inodes.candidates(s.path, since.Add(-clockSlack))
			names := relatedNames(files, s.path)
			if tried != nil && maps.Equal(names, tried) {
				return
			}
			tried = names
			for _, m := range files {
				c, err := t.openIfCopy(m, s)
				if vanishedBy(err) {
					tried = nil
				}
				if c == nil {
					continue
				}
				more := yield(c)
				c.close()
				if !more {
					return
				}
			}
		}
	}
}

// openIfCopy returns nil for another file. Two logs may begin alike, but a copy is created after its lines were written.
func (t *taildir) openIfCopy(m found, s *storedStream) (*tailFile, error) {
	head, err := t.inodes.head(filepath.Dir(m.path), m)
	if s.print.n == 0 || len(head.bytes) < s.print.n || printOfBytes(head.bytes[:s.print.n]) != s.print {
		return nil, err
	}
	c := &tailFile{id: m.id, path: m.path, mtime: m.mtime, average: assumedLineBytes, opened: new(int)}
	if err := c.open(); err != nil {
		return nil, err
	}
	switch {
	case related(m.path, s.path), m.id == s.id, c.born != 0 && c.born >= s.mtime:
	case mayBeRotated(m.path, s.path) && m.id.Inode == t.backlog.get(s.name).identity.Inode:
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

// readRest sends what the copy c has beyond s as if it came from the original, and advances s.
// The only error is ctx's.
func (t *taildir) readRest(ctx context.Context, c *tailFile, s *storedStream) error {
	pos, bounds := batching.Resume(s.at)
	log := t.log.With("file", c.path, "original", s.path)
	log.Info("log was rotated before it was read to its end; reading the rest from the rotated file", "at", pos, "size", c.size)
	tail, err := fileio.ChecksumBefore(c.content(), int64(pos))
	f := &tailFile{
		f: c.f, gzip: c.gzip, size: c.size, group: c.group, average: c.average,
		stream: s.name, path: s.path, print: s.print, born: s.born, listed: s.matched, mtime: time.Unix(0, s.mtime),
		pos: int64(pos), scanned: int64(pos), holeEnd: int64(pos), bounds: bounds, window: fileio.NewReadWindow(tail),
		csv: csvState{header: s.csvHeader},
	}
	f.remember()
	if err := t.dropKept(ctx, f); err != nil {
		return err
	}
	t.backlog.grew(s.name, f.size, s.print)
	t.showRecovering(f)
	defer t.showRecovering(nil)
	defer delete(t.text.waiting.events, f)
	flush := !t.mayKeepLastEvent(f)
	for err == nil {
		_ = t.text.skipHole(f) // reading meets the same error
		from := f.pos
		batch, cut, readErr := t.text.next(ctx, f, t.batchSize, flush, flush)
		if err = readErr; batch == nil {
			break
		}
		if cut {
			t.counters.Truncated.Add(1)
		}
		batch.SetTime(time.Now().UnixMilli())
		t.dress(batch, f, from)
		if err := t.send(ctx, batch, f.checkpoint()); err != nil {
			return err
		}
	}
	if err == nil && !flush {
		f.markSent()
		if err := t.keepWaiting(ctx, f); err != nil {
			return err
		}
	}
	if err != nil && ctx.Err() == nil {
		t.counters.EventReadFail.Add(1)
		log.Error("cannot read rotated file", "err", err)
	}
	now := f.storedAtPos()
	s.at, s.tails, s.read = now.at, now.tails, now.read
	return ctx.Err()
}

// storedAtPos is the stream of f as if it were stored up to its position.
func (f *tailFile) storedAtPos() *storedStream {
	return newStoredStream(f.stream, []api.Checkpoint{f.checkpoint()})
}
