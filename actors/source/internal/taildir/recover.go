package taildir

import (
	"cmp"
	"context"
	"log/slog"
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

// recovery ends streams. It delivers what a rotated file has of their rest, and reports what none has.
// It keeps no state of its own: after a crash the checkpoints and the files lead to the same result.
//
// Invariant: the rest of a stream is sent, scheduled to be read first, or reported as lost, before the
// next content of its file is read.
type recovery struct {
	log       *slog.Logger
	counters  *api.Counters
	batchSize int
	copies    copyPolicy
	idle      *idlePolicy

	groups    fileGroups
	backlog   *backlog
	positions *positions
	progress  *progress
	losses    *losses
	files     *fileSet
	finder    *copyFinder
	rotations *rotations
	text      *textReader
	emitter   *emitter
}

// recoverStored recovers a stream of an earlier run, once, unless its own file has it.
func (rc *recovery) recoverStored(ctx context.Context, s *storedStream) error {
	if s.searched || !s.left.IsZero() || s.path == "" || rc.files.awaitsTurn(s) {
		return nil
	}
	s.searched = true
	e := rc.backlog.get(s.name)
	g := rc.groups.ofStream(s)
	// The rest is not this source's to deliver: the groups no longer name the log, or another reader has
	// moved on in it.
	if g == nil || rc.positions.readByOthers() && !rc.positions.confirmed(s) && e.Size == e.Acked {
		rc.backlog.end(s.name)
		return nil
	}
	if rc.copies.recognized && rc.finder.followCopy(ctx, s, g) {
		rc.backlog.end(s.name)
		return nil
	}
	return rc.recoverOrReport(ctx, s, g)
}

// recoverFile recovers the stream of a followed file. save is for its waiting event, if no copy goes beyond that.
func (rc *recovery) recoverFile(ctx context.Context, f *tailFile, save func(context.Context, *tailFile) error) error {
	s := f.asStored()
	reached := max(int64(f.sent.at.Pos), f.holeEnd, rc.text.waiting.events[f].end)
	if !f.openToEnd || reached < rc.backlog.get(f.stream).Size {
		var err error
		if reached, err = rc.readCopies(ctx, s, f.group, reached); err != nil {
			return err
		}
	}
	// A copy that went further has delivered the waiting event too.
	if s.at[0].Pos > f.sent.at.Pos {
		f.sent.at = s.at[0]
	} else if err := save(ctx, f); err != nil {
		return err
	}
	rc.losses.report(s, reached)
	return nil
}

// recoverReserved recovers the content that f has lost before its first turn.
func (rc *recovery) recoverReserved(ctx context.Context, f *tailFile) error {
	s := f.reserved
	f.reserved = nil
	switch {
	case s == nil:
		return nil
	case rc.positions.stored.byName[s.name] == s:
		return rc.recoverStored(ctx, s)
	}
	rc.rotations.addUnstored(s)
	return rc.recoverUnstored(ctx)
}

// recoverUnstored recovers the streams that have no checkpoint, and ends them.
func (rc *recovery) recoverUnstored(ctx context.Context) error {
	for { // more may be found while the channel is full
		s := rc.rotations.takeUnstored()
		if s == nil {
			return nil
		}
		from := s.at[0].Pos
		if err := rc.recoverOrReport(ctx, s, cmp.Or(rc.groups.ofDir(filepath.Dir(s.path)), rc.groups[0])); err != nil {
			return err
		}
		rc.keepOrForget(s, s.at[0].Pos > from)
	}
}

// keepOrForget ends a recovered stream. Where copies are recognized, its checkpoint stays for them.
func (rc *recovery) keepOrForget(s *storedStream, hasCheckpoint bool) {
	if !rc.copies.recognized || !hasCheckpoint {
		rc.positions.end(s.name)
		return
	}
	s.ended = true
	s.left = time.Now()
	rc.positions.stored.add(s)
}

func (rc *recovery) recoverOrReport(ctx context.Context, s *storedStream, g *tailGroup) error {
	if rc.finder.hasRawCopy(s) {
		rc.backlog.end(s.name)
		return nil
	}
	reached, err := rc.readCopies(ctx, s, g, int64(s.at[0].Pos))
	if err == nil {
		rc.losses.report(s, reached)
	}
	return err
}

// readCopies continues s from copies that are longer than have, and returns how much of the
// stream is delivered or will be. The only error is ctx's.
func (rc *recovery) readCopies(ctx context.Context, s *storedStream, g *tailGroup, have int64) (reached int64, err error) {
	known := rc.backlog.get(s.name).Size
	reached = have
	rc.finder.findRotated(ctx, s)
	id := rc.backlog.get(s.name).identity
	// A copy with all known lines may be a backup of the live log, so the other rotated files are still tried.
	enough := false
	for c := range rc.finder.copiesOf(ctx, s, known > have) {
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
		if id.Followed || rc.files.readsAnyway(c.id, c.path, c.gzip != nil) {
			reached = max(reached, c.size)
		} else if c.size > reached {
			c.group = g
			if err := rc.readRest(ctx, c, s); err != nil {
				return reached, err
			}
			reached = max(reached, int64(s.at[0].Pos))
		}
		enough = reached >= known && rotated
	}
	return reached, ctx.Err()
}

// readRest sends what the copy c has beyond s as if it came from the original, and advances s.
// The only error is ctx's.
func (rc *recovery) readRest(ctx context.Context, c *tailFile, s *storedStream) error {
	pos, bounds := batching.Resume(s.at)
	log := rc.log.With("file", c.path, "original", s.path)
	log.Info("log was rotated before it was read to its end; reading the rest from the rotated file", "at", pos, "size", c.size)
	tail, err := fileio.ChecksumBefore(c.content(), int64(pos))
	f := &tailFile{
		f: c.f, gzip: c.gzip, size: c.size, group: c.group, average: c.average,
		stream: s.name, path: s.path, print: s.print, born: s.born, listed: s.matched, mtime: time.Unix(0, s.mtime),
		pos: int64(pos), scanned: int64(pos), holeEnd: int64(pos), bounds: bounds, window: fileio.NewReadWindow(tail),
		csv: csvState{header: s.csvHeader},
	}
	f.remember()
	if err := rc.emitter.dropKept(ctx, f); err != nil {
		return err
	}
	rc.backlog.grew(s.name, f.size, s.print)
	rc.progress.showRecovering(f)
	defer rc.progress.showRecovering(nil)
	defer delete(rc.text.waiting.events, f)
	flush := !rc.mayKeepLastEvent(f)
	for err == nil {
		_ = rc.text.skipHole(f) // reading meets the same error
		from := f.pos
		batch, tooLong, readErr := rc.text.next(ctx, f, rc.batchSize, flush, flush)
		err = readErr
		if batch == nil {
			break
		}
		if tooLong {
			rc.counters.Truncated.Add(1)
		}
		batch.SetTime(time.Now().UnixMilli())
		rc.emitter.setHeaders(batch, f, from)
		if err := rc.emitter.send(ctx, batch, f.checkpoint()); err != nil {
			return err
		}
	}
	if err == nil && !flush {
		f.markSent()
		if err := rc.emitter.keepWaiting(ctx, f); err != nil {
			return err
		}
	}
	if err != nil && ctx.Err() == nil {
		rc.counters.EventReadFail.Add(1)
		log.Error("cannot read rotated file", "err", err)
	}
	now := f.storedAtPos()
	s.at, s.tails, s.read = now.at, now.tails, now.read
	return ctx.Err()
}

// restart ends the stream of a file that was truncated or replaced, and reads the file
// from its start.
func (rc *recovery) restart(ctx context.Context, f *tailFile) error {
	err := rc.endStream(ctx, f, rc.emitter.keepWaiting)
	rc.positions.detach(f)
	return err
}

// endStream saves what is left of a stream whose file no longer has the content: in a
// copy, or else the multiline event that was waiting.
func (rc *recovery) endStream(ctx context.Context, f *tailFile, save func(context.Context, *tailFile) error) error {
	defer delete(rc.text.waiting.events, f)
	rc.files.noteEnded()
	if f.stream == "" {
		return rc.recoverReserved(ctx, f)
	}
	if rc.copies.recognized && rc.finder.followCopy(ctx, f.asStored(), f.group) {
		rc.backlog.end(f.stream)
	} else if err := rc.recoverFile(ctx, f, save); err != nil {
		return err
	}
	if rc.copies.recognized {
		s := f.asStored()
		s.ended = true
		rc.positions.stored.add(s)
		rc.positions.noteGeneration(f.id.Inode, f.generation)
	}
	return nil
}

// catchUp delivers the logs that were rotated unseen.
func (rc *recovery) catchUp(ctx context.Context) error {
	rc.rotations.checkIfDue(ctx)
	return rc.recoverUnstored(ctx)
}

// mayKeepLastEvent reports whether the live log may continue the last event of the rotated copy f.
func (rc *recovery) mayKeepLastEvent(f *tailFile) bool {
	if !rc.copies.recognized || !rc.text.joins() || f.gzip != nil || rc.files.byPath[f.path] == nil || rc.emitter.keptOf(f.stream) != nil {
		return false
	}
	comesBetween := func(s *storedStream) bool { return s.path == f.path }
	return !slices.ContainsFunc(rc.rotations.unstored, comesBetween) && !f.endsInLine()
}

// takeOver starts a stream for f where s ended. While the channels differ in s, reading
// goes on in s, so that the one that is ahead skips what it has.
func (rc *recovery) takeOver(ctx context.Context, f *tailFile, s *storedStream) error {
	pos, bounds := batching.Resume(s.at)
	f.pos, f.bounds = min(int64(pos), f.size), bounds
	f.scanned, f.holeEnd, f.fresh = f.pos, f.pos, false
	f.csv = csvState{header: s.csvHeader}
	for ahead := int64(s.at[len(s.at)-1].Pos); f.pos < ahead; {
		_ = rc.text.skipHole(f) // reading meets the same error
		from := f.pos
		batch, _, err := rc.text.next(ctx, f, rc.batchSize, true, true)
		if err != nil {
			f.pos, f.scanned = 0, 0
			return err
		}
		if batch == nil {
			break
		}
		batch.SetTime(time.Now().UnixMilli())
		rc.emitter.setHeaders(batch, f, from)
		s.at[0].Pos = uint64(f.pos)
		if err := rc.emitter.send(ctx, batch, s.at[0]); err != nil {
			return err
		}
	}
	tail, err := fileio.ChecksumBefore(f.content(), f.pos)
	if err != nil {
		f.pos, f.scanned = 0, 0
		return err
	}
	rc.log.Info("file is a rotated copy; continuing where its original was left", "file", f.path, "original", s.path, "at", f.pos)
	f.bounds = nil
	rc.positions.attach(f, nil, f.pos, 0, tail) // the original's batches may still be in flight
	f.firstPath, f.fresh = s.path, false
	f.copiedSize = f.size
	return rc.emitter.sendPosition(ctx, f)
}
