package file

import (
	"context"
	"errors"
	"fmt"
	"path"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/sink/api"
)

// outKept is how many bytes all staging buffers together may keep between
// batches.
const outKept = 64 << 20

// write makes the staged files, commits their intents and writes all that is
// staged. After an error nothing that was staged stands in any file, and those
// that had something staged are finished: the sink begins others.
func (s *files) write(ctx context.Context) error {
	trickle := s.load.trickles(time.Now())
	err := s.makeFiles(ctx)
	for _, f := range s.touched {
		if err != nil {
			break
		}
		err = f.flush(ctx)
	}
	if err != nil {
		s.undo()
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, f := range s.touched {
		s.env.Counters.BytesWrote.Add(f.size - f.before)
		f.touched = false
		f.rec.addToSum(f.out)
		if trickle {
			f.addSlack()
		}
		f.rec.Events, f.staged = f.rec.Events+f.staged, 0
		// An empty file waits for no commit: its intent says all about it. That
		// a file is to be renamed is committed with the others' lengths.
		if !f.queued && (f.size != f.before || f.finished && f.rec.Path != f.rec.Final) {
			f.queued = true
			s.dirty = append(s.dirty, f)
		} else if s.settle(f) {
			s.poke()
		}
		if cap(f.out)*len(s.live) > outKept {
			f.out = nil
		}
		f.out = f.out[:0]
	}
	clear(s.touched)
	s.touched = s.touched[:0]
	return nil
}

func (f *file) flush(ctx context.Context) error {
	if len(f.out) == 0 {
		return nil
	}
	n, err := f.w.Write(ctx, f.out)
	f.set.mu.Lock()
	if f.size == 0 {
		f.rec.Head = HeadOf(f.out)
	}
	f.size += int64(n)
	f.set.mu.Unlock()
	return err // names the file
}

// uncreated are the staged files that do not exist yet. Most batches have none.
func (s *files) uncreated() (fresh []*file) {
	for _, f := range s.touched {
		if f.w == nil {
			fresh = append(fresh, f)
		}
	}
	return fresh
}

// makeFiles creates the staged files, empty, and commits their intents. With
// them goes what else waits for a commit.
func (s *files) makeFiles(ctx context.Context) error {
	fresh := s.uncreated()
	if len(fresh) == 0 {
		return nil
	}
	if err := s.createAll(ctx, fresh); err != nil {
		s.env.Counters.ConnectionFailed.Add(1)
		return err
	}
	intents := api.State{}
	for _, f := range fresh {
		intents[f.key] = f.rec.encode()
	}
	s.closing.Lock()
	defer s.closing.Unlock()
	if err := s.commit(ctx, intents); err != nil {
		return fmt.Errorf("record new files in the sink's state: %w", err)
	}
	s.closeReady()
	return nil
}

// commit commits state, the removal of keys that are gone, and that the files
// that are ready are being renamed. Under closing.
func (s *files) commit(ctx context.Context, state api.State) error {
	if err := s.commitTrailers(ctx); err != nil {
		return err
	}
	s.mu.Lock()
	gone := s.gone
	s.gone = nil
	for _, key := range gone {
		state[key] = nil
	}
	var renaming []*file
	for _, f := range s.ready {
		if !f.renaming && !f.unused() && !f.awaitsTrailer() && f.rec.Path != f.rec.Final {
			rec := f.rec
			rec.Length, rec.Renaming = f.committed, true
			state[f.key] = rec.encode()
			renaming = append(renaming, f)
		}
	}
	s.mu.Unlock()
	if len(state) == 0 {
		return nil
	}
	err := s.keep(ctx, state)
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil {
		s.gone = append(gone, s.gone...)
		return err
	}
	for _, f := range renaming {
		f.renaming = true
	}
	return nil
}

// keep commits state, in pieces that the store takes: each key stands for itself.
func (s *files) keep(ctx context.Context, state api.State) error {
	piece := api.State{}
	for key, value := range state {
		if len(piece) == commitFiles {
			if err := s.env.Keep(ctx, piece); err != nil {
				return err
			}
			piece = api.State{}
		}
		piece[key] = value
	}
	return s.env.Keep(ctx, piece)
}

// namesMax bounds how many taken names are passed over for one file.
const namesMax = 10_000

// createAll stages files. Their names are drawn in order, so that the numbers in them follow
// the records: if a Concurrent backend finds one taken, the order may differ.
func (s *files) createAll(ctx context.Context, fresh []*file) error {
	limit := s.concurrency(1)
	var naming sync.Mutex // the files of a bucket share a counter
	var drawn [][2]string
	for i := 0; limit > 1 && i < len(fresh); i++ {
		name, final := fresh[i].name()
		drawn = append(drawn, [2]string{name, final})
	}
	return each(len(fresh), limit, func(i int) error {
		return s.create(ctx, fresh[i], func(try int) (name, final string) {
			if try == 0 && drawn != nil {
				return drawn[i][0], drawn[i][1]
			}
			naming.Lock()
			defer naming.Unlock()
			return fresh[i].name()
		})
	})
}

func (s *files) create(ctx context.Context, f *file, names func(try int) (name, final string)) error {
	at := s.stores.at
	if err := s.converter.awaitRoom(ctx); err != nil {
		return err
	}
	for try := range namesMax {
		name, final := names(try)
		if s.Rows {
			name, final = rowFileNames(final, s.Suffix)
		}
		rec := Record{Store: at.Store(), Dir: at.Dir, Path: path.Clean(name), Final: path.Clean(final), Head: HeadOf(f.out), Rows: s.Rows}
		if at.URL != nil && (!filepath.IsLocal(rec.Path) || !filepath.IsLocal(rec.Final)) { // local files have os.Root
			return fmt.Errorf("file name %q is outside %s", name, at.Store()+at.Dir)
		}
		w, err := s.backend.Stage(ctx, &rec)
		if errors.Is(err, ErrNameTaken) {
			continue
		}
		if err != nil {
			return err
		}
		f.rec = rec
		s.env.Counters.ConnectionCreated.Add(1)
		s.mu.Lock()
		f.w, f.key = w, fileKeyPrefix+strconv.FormatUint(s.next, 10)
		s.next++
		s.live[f] = struct{}{}
		s.note(f, s.standingOfNew)
		s.mu.Unlock()
		return nil
	}
	return fmt.Errorf("create a file in %s: all %d names tried already exist", at.Store()+at.Dir, namesMax)
}

// undo drops all that is staged. Files that had something staged are finished.
func (s *files) undo() {
	if s.OnUndo != nil {
		s.OnUndo()
	}
	for _, f := range s.touched {
		f.out = nil
		if f.w != nil {
			s.undoFile(f)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, f := range s.touched {
		f.touched, f.finished = false, true
		s.settle(f)
	}
	clear(s.touched)
	s.touched = s.touched[:0]
}

func (s *files) undoFile(f *file) {
	var err error
	isNew := f.before == 0 && f.committed == 0 && f.holds == 0 && !f.queued
	if isNew {
		_ = f.w.Close()
		err = s.backend.Discard(f.rec)
		s.mu.Lock()
		f.w = nil
		delete(s.live, f)
		s.noteFinished(f)
		if err == nil { // else the next start finds it by its key
			s.gone = append(s.gone, f.key)
		}
		s.mu.Unlock()
	} else if f.size != f.before {
		f.trailer = nil // no Write may follow Undo
		if err = f.w.Undo(f.before); err == nil {
			s.mu.Lock()
			f.size = f.before
			s.mu.Unlock()
		}
	}
	if err != nil {
		s.env.Log.Error("cannot roll back a failed write; the file is recovered at the next start", "file", f.rec.location(), "err", err)
		s.mu.Lock()
		f.broken = true
		if !isNew {
			s.note(f, stuck)
		}
		s.mu.Unlock()
	}
}
