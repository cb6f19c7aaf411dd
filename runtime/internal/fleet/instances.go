package fleet

import (
	"cmp"
	"context"
	"iter"
	"net/url"
	"slices"

	"github.com/sluicehq/sluice/runtime/admin"
)

// HostAgents yields each agent of each host that is connected to this node. SampleHost is its host.
func (s *Service) HostAgents() iter.Seq[Agent] {
	return func(yield func(Agent) bool) {
		for _, session := range s.gateway.sessions.list("") {
			session.mu.Lock()
			report, closed := session.report, session.closed
			session.mu.Unlock()
			if report == nil || closed {
				continue
			}
			for _, a := range report.Agents {
				if !yield(a) {
					return
				}
			}
		}
	}
}

func (s *Service) localInstances(topology, name string) (instances []Agent) {
	for a := range s.HostAgents() {
		if a.Topology == topology && a.Name == name {
			instances = append(instances, a)
		}
	}
	return instances
}

// Instances returns an agent as each host reports it, by host. unreachable are the nodes that
// do not answer, and the topology's hosts that are offline.
func (s *Service) Instances(ctx context.Context, topology, name string) (instances []Agent, unreachable []string) {
	for _, reply := range askNodes[[]Agent](ctx, s.node.Peers, observeTimeout, "instances", url.Values{"topology": {topology}, "agent": {name}}) {
		instances = append(instances, reply.Value...)
		if reply.Err != nil {
			unreachable = append(unreachable, reply.Node.Name)
		}
	}
	for _, h := range s.View(ctx, Query{Topology: topology}).Hosts {
		if h.State != admin.HostConnected && !h.Stopping {
			unreachable = append(unreachable, h.Name)
		}
	}
	slices.SortFunc(instances, func(a, b Agent) int { return cmp.Compare(a.SampleHost, b.SampleHost) })
	return slices.CompactFunc(instances, func(a, b Agent) bool { return a.SampleHost == b.SampleHost }), unreachable // a host may be changing nodes
}
