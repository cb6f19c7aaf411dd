package taildir

import (
	"bytes"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/sluicehq/sluice/actors/source/internal/writers"
)

// An idle file that ends inside a line is either finished, or has a writer that will finish the
// line. Emitting the line too early splits it for good, and waiting only delays it.

const (
	// reopenIdles is how many idle timeouts a writer that closes its log between writes has to finish a line.
	reopenIdles = 10
	// unknownIdles is the same where the kernel does not tell whether a writer has the log open.
	unknownIdles = 30
	// recheckMin keeps a tiny idleTimeout from making a busy loop.
	recheckMin = 100 * time.Millisecond
)

// probeWriters is replaced by tests, for the logs of other users.
var probeWriters = writers.Probe

// idleFile is what is known of a file that has not changed for the idle timeout.
type idleFile struct {
	writers    writers.State
	halfLine   bool // it ends inside a line
	rotated    bool
	wholeLines bool    // its writer was seen to end a write with a newline
	idles      float64 // how many idle timeouts ago it was changed
}

// awaitsWriter reports whether the file must stay followed, with its half line unread.
func (f idleFile) awaitsWriter() bool {
	switch {
	case f.writers == writers.Open:
		return f.halfLine || f.rotated // nothing tells of more lines in a rotated log that was left
	case !f.halfLine, f.rotated:
		return false
	case f.writers != writers.None:
		return f.idles < unknownIdles
	}
	return f.wholeLines && f.idles < reopenIdles
}

// awaitsWriter is idleFile.awaitsWriter for f.
func (set *fileSet) awaitsWriter(f *tailFile) (awaits bool) {
	if set.compat || set.idle.lastRun || f.gzip != nil || f.listed && (f.stream == "" || f.pos >= f.size) {
		return false
	}
	f.peek(func() {
		idle := idleFile{
			writers:    probeWriters(f.f),
			halfLine:   f.endsInLine(),
			rotated:    !f.listed || f.firstPath != f.path,
			wholeLines: f.wholeLines,
			// The file's time may be of another machine's clock, and lie ahead of ours.
			idles: float64(max(time.Since(f.mtime), time.Since(f.grew))) / float64(max(set.idle.timeout, 1)),
		}
		if idle.writers == writers.Unknown && f.listed {
			idle.writers = set.watch.writersOf(f.path)
		}
		awaits = idle.awaitsWriter()
	})
	return awaits
}

// endsInLine reports whether the open file f has unread bytes, and no newline at their end.
func (f *tailFile) endsInLine() bool {
	const unitMax = 4 // of UTF-32
	end := make([]byte, min(max(f.size-f.pos, 0), unitMax))
	if n, _ := f.content().ReadAt(end, f.size-int64(len(end))); n == 0 {
		return false
	}
	return !bytes.HasSuffix(bytes.TrimRight(end, "\x00"), []byte("\n"))
}

// isPartialCopy reports whether f is a copy that ends inside a line. No writer will finish that one.
func (f *tailFile) isPartialCopy() bool {
	if f.gzip != nil || f.copiedSize != f.size || !f.endsInLine() {
		return false
	}
	info, err := f.f.Stat()
	return err == nil && info.Size() == f.size
}

// watchWriters follows the writers of the open file f if it is another user's. The kernel
// answers a probe only to the owner.
func (set *fileSet) watchWriters(f *tailFile) {
	info, err := f.f.Stat()
	if err != nil || !f.listed {
		return
	}
	if st, ok := info.Sys().(*syscall.Stat_t); ok && int(st.Uid) == os.Geteuid() {
		return
	}
	if link, err := os.Lstat(f.path); err == nil && !link.Mode().IsRegular() {
		set.watch.addWriters(f.path) // the directory's events say nothing of a link's target
		return
	}
	set.watch.addWriters(filepath.Dir(f.path))
}

// lastLineIdle replaces idleTimeout after FlushLines.
const lastLineIdle = time.Second

// idlePolicy says when a file counts as idle. Its last line is then read even without a newline.
type idlePolicy struct {
	timeout time.Duration // never grows
	lastRun bool          // the source will never run again, so no line may wait for its end
}

// finish shortens the waits of a source that is about to stop for good.
func (p *idlePolicy) finish() {
	p.timeout = min(p.timeout, lastLineIdle)
	p.lastRun = true
}

// waitingEvents are the multiline events at the ends of files, which may get more lines.
type waitingEvents struct {
	timeout time.Duration // 0: until the file is idle
	events  map[*tailFile]waitingEvent
	next    time.Time // no event times out before; zero: none will
}

type waitingEvent struct {
	body     []byte // kept in case the file is truncated
	end      int64
	deadline time.Time
	expired  bool      // before its deadline; see expireIdle
	from     *tailFile // the rotated log in which it began, if any
}

// note records the event, if body is not nil, that waits in f and ends at end.
func (w *waitingEvents) note(f *tailFile, body []byte, end int64) {
	if body == nil || w.events[f].end == end {
		return
	}
	e := waitingEvent{body: body, end: end, deadline: time.Now().Add(w.timeout)}
	w.events[f] = e
	if w.timeout > 0 && w.next.IsZero() {
		w.next = e.deadline
	}
}

// timedOut reports whether the event of f has waited long enough. A file that has grown
// is read first: the source may have been blocked while the rest of the event came.
func (w *waitingEvents) timedOut(f *tailFile) bool {
	e, ok := w.events[f]
	if !ok || !e.expired && (w.timeout == 0 || time.Now().Before(e.deadline)) {
		return false
	}
	if f.size != f.scanned {
		w.next = time.Now()
		return false
	}
	return true
}

// wakeDue gives a turn to the files whose events have timed out.
func (w *waitingEvents) wakeDue(s *tailSchedule) {
	if w.next.IsZero() || time.Now().Before(w.next) {
		return
	}
	w.next = time.Time{}
	now := time.Now()
	for f, e := range w.events {
		if !now.Before(e.deadline) {
			s.wake(f)
		} else if w.next.IsZero() || e.deadline.Before(w.next) {
			w.next = e.deadline
		}
	}
}

// finalTimeout replaces the timeout when the source is about to stop for good.
const finalTimeout = 500 * time.Millisecond

// expireIdle times out the events that have not grown for finalTimeout.
func (w *waitingEvents) expireIdle(s *tailSchedule) {
	for f, e := range w.events {
		if grew := e.deadline.Add(-w.timeout); time.Since(grew) >= finalTimeout {
			w.expire(f, s)
		}
	}
}

// expire times out the event that waits in f, if there is one.
func (w *waitingEvents) expire(f *tailFile, s *tailSchedule) {
	if e, ok := w.events[f]; ok {
		e.expired = true
		w.events[f] = e
		s.wake(f)
	}
}
