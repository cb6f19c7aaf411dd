package mux

import "time"

const (
	minPartBytes, maxPartBytes = 2 << 10, 32 << 10
	initialWindow              = 8 << 10
	// targetDelay is how long a sender lets its parts queue, beyond the link's own round trip.
	targetDelay = time.Second
	// maxBaseDelay keeps the queue that other senders have built from counting as the link's own.
	maxBaseDelay = time.Second
	// What is in flight when a link turns thin holds up all behind it. So the window is at most
	// what fastRate needs for the link's round trip, within these bounds.
	minCeiling, maxCeiling = 128 << 10, 1 << 20
	fastRate               = 25 << 20
	// staleAfter is when a window that was not needed says nothing about the link any more.
	staleAfter = 5 * time.Second
)

// window limits the bytes in flight by the delay that they cause, as LEDBAT does. TCP alone
// fills every buffer on the way. A part may be sent while fewer than size bytes are in flight,
// and size is at least minPartBytes, so something always moves.
type window struct {
	size          int
	sent, acked   uint64     // parts
	inFlight      []sentPart // the sent - acked parts in between, oldest first
	inFlightBytes int
	baseDelay     time.Duration // the shortest round trip
	needed        time.Time     // when half of size was last in flight
}

// sentPart is a part that is not acknowledged.
type sentPart struct {
	at    time.Time
	bytes int
	// queued is what was in flight once it was sent, all of which arrives within its round trip.
	queued int
}

func newWindow() window { return window{size: initialWindow, baseDelay: maxBaseDelay} }

func (w *window) open() bool { return w.inFlightBytes < w.size }

func (w *window) send(now time.Time, bytes int) {
	if now.Sub(w.needed) > staleAfter {
		w.size = min(w.size, initialWindow)
	}
	w.sent++
	w.inFlightBytes += bytes
	w.inFlight = append(w.inFlight, sentPart{now, bytes, w.inFlightBytes})
	if w.inFlightBytes >= w.size/2 {
		w.needed = now
	}
}

// ack takes the acknowledgement of the oldest part in flight.
func (w *window) ack(now time.Time) {
	part := w.inFlight[0]
	w.inFlight = w.inFlight[1:]
	w.inFlightBytes -= part.bytes
	w.acked++

	delay := now.Sub(part.at)
	w.baseDelay = min(w.baseDelay, delay)
	switch allowed := w.baseDelay + targetDelay; {
	case delay > allowed:
		fits := int(float64(part.queued) * allowed.Seconds() / delay.Seconds())
		w.size = max(min(w.size, fits), minPartBytes)
	case part.queued >= w.size/2:
		ceiling := min(max(int(fastRate*w.baseDelay.Seconds()), minCeiling), maxCeiling)
		w.size = min(w.size+part.bytes, ceiling)
	}
}

const (
	// overheadBytes is about what NATS, TLS and TCP add to a message.
	overheadBytes = 128
	// maxBurst is how much of an idle time may be made up for, since timers are late.
	maxBurst = 50 * time.Millisecond
	// maxOwed is how many seconds of the cap urgent messages can take in advance.
	maxOwed = 3
)

// limiter keeps a sender to a rate. Urgent messages never wait: the others pay for them, but
// each at most its own size again, so neither kind can starve the other.
type limiter struct {
	rate int64 // bytes a second; 0 is no limit
	due  time.Time
	owed int64 // bytes
}

// wait is how long the next message that is not urgent has to wait.
func (l *limiter) wait(now time.Time) time.Duration { return l.due.Sub(now) }

// owe counts an urgent message.
func (l *limiter) owe(bytes int) {
	l.owed = min(l.owed+int64(bytes)+overheadBytes, maxOwed*l.rate)
}

// pay counts a message that is not urgent.
func (l *limiter) pay(now time.Time, bytes int) {
	if l.rate == 0 {
		return
	}
	own := int64(bytes) + overheadBytes
	repaid := min(l.owed, own)
	l.owed -= repaid
	l.due = later(l.due, now.Add(-maxBurst)).Add(time.Duration(own+repaid) * time.Second / time.Duration(l.rate))
}
