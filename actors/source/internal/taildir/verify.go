package taildir

import (
	"time"

	"github.com/sluicehq/sluice/actors/source/internal/fileio"
)

// A turn compares only both ends of what was read, since comparing all of it at every append
// would take quadratic time. The rest is reread between turns, at a limited rate.

const (
	// The rate is low because a log that keeps growing is reread all the time.
	verifyBytesPerSecond = 64 << 10
	// A step makes up for the time since the last one, within these bounds.
	verifyIntervalMin = time.Second
	verifyIntervalMax = 5 * time.Second
)

// verification is the current or last pass over a file.
type verification struct {
	stream     string
	mtime      time.Time // of the file when the pass began
	want, have fileio.Checksum
	queued     bool
	failed     bool // so no stream with the same ends may lend the file its position
}

// verifier has the files with an unfinished pass, which take turns.
type verifier struct {
	queue    []*tailFile
	lastStep time.Time
}

// add begins a pass over f if it has changed since its last one began.
func (r *verifier) add(f *tailFile) {
	v, read := &f.verify, f.window.All
	switch {
	case v.queued, f.stream == "", f.gzip != nil:
	case read == f.window.Current: // each turn compares that
	case v.stream != f.stream || v.want != read || !v.mtime.Equal(f.mtime):
		*v = verification{stream: f.stream, mtime: f.mtime, want: read, have: fileio.Checksum{From: read.From}, queued: true}
		r.queue = append(r.queue, f)
	}
}

// step continues the passes. A file that differs from what was read starts again at its next turn.
func (r *verifier) step(now time.Time, files *fileSet) {
	elapsed := min(now.Sub(r.lastStep), verifyIntervalMax)
	if len(r.queue) == 0 || elapsed < verifyIntervalMin {
		return
	}
	r.lastStep = now
	for budget := int64(elapsed.Seconds() * verifyBytesPerSecond); budget > 0 && len(r.queue) > 0; {
		f := r.queue[0]
		r.queue = r.queue[1:]
		v := &f.verify
		v.queued = false
		bytes := min(budget, v.want.Len-v.have.Len)
		budget -= bytes
		switch {
		case files.hasLeft(f):
		case v.stream != f.stream:
			r.add(f)
		case !f.reread(bytes):
			*v = verification{} // its next turn finds out why, and begins another pass
		case v.have.Len < v.want.Len:
			v.queued = true
			r.queue = append(r.queue, f)
		case v.have != v.want:
			v.failed = true
			f.distrust()
			files.schedule.wake(f)
		default:
			r.add(f)
		}
	}
}

// reread adds the next bytes of f to its pass, and reports whether it could.
func (f *tailFile) reread(bytes int64) (ok bool) {
	f.peek(func() {
		have := f.verify.have
		have, err := have.Extend(f.f, have.From+have.Len+bytes)
		f.verify.have, ok = have, err == nil
	})
	return ok
}
