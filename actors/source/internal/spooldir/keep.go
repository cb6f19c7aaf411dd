package spooldir

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/deserializer"
	"github.com/sluicehq/sluice/actors/source/internal/fileio"
	"github.com/sluicehq/sluice/actors/source/internal/writers"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/record"
)

// Settled notes what is safe; the keeper acts on it, or, after the end of Run,
// Settled itself.
func (s *spooldir) Settled(at api.Checkpoint) {
	s.mu.Lock()
	s.settled++
	var d spoolData
	f := s.files[at.Stream]
	if f != nil {
		if at.Data != nil {
			_ = json.Unmarshal(at.Data, &d) // our own, of this run
		}
		if d.Done || d.Aside {
			s.done = append(s.done, f)
		} else {
			s.at = flumeMeta{file: filepath.Join(s.dir, f.rel), offset: d.byteOffset(at.Pos)}
		}
	}
	stopped, last := s.stopped, s.settled >= s.emitted
	s.mu.Unlock()
	if !stopped {
		s.wake()
		return
	}
	s.markDone()
	if last {
		s.writeMeta()
		s.root.Close()
	}
}

func (s *spooldir) wake() { task.Notify(s.kick) }

// finished hands a file that needs no more reading to the keeper.
func (s *spooldir) finished(f *spoolFile) {
	s.mu.Lock()
	s.done = append(s.done, f)
	s.mu.Unlock()
	s.wake()
}

// keep marks what is done, as it is settled, and writes Flume's file of
// progress at most once a second, until stop is closed.
func (s *spooldir) keep(ctx context.Context, out api.Out, stop <-chan struct{}) {
	meta := time.NewTicker(time.Second)
	defer meta.Stop()
	for {
		select {
		case <-stop:
			s.lastRites()
			return
		case <-meta.C:
			s.writeMeta()
		case <-s.kick:
		}
		for _, f := range s.markDone() {
			// An error is ctx's: the next start sees that the file is gone.
			if s.emit(ctx, out, record.NewSlab(0), api.Checkpoint{Stream: f.stream, Gone: true}) != nil {
				break
			}
		}
	}
}

// lastRites marks what is done by now; what is settled later is Settled's.
func (s *spooldir) lastRites() {
	for {
		s.markDone()
		s.writeMeta()
		s.mu.Lock()
		s.stopped = len(s.done) == 0
		stopped, last := s.stopped, s.settled >= s.emitted
		s.mu.Unlock()
		if stopped {
			if last {
				s.root.Close()
			}
			return
		}
	}
}

// markDone does with all files that are settled what the policies say, and
// answers those whose streams are at an end.
func (s *spooldir) markDone() (gone []*spoolFile) {
	s.mu.Lock()
	done := s.done
	s.done = nil
	s.mu.Unlock()
	for _, f := range done {
		ended := s.mark(f)
		s.mu.Lock()
		if s.at.file == filepath.Join(s.dir, f.rel) {
			s.at = flumeMeta{}
		}
		if ended {
			s.letGo(f)
			s.noteMarked(f.stream)
			if s.begun[f.stream] {
				s.ended[f.stream]++
			}
			gone = append(gone, f)
		}
		none := s.at.file == ""
		s.mu.Unlock()
		if none {
			os.Remove(s.metaPath())
			s.metaWritten = flumeMeta{}
		}
	}
	ok := s.synced(s.changed)
	clear(s.changed)
	if !ok {
		return nil
	}
	s.marks.advance(gone)
	return gone
}

// synced makes durable where files went: a file that has its old name back after a
// power cut would be read again, had its checkpoint gone before. It says whether
// that may go.
func (s *spooldir) synced(dirs map[string]bool) bool {
	for dir := range dirs {
		if err := fileio.SyncDir(dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
			s.once("sync "+dir, "cannot fsync directory; keeping the checkpoints of its files", "dir", dir, "err", err)
			return false
		}
	}
	return true
}

// changes notes the directory of path, whose entry is about to change.
func (s *spooldir) changes(path string) { s.changed[filepath.Dir(path)] = true }

// markedMax bounds what is remembered of files that were marked lately.
const markedMax = 1024

// noteMarked remembers that the keeper is done with a stream: a listing made a
// moment before may still name its file. s.mu is held.
func (s *spooldir) noteMarked(stream string) {
	if len(s.marked) >= markedMax {
		clear(s.marked)
	}
	s.marked[stream] = true
}

// mark marks one file as done. It answers false when the file has to stay as
// it is and must not be read again.
func (s *spooldir) mark(f *spoolFile) bool {
	err := f.aside
	if err == nil {
		err = s.complete(f)
	}
	switch {
	case err == nil:
		s.Report("marking", nil)
		s.log.Info("file completed", "file", f.rel)
		return true
	case errors.Is(err, fs.ErrNotExist):
		s.log.Warn("file was read completely, but another process removed it before it was marked completed", "file", f.rel)
		return true
	case s.compat:
		select {
		case s.fatal <- fmt.Errorf("%s: %w", f.rel, err):
		default:
		}
		return false
	}
	return s.moveAside(f, err)
}

// complete does what the policies say with a file that was read to its end.
func (s *spooldir) complete(f *spoolFile) error {
	info, _, err := s.links.stat(s.root, f.rel)
	if err != nil {
		return err
	}
	if id, ok := fileio.IDOf(info); !ok || id != f.id {
		return fmt.Errorf("replaced by another file: %w", fs.ErrNotExist)
	}
	if !f.is(info) {
		return deserializer.ErrChanged
	}
	file, err := s.open(f)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	w := s.writersOf(f, file)
	f.unknown = w == writers.Unknown && s.quiet > 0
	switch {
	case s.usesMarkers(), w == writers.Open, s.delete && f.unknown && time.Since(f.mtime) < deleteAfter, !s.delete && s.isCompleted(f.rel):
		// It stays where it is, and a later listing finds what is added.
		return s.writeReceipt(f, f.rel, file)
	case s.delete:
		// Hidden first: once it has no name, what a writer adds cannot be kept.
		if err := s.rename(f, file, filepath.Join(filepath.Dir(f.rel), fmt.Sprintf(".sluice-deleting-%d", f.id.Inode))); err != nil {
			return err
		}
		return s.root.Remove(f.movedTo)
	}
	if _, err := s.root.Lstat(f.rel + s.suffix); err == nil {
		return fmt.Errorf("%s already exists; spooled file names must be unique", f.rel+s.suffix)
	}
	if err := s.rename(f, file, f.rel+s.suffix); err != nil || !f.unknown {
		return err
	}
	return s.writeReceipt(f, f.movedTo, file)
}

// rename gives f, which is open as file, another name, and sees that no writer came
// in between.
func (s *spooldir) rename(f *spoolFile, file *os.File, to string) error {
	s.changes(filepath.Join(s.dir, f.rel))
	if err := s.root.Rename(f.rel, to); err != nil {
		return err
	}
	f.movedTo = to
	s.dropReceipt(f.rel)
	open := probeLease(file) == writers.Open
	info, _, err := s.links.stat(s.root, to)
	if err == nil && (open || !f.is(info)) {
		return deserializer.ErrChanged
	}
	return err
}

// moveAside moves a file that breaks the rules of the directory out of the way:
// where Flume would stop for good, the source goes on without it.
func (s *spooldir) moveAside(f *spoolFile, why error) bool {
	s.counters.GenericProcessingFail.Add(1)
	aside := filepath.Join(s.trackerDir, "aside")
	err := os.MkdirAll(aside, 0o755)
	from, to := filepath.Join(s.dir, cmp.Or(f.movedTo, f.rel)), freeName(filepath.Join(aside, strings.ReplaceAll(f.rel, "/", "_")))
	if err == nil {
		for _, path := range []string{from, to, aside, s.trackerDir} {
			s.changes(path)
		}
		err = os.Rename(from, to)
	}
	if errors.Is(err, fs.ErrNotExist) {
		s.log.Warn("file could not be processed, and another process removed it", "file", f.rel, "why", why)
		return true
	}
	if err != nil {
		s.mu.Lock()
		f.aside = why
		s.mu.Unlock()
		s.Report("marking", fmt.Errorf("cannot mark %s completed or move it aside: %w", f.rel, errors.Join(why, err)))
		s.log.Error("cannot process spooled file or move it aside; skipping it", "file", f.rel, "why", why, "err", err)
		return false
	}
	s.log.Error("cannot process spooled file; moved aside", "file", f.rel, "why", why, "to", to)
	return true
}

// writeMeta writes Flume's file of progress if it would change.
func (s *spooldir) writeMeta() {
	s.mu.Lock()
	at := s.at
	s.mu.Unlock()
	if at.file == "" || at == s.metaWritten {
		return
	}
	text, err := at.encode()
	if err == nil {
		err = s.wrote.Write(s.metaPath(), text)
	}
	if err != nil {
		s.once("meta", "cannot write Flume's tracker file; sluice's checkpoints are not affected", "err", err)
		return
	}
	s.metaWritten = at
}
