package agentstore

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/topologies"
)

// Served does for the agents in the files of sluice serve what Store does for one agent. The node
// has chosen the store, which may hold topics too, so it is never moved, and no agent takes it unasked.
type Served struct {
	node        Request
	definitions []deploy.Definition

	mu     sync.Mutex
	stores map[string]*Store // by agent; each has the node's directory
}

// NewServed is for a node that runs definitions. r has Node and Data, and no Agent or Definition.
func NewServed(r Request, definitions []deploy.Definition) *Served {
	return &Served{node: r, definitions: definitions, stores: map[string]*Store{}}
}

// Check refuses a start that would leave the backlog of an agent of def in another store. It changes nothing.
func (n *Served) Check(ctx context.Context, def deploy.Definition, a *topologies.Agent) (err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	s := n.storeOf(def, a)
	if s.search.Home != "" {
		s.search.scan()
	}
	if err := s.search.await(ctx, s.search.runningElsewhere()); err != nil {
		return err
	}
	if s.apart, err = s.search.checkTwins(s.Dir, s.search.LeaveBacklog); err != nil {
		return fmt.Errorf("agent %s: %w", a.Name, err)
	}
	return nil
}

// Register lets other starts find the open store. It comes before t runs, since a kill may follow its first event.
func (n *Served) Register(t *topologies.Topology) {
	n.each(t, func(s *Store, a *topologies.Agent) { s.record(s.search.with(a)) })
}

// Record is Store.Record for the agents of t, which runs.
func (n *Served) Record(t *topologies.Topology) { n.each(t, (*Store).Record) }

// Stopped is Store.Stopped for each agent.
func (n *Served) Stopped() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, s := range n.stores {
		s.Stopped()
	}
}

// each calls do for the agents of t, unless t was deployed over the API.
func (n *Served) each(t *topologies.Topology, do func(*Store, *topologies.Agent)) {
	at := slices.IndexFunc(n.definitions, func(def deploy.Definition) bool { return def.Name == t.Name })
	if at < 0 || t.Origin.Files == "" {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	for i := range t.Agents {
		a := &t.Agents[i]
		do(n.storeOf(n.definitions[at], a), a)
	}
}

func (n *Served) storeOf(def deploy.Definition, a *topologies.Agent) *Store {
	s := n.stores[a.Name]
	if s == nil || s.search.Definition.Name != def.Name { // a reload may add an agent, or move it to another file
		r := n.node
		r.Agent = a
		r.Definition = def
		s = &Store{Dir: absolute(r.Data), Release: func() {}, search: newSearch(r)}
		n.stores[a.Name] = s
	}
	return s
}
