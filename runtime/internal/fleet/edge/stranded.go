package edge

import (
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/runtime/internal/fleet"
	"github.com/sluicehq/sluice/topologies/kinds"
)

const strandedKey = "fleet-stranded"

// stranded keeps the events of agents that were taken off the host in the ledger. They stay on
// disk until an agent of that name runs again.
type stranded struct {
	mu     sync.Mutex
	store  Store
	events map[string]int64 // by agent
}

func (s *stranded) open(store Store) error {
	s.store, s.events = store, map[string]int64{}
	return restore(store, strandedKey, &s.events)
}

func (s *stranded) set(agent string, events int64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.events[agent] == events {
		return nil
	}
	if s.events[agent] = events; events == 0 {
		delete(s.events, agent)
	}
	return save(s.store, strandedKey, s.events)
}

func (s *stranded) addTo(r *fleet.Report) {
	s.mu.Lock()
	events := maps.Clone(s.events)
	s.mu.Unlock()
	for _, a := range r.Agents { // an agent that runs reports its former channels itself
		delete(events, a.Name)
		for _, c := range a.Components {
			if c.State == agent.Stopped {
				r.Stranded += c.Size
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(events)) {
		n := events[name]
		r.Stranded += n
		r.Ledger.Add(agent.Ledger{Carried: n, Held: n})
		r.Problems = append(r.Problems, fleet.HostProblem{Path: "agent/" + name, Reason: fmt.Sprintf("does not run, and its channels hold %d events; deploy it again to deliver them", n)})
	}
}

// storedEvents are those that stay on the host's disk when a stops.
func storedEvents(a fleet.Agent) (events int64) {
	for _, c := range a.Components {
		if kind, _ := kinds.Lookup(kinds.Channel, c.Kind); kind.Has(kinds.PinsAgent) {
			events += c.Size
		}
	}
	return events
}
