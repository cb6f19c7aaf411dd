package catalog

import (
	"context"
	"time"

	"github.com/sluicehq/sluice/internal/tiered"
)

// Liveness is what a Watch knows of a cluster.
type Liveness int

// The answers.
const (
	Undecided Liveness = iota
	Alive
	Gone
)

const (
	// electionSlack is how long a cluster may have no controller, which writes the heartbeats.
	electionSlack = 6 * time.Second
	// clockSlack is by how much the clocks of two clusters may differ.
	clockSlack = time.Minute
)

// Watch decides from successive looks at its Status whether a cluster runs.
type Watch struct {
	Nodes []int32 // of its catalog

	first Heartbeat
	since time.Time
}

// Step takes one look. A cluster is gone when it has missed two heartbeats and an election.
func (w *Watch) Step(s Status, now time.Time) Liveness {
	if w.since.IsZero() {
		w.first, w.since = s.Heartbeat, now
	}
	silence := max(now.Sub(w.since), now.Sub(time.UnixMilli(s.At))-clockSlack)
	switch {
	case s.AllStopped(w.Nodes):
		return Gone
	case s.Heartbeat != w.first:
		return Alive
	case silence >= 2*time.Duration(s.Period)*time.Millisecond+electionSlack:
		return Gone
	}
	return Undecided
}

const lookInterval = 500 * time.Millisecond

// Alive watches the cluster of an incarnation, which has these nodes, until it knows whether that runs.
func (s Store) Alive(ctx context.Context, in tiered.IncarnationID, nodes []int32) (bool, error) {
	for watch := (Watch{Nodes: nodes}); ; {
		status, err := s.StatusWithStops(ctx, in, nodes)
		if err != nil {
			return false, err
		}
		if is := watch.Step(status, time.Now()); is != Undecided {
			return is == Alive, nil
		}
		select {
		case <-ctx.Done():
			return false, ctx.Err()
		case <-time.After(lookInterval):
		}
	}
}
