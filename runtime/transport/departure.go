package transport

import "sync"

// Departure is how the session with a peer ended.
type Departure int

// The departures.
const (
	// UnknownDeparture is that of a peer that is up, was never up, or fell silent behind an external NATS server.
	UnknownDeparture Departure = iota
	// Exited means that the peer announced its shutdown, or that its connections were closed.
	Exited
	// TimedOut means that its heartbeats stopped on open connections, or behind a relay: it is frozen, or the network has failed.
	TimedOut
)

// departures has the Departure of each peer that is down. Only the watchers' goroutine writes it.
type departures struct{ byNode sync.Map }

// Departure says how a peer that is down was lost.
func (t *Transport) Departure(node int32) Departure {
	stored, _ := t.departures.byNode.Load(node)
	d, _ := stored.(Departure)
	return d
}

// noteDeparture is called under mu. The NATS server is asked without that lock, and long before
// its pings close a silent route.
func (t *Transport) noteDeparture(p *peer) {
	leaving, relayed := p.leaving, p.relayed
	t.news.put(func() {
		d := UnknownDeparture
		switch w := t.embedded(); {
		case leaving:
			d = Exited
		case w == nil:
		case relayed || len(routesByNode(w.server)[p.node]) > 0:
			d = TimedOut
		default:
			d = Exited
		}
		t.departures.byNode.Store(p.node, d)
	})
}

func (t *Transport) forgetDeparture(node int32) {
	t.news.put(func() { t.departures.byNode.Delete(node) })
}
