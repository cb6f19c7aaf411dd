package file

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/format"
)

// Sealer is the Writer of a backend that stages on the node's disk, where
// Location.Portable is set. Seal comes in the place of Sync, once, after the last Write.
// Before it nothing of the file is in the store, and after Close nothing on the disk.
type Sealer interface {
	// Seal puts the first rec.Length bytes into the store without publishing them, and
	// adds to rec what any node needs to Recover and Publish them. Until rec is committed,
	// Discard with the record from Stage removes all of it, also on another node.
	Seal(rec *Record) error
	// ReaderAt reads what was written.
	io.ReaderAt
}

var errDamaged = errors.New("the file was deleted, or a failed write could not be rolled back")

// seal makes a finished file of a portable sink durable in the store. No error stops the
// node: nothing of the file is committed yet, and its records are read again.
func (f *pendingFile) seal() (err error) {
	switch sealer, staged := f.w.(Sealer); {
	case f.damaged:
		err = errDamaged
	case staged && f.rec.Rows:
		err = f.sealConverted(sealer)
	case staged:
		err = sealer.Seal(&f.rec)
	default:
		if err = f.w.Sync(f.rec.Length); err == nil && f.w.Deleted() {
			err = errDamaged
		}
	}
	return asUnavailable(err)
}

func asUnavailable(err error) error {
	if err == nil || errors.Is(err, api.ErrUnavailable) {
		return err
	}
	return fmt.Errorf("%w: %w", api.ErrUnavailable, err)
}

// sealConverted converts a row file before the commit, so that the rows need no upload.
// The result takes its place, under the same key.
func (f *pendingFile) sealConverted(rows Sealer) error {
	s, size := f.file.set, f.rec.Length
	ctx := s.converter.ctx
	out := Record{Store: f.rec.Store, Dir: f.rec.Dir, Events: f.rec.Events, Span: f.rec.Span}
	out.Path, out.Final = outputNames(f.rec)
	w, err := s.backend.Stage(ctx, &out)
	if err != nil {
		return err
	}
	defer func() { _ = w.Close() }() // its bytes are in the store, or do not count
	s.mu.Lock()
	f.file.rec = out
	s.mu.Unlock()
	if err := s.env.Keep(ctx, api.State{f.file.key: out.encode()}); err != nil {
		return err
	}
	if err := s.converter.write(&outputWriter{ctx: ctx, w: w, rec: &out}, rows, size); err != nil {
		return fmt.Errorf("convert the row file: %w", err)
	}
	f.rec = out
	f.rec.Renaming = true
	return w.(Sealer).Seal(&f.rec)
}

// write converts size bytes of rows on the caller's goroutine.
func (c *converter) write(dst io.Writer, rows io.ReaderAt, size int64) error {
	defer c.takeTurn(size)()
	buffered := bufio.NewWriterSize(dst, 256<<10)
	if _, err := format.Convert(buffered, io.NewSectionReader(rows, 0, size), size, size); err != nil {
		return err
	}
	return buffered.Flush()
}

// confirmOwner precedes the commit of finished files. A node that cannot tell whether that
// commit counted has to leave them to the next owner, who may have cleaned up before they
// reached the store. A Keep that succeeds now proves that there is no next owner yet.
func (s *files) confirmOwner() error {
	if !s.env.Portable {
		return nil
	}
	return asUnavailable(s.env.Keep(s.converter.ctx, api.State{}))
}

// offer notes that the sealed files may be committed from now on.
func (p *pendingFiles) offer() error {
	s := p.set
	if err := s.confirmLake(); err != nil {
		return err
	}
	if err := s.confirmOwner(); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, f := range p.files {
		f.file.offered, f.file.rec, f.file.size = true, f.rec, f.rec.Length
	}
	return nil
}

// discardUncommitted removes the closed files that no commit can include. The next owner
// does so too, but a fenced node may have written to the store after that. Under mu.
func (s *files) discardUncommitted() {
	for f := range s.live {
		if f.offered {
			continue
		}
		if err := s.backend.Discard(f.rec); err != nil {
			s.env.Log.Warn("cannot remove uncommitted files; the next run does", "file", f.rec.location(), "err", err)
			return // each further one could wait as long
		}
	}
}

// With api.Env.Portable the next run may be on another node, which cannot finish a file
// of this one. So a commit closes all open files, and happens only when a rolling rule
// asks to close one of them. A file is then either committed whole or not at all, and its
// records are read again.

// generation is what was delivered since the last Pending of a portable sink.
type generation struct {
	began  time.Time
	due    bool // a file is full or finished
	ranges int  // in the spans of its files
}

// uniquePart makes a name one that no other file has had or will have: a portable sink
// removes files by name, also after it was fenced, and does not ask whether a name is free.
func (h *hdfs) uniquePart() string {
	if !h.env.Portable || h.files.Rows { // see rowFileNames
		return ""
	}
	return "-" + token()
}

// nameForFailover leaves room for uniquePart, and gives files an in-use name, since they
// may yet be discarded.
func (h *hdfsSettings) nameForFailover() {
	if h.files.Rows {
		return // see rowFileNames
	}
	h.prefixMax -= len("-") + tokenBytes
	if h.inUsePrefix+h.inUseSuffix == "" {
		h.inUseSuffix = ".tmp"
		h.prefixMax -= len(h.inUseSuffix)
	}
}

// noteDelivery applies the rolling rules to b after a batch.
func (h *hdfs) noteDelivery(b *bucket) {
	b.written = time.Now()
	if h.generation.began.IsZero() {
		h.generation.began = b.written
	}
	h.generation.due = h.generation.due || b.full(&h.hdfsSettings)
}

// CommitAt tells the sink actor when a portable sink's Pending is due; zero for not yet.
func (h *hdfs) CommitAt() (at time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.generation.due || h.generation.began.IsZero() { // the latter: only dead letters
		return h.started
	}
	if h.rollInterval > 0 {
		at = h.generation.began.Add(h.rollInterval)
	}
	for e := h.used.Back(); e != nil && h.idleTimeout > 0; e = e.Prev() {
		if b := e.Value.(*bucket); b.file != nil {
			if idle := b.written.Add(h.idleTimeout); at.IsZero() || idle.Before(at) {
				at = idle
			}
			break
		}
	}
	return at
}

// endGeneration finishes all files.
func (h *hdfs) endGeneration() {
	for _, b := range h.buckets {
		h.finish(b)
		h.drop(b)
	}
	h.generation = generation{}
}
