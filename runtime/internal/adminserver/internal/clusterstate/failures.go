package clusterstate

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"unicode"

	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/runtime/internal/fleet"
)

// Limits of TopologyFailures.
const (
	groupsMax = 20
	placesMax = 5
)

// TopologyFailures groups the failures of the topology of that name, or for "" of all, the
// worst topology first. deployed are the topologies that this node knows.
func (c *Collector) TopologyFailures(ctx context.Context, deployed []deploy.Deployed, name string) ([]admin.TopologyFailures, error) {
	s, err := c.Snapshot(ctx)
	if err != nil {
		return nil, err
	}
	var hosts []admin.FleetHost
	if c.o.Fleet != nil && s.Fleet != nil { // the snapshot has only one reason each, of a few hosts
		hosts = c.o.Fleet.View(ctx, fleet.Query{}).Hosts
	}
	return groupFailures(s, hosts, deployed, name), nil
}

func groupFailures(s *Snapshot, hosts []admin.FleetHost, deployed []deploy.Deployed, name string) []admin.TopologyFailures {
	g := &grouper{only: name, groups: map[groupKey]*groupSoFar{}}
	g.addNodes(s, deployed)
	edge := edgeAgentsOf(deployed)
	for i := range hosts {
		g.addHost(&hosts[i], edge)
	}
	return g.sorted()
}

// grouper collects failures. It gets those of one node or host in a row.
type grouper struct {
	only   string // a topology; "": all
	groups map[groupKey]*groupSoFar
}

type groupKey struct {
	topology, path, pattern string
	health                  admin.Health
}

type groupSoFar struct {
	admin.FailureGroup
	last string // the node or host that was counted last
}

func (g *grouper) add(topologies []string, place, path string, c admin.Condition) {
	for _, topology := range topologies {
		if g.only != "" && topology != g.only {
			continue
		}
		key := groupKey{topology, path, patternOf(c.Reason, place), c.Health}
		group := g.groups[key]
		if group == nil {
			group = &groupSoFar{FailureGroup: admin.FailureGroup{Condition: c, Path: path}}
			g.groups[key] = group
		}
		if group.last == place {
			continue
		}
		group.last = place
		group.Count++
		if len(group.On) < placesMax {
			group.On = append(group.On, place)
		}
	}
}

// patternOf drops the words in which the same failure differs from place to place.
func patternOf(reason, place string) string {
	words := strings.Fields(reason)
	for i, word := range words {
		if strings.ContainsAny(word, "/0123456789") || strings.TrimFunc(word, unicode.IsPunct) == place {
			words[i] = "*"
		}
	}
	return strings.Join(words, " ")
}

func (g *grouper) addNodes(s *Snapshot, deployed []deploy.Deployed) {
	for _, n := range s.Nodes {
		for _, f := range s.Failures {
			name, ofTopology := strings.CutPrefix(f.Path, "topology/")
			switch {
			case f.Node != n.Name || strings.HasPrefix(f.Subject, "host:"):
			case f.Topology != "":
				g.add([]string{f.Topology}, n.Name, f.Path, f.Condition)
			case ofTopology:
				g.add([]string{name}, n.Name, f.Path, f.Condition)
			case !n.Reporting, f.Health == admin.HealthError && (f.Path == "store" || f.Path == "node"):
				g.add(topologiesOn(n.Name, s, deployed), n.Name, cmp.Or(f.Path, "node"), f.Condition)
			}
		}
	}
}

// topologiesOn names those with an agent that runs on a node, or should. A name may repeat.
func topologiesOn(node string, s *Snapshot, deployed []deploy.Deployed) (names []string) {
	for _, a := range s.Agents {
		if a.Node == node {
			names = append(names, a.Topology)
		}
	}
	for _, d := range deployed {
		for _, assigned := range d.Nodes {
			if slices.ContainsFunc(assigned, func(h deploy.Host) bool { return h.Name == node }) {
				names = append(names, d.Name)
			}
		}
	}
	return names
}

func (g *grouper) addHost(h *admin.FleetHost, edge edgeAgents) {
	if h.Health == fleet.OK {
		return
	}
	all := edge.topologiesOf(h)
	explained := false // whether h.Reason is one of its problems
	if h.State == admin.HostConnected {
		for _, p := range h.Problems {
			c := admin.Condition{Health: admin.HealthWarning, Reason: p.Reason}
			if p.Error {
				c.Health = admin.HealthError
			}
			g.add(edge.concerned(h, p.Path, all), h.Name, p.Path, c)
			explained = explained || h.Reason == p.Path+": "+p.Reason
		}
	}
	if !explained {
		g.add(all, h.Name, "host", admin.Condition{Health: admin.Health(h.Health), Reason: h.Reason})
	}
}

func (g *grouper) sorted() []admin.TopologyFailures {
	byTopology := map[string][]admin.FailureGroup{}
	for key, group := range g.groups {
		byTopology[key.topology] = append(byTopology[key.topology], group.FailureGroup)
	}
	all := []admin.TopologyFailures{}
	for name, groups := range byTopology {
		slices.SortFunc(groups, worstFirst)
		all = append(all, admin.TopologyFailures{Topology: name, Failures: firstOf(groups, groupsMax), Omitted: max(len(groups)-groupsMax, 0)})
	}
	slices.SortFunc(all, func(a, b admin.TopologyFailures) int {
		return cmp.Or(worstFirst(a.Failures[0], b.Failures[0]), cmp.Compare(a.Topology, b.Topology))
	})
	return firstOf(all, listMax)
}

func worstFirst(a, b admin.FailureGroup) int {
	return cmp.Or(
		cmp.Compare(b.Health.Rank(), a.Health.Rank()),
		cmp.Compare(b.Count, a.Count),
		cmp.Compare(a.Path, b.Path),
		cmp.Compare(a.Reason, b.Reason),
	)
}
