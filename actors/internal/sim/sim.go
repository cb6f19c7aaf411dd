// Package sim is for tests: a world with a time of its own, in which everything
// happens in one goroutine, in an order that a seed decides. What is simulated is
// told the time and does nothing by itself, so a minute of a world takes
// milliseconds, and the same seed is the same minute again.
package sim

import (
	"fmt"
	"math/rand/v2"
)

// Times are in ms.
const (
	Second = int64(1000)
	Minute = 60 * Second
)

// World is the time, the chances and the network. The zero value is none: New.
type World struct {
	Rand *rand.Rand
	// Trace takes what happens, for whoever looks into one seed.
	Trace func(format string, args ...any)
	Fates Fates

	now    int64
	agenda Agenda
	fault  string
	digest uint64
}

// Fates are the chances that a message is lost, comes twice, or is late by
// seconds.
type Fates struct{ Drop, Repeat, Late float64 }

// New makes the world of a seed.
func New(seed uint64) *World {
	return &World{Rand: rand.New(rand.NewPCG(seed, 1)), Trace: func(string, ...any) {}}
}

// Now is the time.
func (w *World) Now() int64 { return w.now }

// Digest tells two worlds apart in which not the same has happened.
func (w *World) Digest() uint64 { return w.digest }

// Fault is the first violation; "" for none.
func (w *World) Fault() string { return w.fault }

// Violate says that something happened which never may. The world ends there.
func (w *World) Violate(format string, args ...any) {
	if w.fault == "" {
		w.fault = fmt.Sprintf(format, args...)
		w.Trace("VIOLATION: %s", w.fault)
	}
}

// Pick is a number below n.
func (w *World) Pick(n int64) int64 { return w.Rand.Int64N(n) }

// Chance is true with probability p.
func (w *World) Chance(p float64) bool { return p > 0 && w.Rand.Float64() < p }

// After has something done when d has passed.
func (w *World) After(d int64, do func()) { w.agenda.Add(w.now+max(d, 0), do) }

// Run lets time pass.
func (w *World) Run(d int64) {
	end := w.now + d
	for w.fault == "" {
		at, do, ok := w.agenda.Next(end)
		if !ok {
			break
		}
		w.now = at
		w.digest = (w.digest ^ uint64(at) ^ w.agenda.Count()<<32) * 1099511628211
		do()
	}
	w.now = max(w.now, end)
}

// Until lets time pass until done, at most d, and says whether it is.
func (w *World) Until(d int64, done func() bool) bool {
	const look = 50
	for end := w.now + d; w.now < end && w.fault == ""; w.Run(look) {
		if done() {
			return true
		}
	}
	return done()
}

// Deliver brings a message over a connection that does its best: it comes soon,
// and once.
func (w *World) Deliver(do func()) { w.After(1+w.Pick(3), do) }

// Carry brings a message over a network that does what Fates say.
func (w *World) Carry(do func()) {
	if w.Chance(w.Fates.Drop) {
		return
	}
	delay := func() int64 {
		if w.Chance(w.Fates.Late) {
			return w.Pick(5 * Second)
		}
		return 1 + w.Pick(3)
	}
	w.After(delay(), do)
	if w.Chance(w.Fates.Repeat) {
		w.After(delay(), do)
	}
}

// Ask sends a question with carry, again and again until an answer comes back by
// it, and hands over the first one.
func Ask[T any](w *World, carry func(func()), again int64, send func(answer func(T)), then func(T)) {
	answered := false
	answer := func(x T) {
		carry(func() {
			if !answered {
				answered = true
				then(x)
			}
		})
	}
	var try func()
	try = func() {
		if !answered {
			carry(func() { send(answer) })
			w.After(again, try)
		}
	}
	try()
}
