package clusterstate

import (
	"strings"

	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/topologies"
)

// edgeAgents are the deployed agents that run on hosts, by name. They tell which topologies
// a host's problem concerns.
type edgeAgents map[string]edgePlacement

type edgePlacement struct {
	topology string
	selector topologies.Selector
}

func edgeAgentsOf(deployed []deploy.Deployed) edgeAgents {
	all := edgeAgents{}
	for _, d := range deployed {
		for name, text := range d.Selectors {
			selector, _ := topologies.ParseSelector(text) // it was checked when it was deployed
			all[name] = edgePlacement{d.Name, selector}
		}
	}
	return all
}

// topologiesOf names those that a host runs, or should. A name may repeat.
func (e edgeAgents) topologiesOf(h *admin.FleetHost) (names []string) {
	for _, t := range h.Topologies {
		if h.Local {
			t.Name += " (local)" // as in the overview
		}
		names = append(names, t.Name)
	}
	for _, a := range e {
		if !h.Local && a.selector.Matches(h.Labels) {
			names = append(names, a.topology)
		}
	}
	return names
}

// concerned names the topology that path belongs to, or else all those of the host.
func (e edgeAgents) concerned(h *admin.FleetHost, path string, all []string) []string {
	kind, rest, _ := strings.Cut(path, "/")
	name, _, _ := strings.Cut(rest, "/")
	a, deployed := e[name]
	switch {
	case h.Local:
		return all
	case kind == "topology":
		return []string{rest}
	case kind == "agent" && deployed:
		return []string{a.topology}
	}
	return all
}
