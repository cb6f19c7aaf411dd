package mux

import "time"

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
