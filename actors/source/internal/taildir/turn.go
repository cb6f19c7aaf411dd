package taildir

import (
	"context"
	"errors"
	"slices"
	"syscall"
	"time"

	"github.com/sluicehq/sluice/actors/source/internal/batching"
	"github.com/sluicehq/sluice/actors/source/internal/fileio"
	"github.com/sluicehq/sluice/internal/period"
)

// turn reads f until its end or until the next file has its turn, and says how
// many records there were. With flush a last line without newline counts.
func (t *taildir) turn(ctx context.Context, f *tailFile, flush bool) (read int, err error) {
	f.dirty = false // first, so that a change during the turn gives it another
	if f.kept() {
		return 0, t.emitter.flushWaiting(ctx, f)
	}
	defer func() {
		t.files.schedule.rested(f)
		t.progress.noteTurn(f, t.files.lastListed)
		t.verifier.add(f)
		if !f.dirty {
			f.gzip.release()
		}
		if f.f != nil {
			t.files.schedule.retireBy(f.lastActive().Add(t.idle.timeout))
		}
	}()
	idleSize := f.size
	if ok, err := t.prepare(ctx, f); !ok || err != nil {
		return 0, err
	}
	// A file that has grown since it was found idle has a writer, which may finish the line.
	flush = flush && f.size == idleSize || f.isPartialCopy()
	t.backlog.grew(f.stream, f.size, f.print)
	if t.text.container != nil {
		f.container.Update(f.path) // the container may be removed while its last event waits
	}
	timedOut := t.text.waiting.timedOut(f)
	for n := int64(0); ; n++ {
		if n >= t.turnMax {
			t.files.schedule.wake(f)
			return read, nil
		}
		if err := t.text.skipHole(f); err != nil {
			t.files.reportFailure(f, "read", err)
			return read, nil
		}
		from := f.pos
		batch, tooLong, err := t.text.next(ctx, f, t.batchSize, flush, timedOut)
		if err != nil && ctx.Err() != nil {
			return read, ctx.Err()
		}
		if err != nil {
			t.files.reportFailure(f, "read", err)
			return read, nil
		}
		t.files.clearFailure(f)
		if batch == nil {
			f.wholeLines = f.wholeLines || !flush && !f.endsInLine()
			return read, nil
		}
		// If the file was truncated and written again since prepare, the batch may begin in the middle of
		// the new content, and would be stored under the old stream.
		if f.outgrown(t.backlog.get(f.stream).identity, from) || t.text.holeGrew(f, from) {
			batch.Release()
			f.distrust() // the next look starts a new stream
			t.files.schedule.wake(f)
			return read, nil
		}
		if tooLong {
			t.counters.Truncated.Add(1)
			t.log.Warn("line exceeds the size limit; splitting it into several events", "file", f.path, "at", from, "bytes", batching.LineMax)
		}
		f.grew = time.Now()
		batch.SetTime(f.grew.UnixMilli())
		t.emitter.setHeaders(batch, f, from)
		read += batch.Len()
		if err := t.emitter.sendRead(ctx, batch, f); err != nil {
			return read, err
		}
		// A turn can last as long as the writer keeps up, and other files are rotated meanwhile.
		if t.files.listDue(false) {
			if err := t.scan(ctx); err != nil {
				return read, err
			}
		}
	}
}

// prepare opens f, sees whether it is still the file it was, and gives it its stream. It reports whether f
// can be read now; one that cannot is tried again at the next listing.
func (t *taildir) prepare(ctx context.Context, f *tailFile) (bool, error) {
	if err := t.files.open(f); err != nil {
		// A rotation between the listing and the open is no failure: the next listing finds the file.
		if errors.Is(err, errReplaced) || errors.Is(err, syscall.ENOENT) {
			t.files.invalidate()
		} else {
			t.files.reportFailure(f, "open", err)
		}
		return false, nil
	}
	if f.stream == "" {
		t.files.watchWriters(f)
	}
	if f.group.skipGzip && codecOf(f.f, f.path) != nil {
		if _, err := f.look(time.Now()); err == nil {
			f.pos, f.scanned = f.size, f.size // so that only a change gives it another turn
		}
		return false, nil
	}
	if err := t.decompress(ctx, f); err != nil {
		if ctx.Err() == nil && f.listed && !errors.Is(err, errUnfinished) {
			t.files.reportFailure(f, "decompress", err)
		}
		return false, ctx.Err()
	}
	rewritten, err := f.look(time.Now())
	if err != nil {
		t.files.reportFailure(f, "read", err)
		return false, nil
	}
	rewritten = rewritten || t.backlog.measureEarly(f)
	if rewritten {
		if err := t.recovery.restart(ctx, f); err != nil {
			return false, err
		}
		if t.files.schedule.urgent { // the rest of the old content comes first
			t.files.schedule.wake(f)
			return false, nil
		}
	}
	// The source may have missed rotations, whose lines precede those of the new content.
	if rewritten || f.stream == "" && f.listed && t.rotations.pending() {
		if err := t.recovery.catchUp(ctx); err != nil {
			return false, err
		}
		again, err := f.look(time.Now())
		if err != nil {
			t.files.reportFailure(f, "read", err)
			return false, nil
		}
		if again || t.backlog.measureEarly(f) { // while catching up
			f.distrust()
			t.files.schedule.wake(f)
			return false, nil
		}
	}
	if f.stream == "" && !f.listed && !t.files.readsPacked(f) && codecOf(f.f, f.path) != nil {
		f.scanned = f.size // a compressed log has taken the inode of a closed one
		return false, nil
	}
	if f.stream == "" && f.print.n > 0 {
		if err := t.identify(ctx, f); err != nil {
			if ctx.Err() != nil {
				return false, err
			}
			t.files.reportFailure(f, "read", err)
			return false, nil
		}
		if t.backlog.measure(f) { // rewritten since the look; the next log may begin alike
			t.files.schedule.wake(f)
			return false, t.recovery.restart(ctx, f)
		}
	}
	if f.stream == "" {
		t.files.clearFailure(f)
		t.positions.expect(f, 0)
	}
	return f.stream != "", nil
}

// decompress prepares the open file f for a look, if it is a compressed one.
func (t *taildir) decompress(ctx context.Context, f *tailFile) error {
	// Unless copies are recognized, a compressed file is read as the bytes it has, as in Flume.
	if !t.copies.recognized {
		return nil
	}
	if c := codecOf(f.f, f.path); (c != nil) != (f.gzip != nil) || c != nil && c != f.gzip.codec {
		if f.print.n > 0 { // it was renamed, or its inode holds another file
			if err := t.recovery.restart(ctx, f); err != nil {
				return err
			}
		}
		f.gzip = nil
		if c != nil {
			f.gzip = newGzipContent(ctx, f, c)
			t.positions.resumeFinished(f)
		}
	}
	if f.gzip == nil {
		return nil
	}
	err := f.gzip.measure(f.f)
	if err == nil && f.stream == "" && f.pos > 0 { // skipToEnd knew only the compressed size
		f.pos, f.scanned = f.gzip.size, f.gzip.size
	}
	return err
}

// identify finds out what is remembered of f, and gives it its stream.
func (t *taildir) identify(ctx context.Context, f *tailFile) error {
	original, waits, err := t.finder.streamOfCopy(ctx, f)
	if waits || err != nil {
		return err
	}
	if original != nil {
		return t.recovery.takeOver(ctx, f, original)
	}
	if t.text.csv != nil {
		t.positions.inheritHeader(f)
	}
	s, pos, err := t.positions.startOf(f)
	if err != nil {
		return err
	}
	// Decompressing it would deliver the lines of its log a second time.
	if s == nil && t.positions.wasReadRaw(f) {
		t.log.Info("compressed file was read before, without decompressing it; skipping it", "file", f.path)
		pos = f.size
	}
	if old := t.positions.storedOf(f); s == nil && pos == 0 && len(old) > 0 && !f.restarted { // or else detach has logged it
		t.log.Warn("file was truncated or rewritten while it was not being tailed; reading it from the start",
			"file", f.path, "read", old[0].at[0].Pos, "size", f.size)
	}
	tail, err := fileio.ChecksumBefore(f.content(), pos)
	if err != nil {
		return err
	}
	t.positions.attach(f, s, pos, pos, tail)
	f.wholeLines = f.wholeLines || pos > 0
	t.positions.resumeChecksum(f, s)
	if s == nil && pos > 0 { // only a checkpoint tells later whether the file was rewritten
		if err := t.emitter.sendPosition(ctx, f); err != nil {
			return err
		}
	}
	t.positions.dropReplaced(f)
	return nil
}

// retire closes files that have been idle, after emitting what is left of
// them, and follows those no more that do not match.
func (t *taildir) retire(ctx context.Context) error {
	now, s := time.Now(), &t.files.schedule
	if s.nextRetire.IsZero() || now.Before(s.nextRetire) {
		return nil
	}
	s.nextRetire = time.Time{}
	clear(t.files.inodes)
	for _, f := range slices.Clone(t.files.order) {
		if f.dirty || f.f == nil && f.listed && f.pos >= f.size {
			continue // a turn schedules the next look at it
		}
		active := f.lastActive()
		due := active.Add(t.idle.timeout)
		if !t.idle.lastRun {
			due = later(due, f.recheck)
		}
		if now.Before(due) {
			s.retireBy(due)
			continue
		}
		if t.files.awaitsWriter(f) {
			t.text.waiting.expire(f, s)
			f.recheck = now.Add(max(t.idle.timeout, recheckMin))
			s.retireBy(f.recheck)
			continue
		}
		if f.f != nil || f.pos < f.size {
			if _, err := t.turn(ctx, f, true); err != nil {
				return err
			}
			// The last turn has found more, so the file is not idle.
			if f.dirty || f.grew.After(active) && f.pos < f.size {
				continue
			}
		}
		if !f.listed {
			if err := t.recovery.leave(ctx, f); err != nil {
				return err
			}
		}
		f.close()
		period.IdleFiles.Fired()
	}
	t.files.compact()
	// Files become idle one after the other; they are retired in groups.
	if soonest := time.Now().Add(time.Duration(len(t.files.order)) * 10 * time.Microsecond); !s.nextRetire.IsZero() && s.nextRetire.Before(soonest) {
		s.nextRetire = soonest
	}
	return nil
}
