package file

import (
	"errors"
	"io"
	"sync"

	"github.com/sluicehq/sluice/actors/sink/internal/format"
)

// sealRepacked is seal, with a repack first if the file is fragmented. That precedes the commit,
// so other nodes and the lake's checkpoint know only of one committed file.
func (f *pendingFile) sealRepacked() error {
	s, original := f.file.set, f.rec
	f.rec.Packing, f.rec.Slack = format.Packing{}, 0
	if f.damaged || !original.fragmented(original.Length) {
		return f.seal()
	}
	if sealer, ok := f.w.(Sealer); ok {
		// The copy has the same key, so the committed intent covers its upload.
		out, err := s.repackNow(original, sealer, func(*Record) error { return nil })
		if err != nil {
			return f.seal()
		}
		f.rec = out
		return nil
	}
	if err := f.seal(); err != nil {
		return err
	}
	return asUnavailable(f.replaceSynced(original))
}

// replaceSynced fails only if neither the original nor its copy can be committed by itself.
func (f *pendingFile) replaceSynced(original Record) error {
	s := f.file.set
	open, ok := f.w.(io.ReaderAt)
	if !ok {
		if err := f.closeEarly(); err != nil {
			return err
		}
	}
	intent := f.rec.uncommitted()
	out, err := s.repackNow(original, open, func(out *Record) error {
		intent.Output = out
		return s.keepRecord(f.file.key, intent)
	})
	if err != nil {
		if intent.Output == nil {
			return nil
		}
		return s.backend.Discard(*intent.Output)
	}
	if err = s.checkHeld(out, original); err == nil {
		err = s.backend.(Replacer).Replace(original, out)
	}
	if err != nil {
		return errors.Join(err, s.backend.Discard(out))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	f.rec, f.file.rec = out, out
	return nil
}

// repackNow is writeRepacked on the caller's goroutine. It logs its error.
func (s *files) repackNow(original Record, open io.ReaderAt, staged func(*Record) error) (Record, error) {
	defer s.repacker.takeTurn(original.Length)()
	out, err := s.writeRepacked(s.repacker.ctx, original, open, staged)
	if err != nil {
		s.logNotRepacked(original, err)
	}
	return out, err
}

// closeEarly closes the file before its commit, since only then can it be reread.
func (f *pendingFile) closeEarly() error {
	w := closedOnce{f.w, sync.OnceValue(f.w.Close)}
	s := f.file.set
	s.mu.Lock()
	f.file.w = w
	s.mu.Unlock()
	return w.Close()
}

type closedOnce struct {
	Writer
	close func() error
}

func (w closedOnce) Close() error { return w.close() }
