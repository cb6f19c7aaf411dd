package segment

import (
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// trustFor is how long bytes count as recently written or verified.
	trustFor = 30 * time.Second
	// trustStep is how far apart in time neighbours may be to become one range.
	trustStep = time.Second
	// trustRanges bounds the ranges of one file; the oldest is forgotten first.
	trustRanges = 128
	// trustWrite is the smallest write that begins to earn a file trust.
	trustWrite = 12 << 10
)

// view is what zero-copy reads keep of an open file: its mapping, its spans, and which
// bytes need no checksum. Those are the bytes that this process has verified, or written
// through the page cache, within trustFor, if they are still in the page cache and nobody
// else has changed the file. Direct writes earn no trust: their bytes come from the disk.
type view struct {
	mapping sync.RWMutex // read-locked while data or the descriptor is in use
	data    []byte       // never read: mincore needs a mapping
	closed  bool
	mapped  atomic.Bool

	mu      sync.Mutex
	stamp   stamp  // after this process's last write
	epoch   uint64 // counts the changes that make spans stale
	writing bool   // this process is changing the stamp
	trusted []trustedRange
	spans   []*Span
	retired int64 // no new span begins below
}

// stamp changes with every write to a file. Links and unlinks change only its ctime.
type stamp struct{ mtime, ctime, size int64 }

type trustedRange struct {
	from, to int64
	since    time.Time // of its oldest byte
}

func (r trustedRange) holds(p Place) bool {
	return r.from <= p.Offset && p.end() <= r.to
}

// pin registers s, and returns how many of its places, from the first on, are trusted if
// they are resident.
func (v *view) pin(s *Span, places []Place) (int, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if s.from < v.retired {
		return 0, ErrStale
	}
	if err := v.refresh(s.file.File); err != nil {
		return 0, err
	}
	v.spans, s.epoch = append(v.spans, s), v.epoch
	v.expire(s.made)
	var last trustedRange
	for n, p := range places {
		if last.holds(p) {
			continue
		}
		i := slices.IndexFunc(v.trusted, func(r trustedRange) bool { return r.holds(p) })
		if i < 0 {
			return n, nil
		}
		last = v.trusted[i]
	}
	return len(places), nil
}

func (v *view) unpin(s *Span) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if i := slices.Index(v.spans, s); i >= 0 {
		v.spans = slices.Delete(v.spans, i, i+1)
	}
}

// refresh withdraws all trust if the file has changed; v.mu is held.
func (v *view) refresh(f *os.File) error {
	if v.writing {
		return nil // beforeWrite has just looked
	}
	now, err := stampOf(f)
	if err != nil || now.mtime != v.stamp.mtime || now.size != v.stamp.size {
		v.epoch++
	}
	if err != nil || now != v.stamp {
		v.stamp, v.trusted = now, v.trusted[:0]
	}
	return err
}

func (v *view) unchanged(s *Span) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.refresh(s.file.File) == nil && v.epoch == s.epoch
}

// forget withdraws all trust.
func (v *view) forget() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.trusted = v.trusted[:0]
}

// verified trusts [from, to), unless the file has changed while that was checked.
func (v *view) verified(epoch uint64, from, to int64, at time.Time) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if epoch == v.epoch {
		v.trust(from, to, at)
	}
}

// trust adds a range; v.mu is held. Only ranges that touch are joined: a small payload
// could lie in a gap.
func (v *view) trust(from, to int64, at time.Time) {
	for i := range v.trusted {
		if r := &v.trusted[i]; r.to == from && at.Sub(r.since) < trustStep && !at.Before(r.since) {
			r.to = to
			return
		}
	}
	if len(v.trusted) == trustRanges {
		v.trusted = slices.Delete(v.trusted, 0, 1)
	}
	v.trusted = append(v.trusted, trustedRange{from, to, at})
}

// expire forgets what is no longer recent; v.mu is held.
func (v *view) expire(now time.Time) {
	v.trusted = slices.DeleteFunc(v.trusted, func(r trustedRange) bool { return now.Sub(r.since) > trustFor })
}

// beforeRead is told of a copying read of [from, to). If that goes to the disk, it may
// bring evicted bytes back that nobody checks: the kernel reads ahead.
func (v *view) beforeRead(f *os.File, from, to int64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if len(v.trusted) == 0 {
		return
	}
	if v.expire(time.Now()); len(v.trusted) > 0 && !cached(f, from, to) {
		v.trusted = v.trusted[:0]
	}
}

// beforeWrite reports whether afterWrite must follow. Their two fstat calls tell this
// process's writes from those of others; a file with only small writes is spared them.
func (v *view) beforeWrite(f *os.File, vec [][]byte) bool {
	size := 0
	for _, b := range vec {
		size += len(b)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.expire(time.Now())
	v.writing = (size >= trustWrite || len(v.trusted)+len(v.spans) > 0) && v.refresh(f) == nil
	return v.writing
}

// afterWrite trusts [from, to), which was written through the page cache.
func (v *view) afterWrite(f *os.File, from, to int64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.writing = false
	if now, err := stampOf(f); err == nil && now.size == to {
		v.stamp = now
		v.trust(from, to, time.Now())
	}
}

// retire refuses new spans below to, and reports whether there still are some.
func (v *view) retire(to int64) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.retired = max(v.retired, to)
	return slices.ContainsFunc(v.spans, func(s *Span) bool { return s.from < to })
}

// mapFile maps f once, with room for it to grow to size.
func (v *view) mapFile(f *os.File, size int64) error {
	if v.mapped.Load() {
		return nil
	}
	v.mapping.Lock()
	defer v.mapping.Unlock()
	if v.closed || v.data != nil {
		return nil
	}
	now, err := stampOf(f)
	if err == nil {
		v.data, err = mmap(f, 0, max(size, now.size))
	}
	v.mapped.Store(err == nil)
	return err
}

// Close unmaps and closes the file.
func (f *file) Close() error {
	f.view.mapping.Lock()
	defer f.view.mapping.Unlock()
	if f.view.data != nil {
		munmap(f.view.data)
	}
	f.view.data, f.view.closed = nil, true
	return f.File.Close()
}
