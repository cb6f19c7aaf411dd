package file

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/sluicehq/sluice/actors/sink/api"
)

// pendingFiles is a Pending of files.
type pendingFiles struct {
	set   *files
	files []pendingFile
	gone  []string
}

// pendingFile is a file as it was when the Pending was taken.
type pendingFile struct {
	file    *file
	w       Writer
	rec     Record
	damaged bool
}

func (f *pendingFile) sync() error {
	if f.file.set.env.Portable {
		return f.sealRepacked()
	}
	return f.w.Sync(f.rec.Length)
}

// syncsAtOnce is how many files of one Pending are synced side by side: a disk
// takes several syncs at once better than one after the other.
const syncsAtOnce = 8

func (p *pendingFiles) Sync() (api.State, error) {
	// Only an unavailable store ends the loop: it must not hide a failed fsync.
	errs := make([]error, len(p.files))
	unavailable := each(len(p.files), p.set.concurrency(syncsAtOnce), func(i int) error {
		f := &p.files[i]
		err := f.sync()
		if err != nil {
			err = fmt.Errorf("sync %s: %w", f.rec.location(), err)
		}
		if errors.Is(err, api.ErrUnavailable) {
			return err
		}
		errs[i] = err
		return nil
	})
	if err := cmp.Or(errors.Join(errs...), unavailable); err != nil {
		return nil, err
	}
	if err := p.set.stores.syncNames(); err != nil {
		return nil, err
	}
	if p.set.env.Portable {
		if err := p.offer(); err != nil {
			return nil, err
		}
	}
	state := api.State{}
	for _, key := range p.gone {
		state[key] = nil
	}
	for _, f := range p.files {
		state[f.file.key] = f.rec.encode()
	}
	return state, nil
}

// markCommitted must come before f may close. A portable sink's files are committed whole.
func (s *files) markCommitted(f *file, length int64) {
	s.mu.Lock()
	marker, ok := f.w.(CommitMarker)
	grown := length > f.committed
	s.mu.Unlock()
	if ok && grown && s.env.Replays && !s.env.Portable {
		marker.MarkCommitted(length)
	}
}

func (p *pendingFiles) Committed() {
	s := p.set
	for _, c := range p.files {
		s.markCommitted(c.file, c.rec.Length)
	}
	s.mu.Lock()
	for _, c := range p.files {
		f := c.file
		f.holds--
		if c.rec.Length >= f.committed {
			f.sum = c.rec.Sum
		}
		f.committed, f.counted = max(f.committed, c.rec.Length), max(f.counted, c.rec.Events)
		f.renaming = f.renaming || c.rec.Renaming
		if s.settle(f) && !f.renaming {
			s.poke() // finished since the Pending was taken
		}
	}
	s.mu.Unlock()
	s.closing.Lock()
	defer s.closing.Unlock()
	s.closeReady()
}

// GivenUp notes what the next Close cuts off.
func (p *pendingFiles) GivenUp() {
	p.set.mu.Lock()
	defer p.set.mu.Unlock()
	for _, c := range p.files {
		c.file.holds--
		c.file.givenUp = true
	}
}

// Pending is what was written since the last call, for Durable; nil when there
// is nothing.
func (s *files) Pending() api.Pending {
	if s.env.Portable {
		s.sealTrailers()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.dirty) == 0 {
		return nil
	}
	gone := append(s.gone, s.renamed...) // what is too much goes with the next
	p := &pendingFiles{set: s, gone: gone[:min(len(gone), goneFiles)]}
	for _, f := range s.dirty {
		f.queued = false
		f.holds++
		rec := f.rec
		rec.Length = f.size
		rec.Renaming = f.finished && !f.broken && rec.Path != rec.Final
		p.files = append(p.files, pendingFile{f, f.w, rec, f.broken})
	}
	s.dirty, s.gone, s.renamed = s.dirty[:0], nil, gone[len(p.gone):]
	return p
}
