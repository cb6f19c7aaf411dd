package consumer

import "github.com/sluicehq/sluice/internal/testing/serial"

// Start begins a fetch without an actor. It answers true when there is something to read
// already, or nothing to wait for; else ready is called once when there is, when the time is over or
// when Cancel is called, from any goroutine, and must not block. Then comes
// Read, once, and Free.
func Start(wants []Want, o Options, ready func(*Fetch)) (f *Fetch, now bool) {
	var owner serial.Queue
	f = &Fetch{wants: wants, o: o, ready: ready, post: func(e event) { owner.Do(e.apply) }}
	owner.Do(func() { now = f.start() })
	return f, now
}
