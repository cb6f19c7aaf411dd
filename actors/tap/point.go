// Package tap samples the events that pass an agent's components. The flow's goroutines only copy
// a bounded sample into a queue; each tap's own goroutine filters it and keeps it for the client.
//
// Its names are exported for sluice's other folders. Only those in docs/reference/go-names.txt are promised.
package tap

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// Point is a place in a flow where taps attach. A nil Point is one without taps.
type Point struct {
	samplers atomic.Pointer[[]*sampler] // nil without taps; replaced, never changed
	changing sync.Mutex
}

// Offer shows a batch to the taps. It keeps no reference and never waits.
func (p *Point) Offer(batch *record.Slab) {
	if p != nil && p.samplers.Load() != nil {
		p.offer(batch.View())
	}
}

// OfferViews is Offer for a batch in pieces.
func (p *Point) OfferViews(views []record.View) {
	if p != nil && p.samplers.Load() != nil {
		p.offer(views...)
	}
}

func (p *Point) offer(views ...record.View) {
	if samplers := p.samplers.Load(); samplers != nil {
		for _, s := range *samplers {
			for _, v := range views {
				s.offer(v)
			}
		}
	}
}

func (p *Point) attach(s *sampler) {
	p.change(func(list []*sampler) []*sampler { return append(list, s) })
}

func (p *Point) detach(s *sampler) {
	p.change(func(list []*sampler) []*sampler {
		return slices.DeleteFunc(list, func(other *sampler) bool { return other == s })
	})
}

func (p *Point) change(edit func([]*sampler) []*sampler) {
	p.changing.Lock()
	defer p.changing.Unlock()
	var list []*sampler
	if old := p.samplers.Load(); old != nil {
		list = slices.Clone(*old)
	}
	if list = edit(list); len(list) == 0 {
		p.samplers.Store(nil)
	} else {
		p.samplers.Store(&list)
	}
}

// Side is where a component is tapped.
type Side string

// The sides.
const (
	In  Side = "in"  // a source before its interceptors; what a channel or a sink is given
	Out Side = "out" // a source after its interceptors; what sinks take from a channel
)

// Component is a source, channel or sink.
type Component struct {
	Node     string         `json:"node"`
	Agent    string         `json:"agent"`
	Category kinds.Category `json:"category"`
	Name     string         `json:"name"`
	Sides    []Side         `json:"sides"` // the first is the default
}

// Path is the component's actor path: "agent/a1/sink/k1".
func (c Component) Path() string { return path(c.Agent, c.Category, c.Name) }

func path(agent string, category kinds.Category, name string) string {
	return "agent/" + agent + "/" + string(category) + "/" + name
}

// place identifies a Point.
type place struct {
	path string
	side Side
}

// ComponentsOf lists the components of an agent that runs on node.
func ComponentsOf(node string, a *topologies.Agent) []Component {
	var list []Component
	for _, c := range a.Sources {
		list = append(list, Component{node, a.Name, kinds.Source, c.Name, []Side{Out, In}})
	}
	for _, c := range a.Channels {
		sides := []Side{Out} // it reads a topic, or only has a backlog
		if slices.ContainsFunc(a.Sources, func(s topologies.Component) bool { return slices.Contains(s.Channels, c.Name) }) {
			sides = []Side{In, Out}
		}
		list = append(list, Component{node, a.Name, kinds.Channel, c.Name, sides})
	}
	for _, c := range a.Sinks {
		list = append(list, Component{node, a.Name, kinds.Sink, c.Name, []Side{In}})
	}
	return list
}

// isCalled takes k1, sink/k1, a1/k1, a1/sink/k1 and the path; also with dots, and with "sinks" as in a flume.conf.
func (c Component) isCalled(name string) bool {
	category := string(c.Category)
	forms := [][]string{{c.Name}, {category, c.Name}, {c.Agent, c.Name}, {c.Agent, category, c.Name}, {c.Agent, category + "s", c.Name}}
	return name == c.Path() || slices.ContainsFunc(forms, func(words []string) bool {
		return name == strings.Join(words, "/") || name == strings.Join(words, ".")
	})
}

// listedMax bounds the components that an error names.
const listedMax = 50

// Find returns the instances, one for each node, of the one component that name stands for.
func Find(all []Component, name string) ([]Component, error) {
	found := slices.DeleteFunc(slices.Clone(all), func(c Component) bool { return !c.isCalled(name) })
	switch {
	case len(all) == 0:
		return nil, fmt.Errorf("component %q %w: no agent is running", name, ErrNotFound)
	case len(found) == 0:
		return nil, fmt.Errorf("component %q %w; there are:%s", name, ErrNotFound, listed(all))
	case slices.ContainsFunc(found, func(c Component) bool { return c.Path() != found[0].Path() }):
		return nil, fmt.Errorf("%q is ambiguous; write one of:%s", name, listed(found))
	}
	return found, nil
}

func listed(components []Component) string {
	var names []string
	for _, c := range components {
		names = append(names, strings.TrimPrefix(c.Path(), "agent/"))
	}
	slices.Sort(names)
	if names = slices.Compact(names); len(names) > listedMax {
		names = append(names[:listedMax], fmt.Sprintf("and %d more", len(names)-listedMax))
	}
	return "\n  " + strings.Join(names, "\n  ")
}
