package segment

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"
)

const (
	// spanTimeout bounds how long a Span is good, and so how long it keeps a deleted file.
	spanTimeout = 5 * time.Second
	// recheckAfter is how old the last look at a span's file and pages may be at a send.
	recheckAfter = 10 * time.Millisecond
)

var (
	// ErrStale says that the bytes of a Span can no longer be taken as verified.
	ErrStale = errors.New("the bytes were verified too long ago, or were changed or evicted since")
	// ErrSending says that a socket may still refer to bytes that Punch would zero.
	ErrSending = errors.New("the segment is being sent")
)

// Span is a verified range of a segment file, which the kernel can send from the page
// cache. It keeps the file open and unpunched until Release. It is not safe for
// concurrent use.
type Span struct {
	log      *Log
	file     *file
	from, to int64
	epoch    uint64 // of the file's view when the range was verified
	made     time.Time
	checked  time.Time
}

// EnableZeroCopy allows Pin, or says why it cannot.
func (s *Files) EnableZeroCopy() error {
	err := canZeroCopy()
	s.zeroCopy.Store(err == nil)
	return err
}

func (l *Log) zeroCopy() bool { return l.opt.Cipher == nil && l.files.zeroCopy.Load() }

func (p Place) end() int64 { return p.Offset + int64(p.Bytes) }

// Adjacent is how many of places, from the first on, can be one Span.
func Adjacent(places []Place) int {
	n := 1
	for n < len(places) && adjacent(places[n-1], places[n]) {
		n++
	}
	return n
}

// Pin verifies the payloads at places, which are Adjacent, and keeps no copy. With
// trust it skips those that were written or verified recently; see view. After an error
// ReadAll must decide: only that tells damage from a file that cannot be mapped.
func (l *Log) Pin(places []Place, trust bool) (*Span, error) {
	if !l.zeroCopy() || l.files.crowded() {
		return nil, errors.ErrUnsupported
	}
	d := l.dataDisk(places[0].Segment)
	if d == nil {
		return l.pin(places, trust)
	}
	// If the read is abandoned, whichever side comes second releases the span.
	var span *Span
	var second atomic.Bool
	own := slices.Clone(places)
	err := d.Read(func() (err error) {
		if span, err = l.pin(own, trust); err == nil && second.Swap(true) {
			span.Release()
		}
		return err
	})
	if err == nil {
		return span, nil
	}
	if second.Swap(true) {
		span.Release()
	}
	return nil, err
}

func (l *Log) pin(places []Place, trust bool) (*Span, error) {
	l.noteRead()
	f, err := l.files.acquire(l, places[0].Segment)
	if err != nil {
		return nil, err
	}
	last, now := places[len(places)-1], time.Now()
	s := &Span{log: l, file: f, from: places[0].Offset, to: last.end(), made: now, checked: now}
	l.noteSent(last.Segment)
	if err := s.verify(places, trust); err != nil {
		s.Release()
		return nil, err
	}
	return s, nil
}

func (s *Span) verify(places []Place, trust bool) error {
	v := &s.file.view
	if err := v.mapFile(s.file.File, s.log.opt.Bytes); err != nil {
		return err
	}
	v.mapping.RLock()
	defer v.mapping.RUnlock()
	if s.to > int64(len(v.data)) {
		return errors.ErrUnsupported
	}
	trusted, err := v.pin(s, places)
	if err != nil {
		return err
	}
	switch {
	case !resident(v.data, s.from, s.to):
		v.forget() // readahead is about to bring more than these bytes back from the disk
	case trust:
		places = places[trusted:]
	}
	if len(places) == 0 {
		return nil
	}
	if _, err := s.log.verifyPlaces(s.file.File, places); err != nil {
		v.forget()
		return err
	}
	s.log.files.verified.Add(s.to - places[0].Offset)
	v.verified(s.epoch, places[0].Offset, s.to, s.made)
	return nil
}

// Send writes up to n bytes at offset at of the file to a non-blocking socket, with one
// sendfile call. After ErrStale the rest must be read and checked again.
func (s *Span) Send(socket int, at int64, n int) (int, error) {
	v := &s.file.view
	v.mapping.RLock()
	defer v.mapping.RUnlock()
	if v.data == nil || s.log.opt.Placement.Failure() != nil { // the store was closed, or a disk may hang
		return 0, ErrStale
	}
	if time.Since(s.checked) > recheckAfter {
		s.checked = time.Now()
		if s.checked.Sub(s.made) > spanTimeout || !v.unchanged(s) || !resident(v.data, at, s.to) {
			return 0, ErrStale
		}
	}
	return sendfile(socket, s.file.File, at, n)
}

// Head copies the first bytes of a payload in the span.
func (s *Span) Head(p Place, b []byte) error {
	d := s.log.dataDisk(p.Segment)
	if d == nil {
		_, err := s.file.ReadAt(b, p.Offset)
		return err
	}
	own := make([]byte, len(b))
	if err := d.Read(func() error { _, err := s.file.ReadAt(own, p.Offset); return err }); err != nil {
		return err
	}
	copy(b, own)
	return nil
}

// Release ends the span. Pages that are queued in a socket stay as they are.
func (s *Span) Release() {
	s.file.view.unpin(s)
	s.log.files.release(s.file)
}

// noteSent records that pages of segment id may be in a socket from now on.
func (l *Log) noteSent(id uint32) {
	for sent := l.sent.Load(); sent < id && !l.sent.CompareAndSwap(sent, id); {
		sent = l.sent.Load()
	}
}

// awaitSends returns ErrSending unless [from, to) of f can be punched. Punching drops whole
// pages from the cache, which leaves them intact for a socket, but zeroes those at the two
// ends in place. The kernel evicts no page that a socket refers to, so the ends are safe
// once they have been evicted.
func (l *Log) awaitSends(f *file, from, to int64) error {
	if f.view.retire(to) {
		return ErrSending
	}
	if l.zeroCopy() && f.key.segment <= l.sent.Load() && (!evict(f.File, from) || !evict(f.File, to-1)) {
		return ErrSending
	}
	return nil
}

// crowded reports whether so many files are in use that spans must not keep more open.
func (s *Files) crowded() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.open) >= 2*s.max
}

// Verified is how many bytes Pin has had to checksum.
func (s *Files) Verified() int64 { return s.verified.Load() }
