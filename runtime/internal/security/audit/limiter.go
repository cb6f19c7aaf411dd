package audit

import (
	"net"
	"time"

	"golang.org/x/time/rate"
)

// Each class of events may write burstLines at once and one line a second in the long run,
// so that a flood cannot quickly rotate the changes out of the log.
const (
	burstLines    = 5000
	summaryWindow = time.Minute
)

// class separates the budgets: a flood of failed logins hides no successful one.
type class struct {
	typ Type
	ok  bool
}

type budget struct {
	lines *rate.Limiter
	over  uint64 // events of this window for which no line was left
}

// spend reports whether a line is left, and counts the event if not.
func (b *budget) spend(now time.Time) bool {
	left := b.lines.AllowN(now, 1)
	if !left {
		b.over++
	}
	return left
}

// limiter decides which logins, denials, intents and failed changes get a line, and counts the others.
type limiter struct {
	budgets map[class]*budget
	// repeats counts how often an event recurred in this window. A key costs a line, which
	// bounds the map.
	repeats map[Event]uint64
}

func newLimiter() *limiter {
	return &limiter{budgets: map[class]*budget{}, repeats: map[Event]uint64{}}
}

func (l *limiter) budget(e Event) *budget {
	c := class{e.Type, e.OK}
	if l.budgets[c] == nil {
		l.budgets[c] = &budget{lines: rate.NewLimiter(1, burstLines)}
	}
	return l.budgets[c]
}

// admit reports whether e gets a line of its own.
func (l *limiter) admit(e Event, now time.Time) bool {
	if e.Type == Intent { // a repeat may be the one that a crash follows
		return l.budget(e).spend(now)
	}
	if host, _, err := net.SplitHostPort(e.Host); err == nil {
		e.Host = host // each reconnection has another port
	}
	if n, seen := l.repeats[e]; seen {
		l.repeats[e] = n + 1
		return false
	}
	if !l.budget(e).spend(now) {
		return false
	}
	l.repeats[e] = 0
	return true
}

// summaries ends the window and returns lines that count what had none.
func (l *limiter) summaries(now time.Time) []entry {
	var lines []entry
	for e, n := range l.repeats {
		if n == 0 {
			continue
		}
		if b := l.budget(e); b.lines.AllowN(now, 1) {
			lines = append(lines, entry{Time: now, Event: e, Count: n})
		} else {
			b.over += n
		}
	}
	l.repeats = map[Event]uint64{}
	for c, b := range l.budgets {
		if b.over > 0 {
			lines = append(lines, entry{Time: now, Event: Event{Type: c.typ, OK: c.ok, Detail: "over the rate limit"}, Count: b.over})
			b.over = 0
		}
	}
	return lines
}
