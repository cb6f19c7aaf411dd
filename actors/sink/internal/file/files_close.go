package file

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/sink/api"
)

// recoverWait is how long the closer leaves the files of an earlier run to the
// first Deliver, which commits their renaming together with its own intents.
const recoverWait = time.Second

// closer closes the files that become ready between two Delivers, and those
// that are to be tried again.
func (s *files) closer(ctx context.Context) {
	defer close(s.over)
	retry := time.NewTimer(recoverWait)
	defer retry.Stop()
	var flush <-chan time.Time
	if s.env.Internal.Checkpoints != nil {
		flush = time.After(flushEvery)
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-flush:
			began := time.Now()
			s.flushCheckpoint(ctx)
			flush = time.After(max(flushEvery, flushShare*time.Since(began)))
			continue
		case <-s.wake:
		case <-retry.C:
		}
		if !s.closeSome(ctx) && ctx.Err() == nil {
			retry.Reset(s.nextTry())
		}
	}
}

// closeSome commits that what is ready is being renamed, renames it, and says
// whether nothing is left to do.
func (s *files) closeSome(ctx context.Context) bool {
	s.closing.Lock()
	defer s.closing.Unlock()
	if err := s.commit(ctx, api.State{}); err != nil {
		if ctx.Err() != nil {
			return false // Close does it
		}
		s.env.Log.Warn("cannot record pending file renames; will retry", "after", s.RetryInterval, "err", err)
		return false
	}
	s.closeReady()
	s.reportLost(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.ready) == 0
}

// closeReady closes and renames the files that are ready and whose renaming is
// committed. The removal of their keys goes with the next commit that follows a
// sync of the names. Under closing.
func (s *files) closeReady() {
	s.mu.Lock()
	ready, now := s.ready, time.Now()
	s.ready = nil
	s.mu.Unlock()
	_ = each(len(ready), s.concurrency(1), func(i int) error {
		switch f := ready[i]; {
		case f.awaitsTrailer():
			s.later(f)
			s.poke()
		case f.notBefore.After(now), s.isWithheld(f), !f.renaming && !f.unused() && f.rec.Path != f.rec.Final:
			s.later(f)
		default:
			s.close(f)
		}
		return nil
	})
}

func (s *files) later(f *file) {
	s.mu.Lock()
	s.ready = append(s.ready, f)
	s.mu.Unlock()
}

func (s *files) close(f *file) {
	if f.size > 0 && f.rec.fragmented(f.committed) {
		s.startRepack(f)
		return
	}
	s.closeWriter(f)
	if f.uploading && f.rec.Output != nil { // it is converted already
		s.closed(f, true, s.stores.of(*f.rec.Output).Publish(*f.rec.Output))
		return
	}
	if f.rec.Rows && !f.unused() {
		s.converter.add(f)
		return
	}
	published, err := s.closeFile(f)
	s.closed(f, published, err)
}

// closed forgets f, or has it tried again after an error.
func (s *files) closed(f *file, published bool, err error) {
	if s.inProgress(f, err) || s.settleUpload(f, err) {
		return
	}
	log := s.env.Log.With("file", f.rec.location())
	s.mu.Lock()
	if f.busy = errors.Is(err, ErrBusy); !f.busy {
		f.tries++
	}
	s.mu.Unlock()
	switch {
	case f.busy:
		f.notBefore = time.Now().Add(busyRetry)
		s.later(f)
		s.poke()
	case err == nil && !published:
		s.mu.Lock()
		s.gone = append(s.gone, f.key)
		s.noteFinished(f)
		s.mu.Unlock()
	case err == nil:
		s.mu.Lock()
		s.renamed = append(s.renamed, f.key)
		s.noteFinished(f)
		s.mu.Unlock()
	case s.CloseTries > 0 && f.tries >= s.CloseTries:
		// Its key stays: the next start tries again.
		log.Error("cannot rename in-use file within hdfs.closeTries; will retry at the next start", "tries", f.tries, "err", err)
		s.mu.Lock()
		s.note(f, stuck)
		s.mu.Unlock()
	default:
		log.Warn("cannot rename in-use file; will retry", "after", s.RetryInterval, "err", err)
		f.notBefore = time.Now().Add(s.RetryInterval)
		s.later(f)
		s.poke() // so that the closer sets its clock
	}
}

// unused says that nothing counts in f, a file of this run or a late one: it gets no
// final name, but goes.
func (f *file) unused() bool {
	return f.late || f.name != nil && f.committed == 0 && f.size == 0 && !f.broken && !f.renaming && f.rec.Path != f.rec.Final
}

func (s *files) closeWriter(f *file) {
	if f.w != nil {
		err := f.w.Close()
		s.mu.Lock()
		f.w, f.out, f.leftOpen = nil, nil, errors.Is(err, api.ErrUnavailable)
		s.mu.Unlock()
		s.env.Counters.ConnectionClosed.Add(1)
		if err != nil {
			s.env.Log.Warn("cannot close file; its data is already synced", "file", f.rec.location(), "err", err) // its bytes are synced
		}
	}
}

// closeFile gives the closed file f its final name. published says that the
// backend has a name to sync.
func (s *files) closeFile(f *file) (published bool, err error) {
	if err := s.settleRepack(f); err != nil {
		return false, err
	}
	rec := f.rec
	rec.Length = f.size
	if rec.Path == rec.Final {
		if f.leftOpen { // and no Publish follows that would see to it
			_, err = s.backend.Recover(rec)
		}
		return false, err
	}
	if f.unused() {
		return false, s.backend.Discard(f.rec)
	}
	return true, s.stores.of(rec).Publish(rec)
}

// closeWait bounds how long Close waits for commits.
const closeWait = 10 * time.Second

// Close finishes all files and closes those of which everything is committed.
// What was given up is cut off. The others are left in use: the next start cuts
// and closes them.
func (s *files) Close() error {
	s.stopBy(time.Now().Add(defaultStopTime))
	s.stop()
	<-s.over
	s.closing.Lock()
	defer s.closing.Unlock()
	s.mu.Lock()
	for f := range s.live {
		f.finished = true
		s.cutBack(f)
		s.settle(f)
	}
	for _, f := range s.ready {
		f.notBefore = time.Time{}
	}
	s.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), closeWait)
	defer cancel()
	err := s.commit(ctx, api.State{})
	if err == nil {
		s.closeReady()
		err = s.finishRepacks()
	}
	s.repacker.stop()
	uploads, endUploads, draining := s.closeContext(publishWait)
	defer endUploads()
	if err == nil {
		s.closeBusy()
	}
	s.finishConversions()
	if err == nil {
		s.awaitPublished(uploads, draining)
	}
	s.background.stop()
	if err == nil {
		ctx, cancel := context.WithTimeout(context.Background(), closeWait)
		defer cancel()
		err = s.forget(ctx)
		s.flushCheckpoint(ctx)
	}
	s.mu.Lock()
	kept := len(s.live)
	s.mu.Unlock()
	if kept == 0 {
		s.stores.close() // else a Pending may still sync names
	}
	return err
}

// finishConversions waits for as long as closeContext allows. Under closing, which it releases meanwhile.
func (s *files) finishConversions() {
	s.closing.Unlock()
	defer s.closing.Lock()
	ctx, cancel, _ := s.closeContext(closeWait)
	defer cancel()
	if s.converter.awaitIdle(ctx) != nil || s.converter.problem() != nil || s.rowsWait() {
		s.env.Log.Warn("stopping before all row files are converted; run this sink again, with its name and channel, to publish them",
			"files", ".*"+rowsSuffix+"*", "below", s.stores.at.Store()+s.stores.at.Dir)
	}
	s.converter.stop()
}

// cutBack takes off a file what comes again. Under mu.
func (s *files) cutBack(f *file) {
	if !f.givenUp || f.w == nil || f.broken || f.holds > 0 || !s.env.Replays {
		return
	}
	log := s.env.Log.With("file", f.rec.location(), "size", f.size, "committed", f.committed)
	f.trailer = nil // no Write may follow Undo
	if err := f.w.Undo(f.committed); err != nil {
		log.Error("cannot truncate uncommitted data; will retry at the next start", "err", err)
		return
	}
	log.Info("truncated file to its committed length")
	f.size, f.rec.Events, f.rec.Sum, f.queued = f.committed, f.counted, f.sum, false
	s.dirty = slices.DeleteFunc(s.dirty, func(o *file) bool { return o == f })
}

// forget removes the keys of renamed files. Under closing.
func (s *files) forget(ctx context.Context) error {
	s.mu.Lock()
	renamed := s.renamed
	s.mu.Unlock()
	if err := s.stores.syncNames(); err != nil {
		return err
	}
	s.mu.Lock()
	s.gone = append(s.gone, renamed...)
	s.renamed = s.renamed[len(renamed):]
	s.mu.Unlock()
	return s.commit(ctx, api.State{})
}

// abandon lets go of all files as they are.
func (s *files) abandon() {
	s.stop()
	s.repacker.cancel()
	s.converter.stop()
	<-s.over
	s.repacker.stop()
	defer s.background.stop()
	s.closing.Lock()
	defer s.closing.Unlock()
	s.mu.Lock()
	open := slices.AppendSeq(slices.Clone(s.ready), maps.Keys(s.live))
	_ = each(len(open), s.concurrency(1), func(i int) error {
		if w := open[i].w; w != nil {
			_ = w.Close()
		}
		return nil
	})
	if s.env.Portable {
		s.discardUncommitted()
	}
	s.live, s.ready = map[*file]struct{}{}, nil
	s.mu.Unlock()
	s.stores.close()
}
