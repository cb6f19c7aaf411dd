package file

import (
	"errors"
	"fmt"

	"github.com/sluicehq/sluice/actors/sink/api"
)

// Sealer is a Writer whose synced bytes are on this node's disk. Where Location.Portable
// is set, Seal comes in the place of Sync, once, after the last Write.
type Sealer interface {
	// Seal puts the first rec.Length bytes into the store without publishing them, and
	// adds to rec what any node needs to Recover and Publish them. If Seal fails, or rec
	// is never committed, Discard with the record from Stage removes all of it, also on
	// another node.
	Seal(rec *Record) error
}

var errDamaged = errors.New("the file was deleted, or a failed write could not be rolled back")

// seal makes a finished file of a portable sink durable in the store. No error stops the
// node: nothing of the file is committed yet, and its records are read again.
func (f *pendingFile) seal() (err error) {
	if sealer, ok := f.w.(Sealer); f.damaged {
		err = errDamaged
	} else if ok {
		err = sealer.Seal(&f.rec)
	} else if err = f.w.Sync(f.rec.Length); err == nil && f.w.Deleted() {
		err = errDamaged
	}
	if err != nil && !errors.Is(err, api.ErrUnavailable) {
		err = fmt.Errorf("%w: %w", api.ErrUnavailable, err)
	}
	return err
}

// offer notes that the state of p may be committed from now on.
func (p *pendingFiles) offer() {
	p.set.mu.Lock()
	defer p.set.mu.Unlock()
	for _, f := range p.files {
		f.file.offered, f.file.rec = true, f.rec
	}
}

// discardUncommitted removes the closed files that no commit can include. The next owner
// does so too, but a fenced node may have written to the store after that. Under mu.
func (s *files) discardUncommitted() {
	for f := range s.live {
		if f.offered && !f.givenUp {
			continue
		}
		if err := s.backend.Discard(f.rec); err != nil {
			s.env.Log.Warn("cannot remove uncommitted files; the next run does", "file", f.rec.location(), "err", err)
			return // each further one could wait as long
		}
	}
}
