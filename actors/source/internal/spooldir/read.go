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
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/batching"
	"github.com/sluicehq/sluice/actors/source/internal/deserializer"
	"github.com/sluicehq/sluice/actors/source/internal/fileio"
	"github.com/sluicehq/sluice/persistence/record"
)

// readFile emits a file from where it was settled. What is wrong with the file
// ends nothing but the file.
func (s *spooldir) readFile(ctx context.Context, out api.Out, f *spoolFile) error {
	s.mu.Lock()
	s.hold(f)
	s.mu.Unlock()
	defer s.noteRead(f, f.size)
	stored := s.stored[f.stream]
	if len(stored) > 0 {
		f.last = stored[0]
		var d spoolData
		// While the channels differ, or at the beginning, the lowest is not at the
		// end, whatever the data say.
		if len(stored) == 1 && f.last.Pos > 0 && json.Unmarshal(f.last.Data, &d) == nil && (d.Done || d.Aside) {
			if d.Aside {
				f.aside = errors.New("rejected in an earlier run; see the log of that run")
			}
			delete(s.stored, f.stream)
			s.finished(f)
			return nil
		}
	}
	err := s.readRecords(ctx, out, f, stored)
	if errors.Is(err, errNotReady) {
		s.mu.Lock()
		s.letGo(f)
		s.mu.Unlock()
		return nil
	}
	delete(s.stored, f.stream)
	s.list.read = true
	if err == nil || ctx.Err() != nil {
		return err
	}
	if errors.Is(err, fs.ErrNotExist) && s.wasMarked(f) {
		return nil
	}
	s.counters.EventReadFail.Add(1)
	if bad := (*deserializer.MalformedError)(nil); errors.As(err, &bad) {
		s.counters.Malformed.Add(1)
	}
	if errors.Is(err, deserializer.ErrPlugin) {
		return err
	}
	if s.compat {
		return fmt.Errorf("%s: %w", f.rel, err)
	}
	if errors.Is(err, fs.ErrNotExist) {
		s.log.Warn("file was removed before it was read", "file", f.rel)
		return s.drop(ctx, out, f)
	}
	return s.putAside(ctx, out, f, err)
}

// putAside says durably that a file cannot be read to its end; the keeper then
// moves it away, when everything before is settled.
func (s *spooldir) putAside(ctx context.Context, out api.Out, f *spoolFile, err error) error {
	f.aside = err
	data, _ := json.Marshal(spoolData{Aside: true, Completion: s.finish(f)})
	return s.emit(ctx, out, record.NewSlab(0), api.Checkpoint{Stream: f.stream, Pos: f.last.Pos + 1, Data: data})
}

// wasMarked says that f is not there since the keeper is done with it, and that
// the listing which named it is older than that.
func (s *spooldir) wasMarked(f *spoolFile) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.marked[f.stream] {
		s.letGo(f)
	}
	return s.marked[f.stream]
}

// drop forgets a file that is not there.
func (s *spooldir) drop(ctx context.Context, out api.Out, f *spoolFile) error {
	s.mu.Lock()
	s.letGo(f)
	s.mu.Unlock()
	return s.emit(ctx, out, record.NewSlab(0), api.Checkpoint{Stream: f.stream, Gone: true})
}

func (s *spooldir) readRecords(ctx context.Context, out api.Out, f *spoolFile, stored []api.Checkpoint) error {
	file, err := s.open(f)
	if errors.Is(err, deserializer.ErrChanged) {
		return errNotReady // since the listing; the next one has it as it is now
	}
	if err != nil {
		return err
	}
	defer file.Close()
	if err := s.awaitWriters(f, file); err != nil {
		return err
	}
	next, ahead := batching.Resume(stored)
	if next > 0 {
		s.log.Info("resuming a file at sluice's checkpoint; sluice source rewind has it read again", "file", f.rel, "at", next)
	}
	if f.receipt != nil {
		delivered, err := f.receipt.resumeAt(file)
		if err != nil {
			return err
		}
		if !f.receipt.covers(f) {
			s.log.Warn("file changed after it was completed; reading the new data", "file", f.rel, "from", delivered, "size", f.size)
		}
		next = max(next, delivered)
	}
	if f.size == 0 {
		return s.emitEmpty(ctx, out, f)
	}
	if f.sum, err = contentSum(file, f.size); err != nil {
		return err
	}
	d, err := s.read.Open(ctx, f.rel, deserializer.SpooledFile{R: file, Path: filepath.Join(s.dir, f.rel), Size: f.size, Compat: s.compat, Log: s.log, Truncated: func(pos int64) {
		s.counters.Truncated.Add(1)
		s.once("long "+f.stream, s.read.SplitWarning(), "file", f.rel, "at", pos)
	}})
	if err != nil {
		return err
	}
	defer d.Close()
	if err := d.Seek(next); err != nil {
		return err
	}
	if err := s.seekFlume(d, f, next); err != nil {
		return err
	}
	for {
		pos, offset := d.Place()
		s.noteRead(f, offset)
		batch, err := d.Next(s.batchSize, ahead.Limit(pos, ^uint64(0)))
		if err != nil {
			return err
		}
		if batch == nil && !d.AtEnd() {
			return deserializer.ErrChanged // shorter than it was
		}
		if batch == nil {
			batch = record.NewSlab(0)
		}
		if err := s.emitBatch(ctx, out, f, d, batch); err != nil || d.AtEnd() {
			return err
		}
	}
}

// SeekFlume goes on where Flume stopped, if it read on in this file.
func (s *spooldir) seekFlume(d deserializer.Deserializer, f *spoolFile, next uint64) error {
	if s.meta.file == "" || filepath.Clean(s.meta.file) != filepath.Join(s.dir, f.rel) {
		return nil
	}
	offset := s.meta.offset
	s.meta = flumeMeta{}
	if err := d.SeekFlume(offset); err != nil {
		return err
	}
	if pos, _ := d.Place(); pos >= next {
		return nil
	}
	return d.Seek(next)
}

// emitBatch sends a batch on its way, with the headers of its file.
func (s *spooldir) emitBatch(ctx context.Context, out api.Out, f *spoolFile, d deserializer.Deserializer, batch *record.Slab) error {
	pos, flume := d.Place()
	data := spoolData{Done: d.AtEnd(), Sum: f.sum}
	if flume != int64(pos) {
		data.Flume = cmp.Or(flume, -1)
	}
	if data.Done {
		data.Completion = s.finish(f)
		pos++ // the end is a place of its own, also of an empty file
	}
	at := api.Checkpoint{Stream: f.stream, Pos: pos}
	if data != (spoolData{}) {
		at.Data, _ = json.Marshal(data)
	}
	batch.SetTime(time.Now().UnixMilli())
	s.dress(batch, f)
	return s.emit(ctx, out, batch, at)
}

// emitEmpty makes one empty record of an empty file, as Flume does.
func (s *spooldir) emitEmpty(ctx context.Context, out api.Out, f *spoolFile) error {
	batch := record.NewSlab(batching.Headroom)
	batch.SetTime(time.Now().UnixMilli())
	if f.receipt == nil {
		batch.Mark(0, 0)
	}
	s.dress(batch, f)
	data, _ := json.Marshal(spoolData{Done: true, Completion: s.finish(f)})
	return s.emit(ctx, out, batch, api.Checkpoint{Stream: f.stream, Pos: 1, Data: data})
}

func (s *spooldir) dress(batch *record.Slab, f *spoolFile) {
	if s.fileHeader != "" {
		batch.SetCommon(s.fileHeader, []byte(filepath.Join(s.dir, f.rel)))
	}
	if s.baseHeader != "" {
		batch.SetCommon(s.baseHeader, []byte(filepath.Base(f.rel)))
	}
}

func (s *spooldir) emit(ctx context.Context, out api.Out, batch *record.Slab, at api.Checkpoint) error {
	s.mu.Lock()
	s.emitted++
	if f := s.files[at.Stream]; f != nil {
		f.last = at
	}
	s.mu.Unlock()
	err := out.Emit(ctx, batch, at)
	if err != nil {
		s.mu.Lock()
		s.emitted--
		s.mu.Unlock()
	}
	return err
}

// open opens a file and sees that it is the one that was listed. A pipe or a
// link that took its place is not read and does not stop the source.
func (s *spooldir) open(f *spoolFile) (*os.File, error) {
	before, link, err := s.links.stat(s.root, f.rel)
	if err != nil {
		return nil, err
	}
	if !before.Mode().IsRegular() {
		return nil, fmt.Errorf("not a regular file (%v)", before.Mode().Type())
	}
	file, err := openSpooled(s.root, f.rel, link)
	if err != nil {
		return nil, err
	}
	info, err := file.Stat()
	if err == nil && !f.is(info) {
		err = deserializer.ErrChanged
	}
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

// is says whether info is still the file that was listed, unchanged.
func (f *spoolFile) is(info fs.FileInfo) bool {
	id, ok := fileio.IDOf(info)
	return ok && id == f.id && info.Size() == f.size && info.ModTime().Equal(f.mtime)
}
