package taildir

import (
	"time"
)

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
