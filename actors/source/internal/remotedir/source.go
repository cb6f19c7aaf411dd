// Package remotedir is the spooldir source for a directory in HDFS or an S3 store.
//
// Unlike a local spool directory, such a directory is usually an archive that others
// read too. So by default no file is changed: its checkpoint says that it was read, and
// is kept for as long as the file is there.
package remotedir

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"math"
	"path"
	"slices"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/batching"
	"github.com/sluicehq/sluice/actors/source/internal/deserializer"
	"github.com/sluicehq/sluice/actors/source/internal/fileio"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/persistence/record"
)

var retry = backoff.Policy{Min: 500 * time.Millisecond, Max: 30 * time.Second}

// attemptsInOrder is how often a file may fail in the store before later ones go first.
const attemptsInOrder = 3

// A checkpoint's Pos is twice the deserializer's position, plus one at the end of the file.
func isEnd(at api.Checkpoint) bool { return at.Pos%2 == 1 }

type source struct {
	api.Readiness
	api.Problems
	config
	log      *slog.Logger
	counters *api.Counters
	connect  func() (Store, error)
	store    Store
	files    map[string]*progress // by stream
	earlier  map[string][]string  // see earlierStreams; as of the last listing

	settled sync.Map // streams whose end is in the channels
}

// progress is what the source knows of a file that it has begun.
type progress struct {
	at       []api.Checkpoint // emitted, lowest first; see api.Env.Checkpoints
	failures int              // of the store, in a row
	rejected bool             // its content cannot be read

	seen       time.Time // first, in this run; zero for a file of an earlier one
	withinLine bool      // see awaitsRestOfLine
}

func (p *progress) done() bool { return len(p.at) > 0 && isEnd(p.at[0]) }

func newSource(c config, env api.Env, connect func() (Store, error)) *source {
	s := &source{config: c, log: env.Log, counters: env.Counters, connect: connect, files: map[string]*progress{}}
	for stream, at := range env.Checkpoints {
		if s.files[stream] = (&progress{at: at}); s.files[stream].done() {
			s.settled.Store(stream, true)
		}
	}
	return s
}

func (s *source) Settled(at api.Checkpoint) {
	if isEnd(at) {
		s.settled.Store(at.Stream, true)
	}
}

// Verify lists the directory.
func (s *source) Verify(ctx context.Context) error {
	store, err := s.connect()
	if err != nil {
		return err
	}
	defer store.Close()
	switch err := store.List(ctx, s.dir, func(Entry) error { return fs.SkipAll }); {
	case errors.Is(err, fs.SkipAll):
		return nil
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%w; correct spoolDir, or create the directory", err)
	default:
		return err
	}
}

func (s *source) Run(ctx context.Context, out api.Out) (err error) {
	s.SetReady() // a store that cannot be read is a problem to show, not a failed deployment
	if s.store, err = s.connect(); err != nil {
		return err
	}
	defer s.store.Close()
	for failures := 0; ; {
		pause := s.pollDelay
		err := s.poll(ctx, out)
		if ctx.Err() != nil {
			return nil
		}
		s.Report("store", err)
		if err == nil {
			failures = 0
		} else {
			pause = retry.Delay(failures)
			failures++
			s.counters.EventReadFail.Add(1)
			s.log.Warn("cannot read from the remote directory; retrying", "err", err, "in", pause)
		}
		if !backoff.Sleep(ctx, pause) {
			return nil
		}
	}
}

// poll lists the directory, and reads what is new in it.
func (s *source) poll(ctx context.Context, out api.Out) error {
	l, err := s.list(ctx)
	if err != nil {
		return err
	}
	s.Report("store", nil)
	s.earlier = s.earlierStreams(l)
	for stream := range s.files {
		if !s.isGone(l, stream) {
			continue
		}
		if name, _, _ := parseStream(stream); slices.Contains(s.earlier[name], stream) {
			s.Report(stream, nil)
		} else if err := s.forget(ctx, out, stream); err != nil {
			return err
		}
	}
	var next, last []Entry
	for _, file := range l.wanted {
		switch p := s.files[s.stream(file)]; {
		case p == nil, !p.done() && !p.rejected && p.failures < attemptsInOrder:
			next = append(next, file)
		case p.done():
			s.complete(ctx, out, file)
		case !p.rejected:
			last = append(last, file)
		}
	}
	queue := append(next, last...)
	for i, file := range queue {
		if err := s.take(ctx, out, file, len(queue)-i-1); err != nil && (i < len(next) || ctx.Err() != nil) {
			return err
		}
	}
	return nil
}

// take reads a file and returns only errors of the store or of ctx.
func (s *source) take(ctx context.Context, out api.Out, file Entry, waiting int) error {
	stream, name := s.stream(file), s.origin+file.Path
	if s.files[stream] == nil {
		s.files[stream] = &progress{seen: time.Now()}
	}
	p := s.files[stream]
	err := s.read(ctx, out, file, p)
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case err == nil:
		s.log.Info("file read", "file", name, "waiting", waiting)
	case errors.Is(err, ErrBeingWritten), errors.Is(err, fs.ErrNotExist): // the next listing tells
	case errors.As(err, new(storeError)):
		err = fmt.Errorf("read %q: %w", name, err)
		if p.failures++; p.failures >= attemptsInOrder {
			s.Report(stream, err)
		}
		return err
	default:
		p.rejected = true
		s.counters.EventReadFail.Add(1)
		s.log.Error("cannot read file; skipping it until it changes or the source restarts", "file", name, "err", err)
		s.Report(stream, fmt.Errorf("skipped %q: %w", name, err))
		return nil
	}
	s.Report(stream, nil)
	return nil
}

// read emits a file from where p says.
func (s *source) read(ctx context.Context, out api.Out, file Entry, p *progress) (err error) {
	c := newContent(ctx, s.store, file)
	defer func() {
		c.Close()
		if err != nil && c.failed != nil {
			err = c.failed
		}
	}()
	if file.Size == 0 { // nothing is downloaded, which would show a writer
		if err := unchanged(ctx, s.store, file); err != nil {
			return storeError{err}
		}
	}
	if s.awaitsRestOfLine(file, p, c) {
		return ErrBeingWritten
	}
	split := sync.OnceFunc(func() {
		s.log.Warn(s.deserializing.SplitWarning(), "file", s.origin+file.Path)
	})
	truncated := func(int64) {
		s.counters.Truncated.Add(1)
		split()
	}
	d, err := s.deserializing.Open(ctx, file.Path, deserializer.SpooledFile{R: c, Size: file.Size, Log: s.log, Truncated: truncated})
	if err != nil {
		return err
	}
	defer d.Close()
	var from api.Checkpoint
	if p.begun() {
		from = p.at[0]
	} else if from, err = s.deliveredEarlier(file, d); err != nil {
		return err
	}
	if err := d.Seek(from.Pos / 2); err != nil {
		return err
	}
	read := readBefore(from)
	_, ahead := batching.Resume(p.at)
	for stream := s.stream(file); !p.done(); {
		pos, _ := d.Place()
		batch, err := d.Next(s.batchSize, ahead.Limit(2*pos, math.MaxUint64)/2)
		if err != nil {
			return err
		}
		pos, _ = d.Place()
		at := api.Checkpoint{Stream: stream, Pos: 2 * pos}
		if d.AtEnd() {
			at.Pos++
		} else if batch == nil {
			return errors.New("the file ends before its last record")
		}
		if batch == nil {
			batch = record.NewSlab(0)
		}
		if d.Text != nil {
			if read, err = read.Extend(d.Text, int64(pos)); err != nil {
				batch.Release()
				return err
			}
			at.Data, _ = json.Marshal(checkpointData{Read: read}) // numbers only
		}
		s.setHeaders(batch, file)
		if err := out.Emit(ctx, batch, at); err != nil {
			return err
		}
		for len(p.at) > 0 && p.at[0].Pos <= at.Pos {
			p.at = p.at[1:]
		}
		p.at, p.failures = append([]api.Checkpoint{at}, p.at...), 0
	}
	return nil
}

func (s *source) setHeaders(batch *record.Slab, file Entry) {
	batch.SetTime(time.Now().UnixMilli())
	if s.fileHeader != "" {
		batch.SetCommon(s.fileHeader, []byte(s.origin+file.Path))
	}
	if s.basenameHeader != "" {
		batch.SetCommon(s.basenameHeader, []byte(path.Base(file.Path)))
	}
}

// complete deletes or renames a file, if a policy asks for that, once the channels have it.
func (s *source) complete(ctx context.Context, out api.Out, file Entry) {
	stream := s.stream(file)
	if _, settled := s.settled.Load(stream); !settled || !s.delete && !s.rename {
		return
	}
	err := unchanged(ctx, s.store, file)
	switch {
	case errors.Is(err, ErrBeingWritten), errors.Is(err, fs.ErrNotExist):
		return
	case err == nil && s.delete:
		err = s.store.Delete(ctx, file.Path)
	case err == nil:
		err = s.store.Rename(ctx, file.Path, file.Path+s.suffix)
	}
	if err != nil {
		s.Report(stream, fmt.Errorf("%q was read, but cannot be deleted or renamed: %w", s.origin+file.Path, err))
		return
	}
	_ = s.forget(ctx, out, stream) // after a stop, the next run finds the file gone
}

func (s *source) forget(ctx context.Context, out api.Out, stream string) error {
	begun := len(s.files[stream].at) > 0
	delete(s.files, stream)
	s.settled.Delete(stream)
	s.Report(stream, nil)
	if !begun {
		return nil
	}
	// Anew, or the channels would skip a file of an earlier run that gets its name back.
	return out.Emit(ctx, record.NewSlab(0), api.Checkpoint{Stream: stream, Gone: true, Anew: true})
}

// openAgeMax is the age beyond which no file is suspected of having an unseen writer.
const openAgeMax = 24 * time.Hour

// content is one attempt to read a file.
type content struct {
	fileio.Window
	failed error // see download
}

func newContent(ctx context.Context, store Store, file Entry) *content {
	c := new(content)
	c.Seeks = true
	c.Open = func(offset int64) (io.ReadCloser, error) {
		return &download{ctx: ctx, store: store, file: file, offset: offset, failed: &c.failed}, nil
	}
	return c
}

// awaitsRestOfLine says that file may have a writer that the store does not show, in the middle
// of a line. The time of an open file stands still, so it counts from when it was first seen.
func (s *source) awaitsRestOfLine(file Entry, p *progress, c *content) bool {
	if !s.writersUnknown || time.Since(file.Modified) >= openAgeMax || time.Since(p.seen) >= deserializer.QuietWithinLine(s.quiet) {
		return false
	}
	p.withinLine = p.withinLine || s.deserializing.EndsWithinLine(file.Path, c, file.Size)
	return p.withinLine
}
