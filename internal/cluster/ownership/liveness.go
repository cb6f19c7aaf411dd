package ownership

import "time"

// Liveness is what one copy of a cluster knows of another.
type Liveness int

// The answers. Gone includes a copy that cannot be reached in any way.
const (
	Undecided Liveness = iota
	Alive
	Gone
)

// MayDisplace reports whether a copy may take the place of the owner. force is the operator's --force.
func MayDisplace(owner Liveness, force bool) bool { return owner == Gone || force }

// electionSlack is how long a cluster may have no controller, which writes the heartbeats.
const electionSlack = 6 * time.Second

// Heartbeat is the last sign of life that a cluster has left in the store. The zero value is none.
type Heartbeat struct {
	At     time.Time // by the writer's clock
	Period time.Duration
	// Stopped says that all its nodes have stopped cleanly since.
	Stopped bool
}

// Timeout is the silence after which the cluster counts as gone: two heartbeats and an election.
func (h Heartbeat) Timeout() time.Duration { return 2*h.Period + electionSlack }

// Watch decides from successive looks at its heartbeat whether a cluster runs. The zero value is
// ready, and must be started over after a look that fails.
//
// A heartbeat's age proves nothing: clocks differ, and the store may have been down until now.
type Watch struct {
	first Heartbeat
	since time.Time
}

// Step takes one look.
func (w *Watch) Step(h Heartbeat, now time.Time) Liveness {
	if w.since.IsZero() {
		w.first, w.since = h, now
	}
	switch {
	case w.first.Stopped && h.Stopped || h.At.IsZero():
		return Gone
	case !h.At.Equal(w.first.At) || h.Stopped: // one that stops only now may be restarting
		return Alive
	case now.Sub(w.since) >= h.Timeout():
		return Gone
	}
	return Undecided
}
