package file

import (
	"context"
	"errors"
	"slices"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/format"
)

// A trailer is what a serializer writes when a file ends, such as a closing bracket. It
// holds no records, and no batch may follow that would commit it. So it is written once
// all records of the file are committed, and recorded by a commit of its own.

// appendTrailer writes the trailer of a finished file, if it has one, and reports
// whether the file grew. After a failure the file ends with its last record.
func (s *files) appendTrailer(ctx context.Context, f *file, sync bool) bool {
	s.mu.Lock()
	trailer, size := f.trailer, f.size
	f.trailer = nil
	s.mu.Unlock()
	if trailer == nil || f.w == nil {
		return false
	}
	data := trailer()
	if len(data) == 0 {
		return false
	}
	_, err := f.w.Write(ctx, data)
	if err == nil && sync {
		err = f.w.Sync(size + int64(len(data)))
	}
	if err != nil {
		s.env.Log.Warn("cannot write the serializer's trailer; the file ends with its last event", "file", f.rec.location(), "err", errors.Join(err, f.w.Undo(size)))
		return false
	}
	s.env.Counters.BytesWrote.Add(int64(len(data)))
	s.mu.Lock()
	defer s.mu.Unlock()
	f.size += int64(len(data))
	f.rec.addToSum(data)
	return true
}

// commitTrailers writes the trailers of the files that are ready, and commits their new
// lengths. Under closing.
func (s *files) commitTrailers(ctx context.Context) error {
	s.mu.Lock()
	ready := slices.DeleteFunc(slices.Clone(s.ready), func(f *file) bool { return !f.awaitsTrailer() })
	s.mu.Unlock()
	state := api.State{}
	for _, f := range ready {
		// A cancelled write would cost the trailer. The backend bounds its own waits.
		s.appendTrailer(context.WithoutCancel(ctx), f, true)
		if rec := f.rec; f.size != f.committed {
			rec.Length, rec.Renaming = f.size, f.renaming
			state[f.key] = rec.encode()
		}
	}
	if len(state) == 0 {
		return nil
	}
	if err := s.keep(ctx, state); err != nil {
		return err
	}
	for _, f := range ready {
		s.markCommitted(f, f.size)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, f := range ready {
		f.committed = f.size
	}
	return nil
}

// awaitsTrailer says that f, which is ready, cannot be closed before commitTrailers.
func (f *file) awaitsTrailer() bool {
	return f.trailer != nil || f.hasTrailer && f.size != f.committed
}

// sealTrailers is for a portable sink, whose commit covers whole files, trailers included.
func (s *files) sealTrailers() {
	s.mu.Lock()
	dirty := slices.Clone(s.dirty)
	s.mu.Unlock()
	for _, f := range dirty {
		s.appendTrailer(s.converter.ctx, f, false)
	}
}

// endWith makes the End of out, which serves no other file, the trailer of f. It is
// called on any goroutine, after f is finished.
func (f *file) endWith(out format.Serializer) {
	f.trailer, f.hasTrailer = func() []byte { return out.End(nil) }, true
}

// stageEnd stages what out still has for f, except a trailer.
func (f *file) stageEnd(out format.Serializer) {
	if tail := f.tail(); f.hasTrailer {
		*tail = out.Flush(*tail)
	} else {
		*tail = out.End(*tail)
	}
}
