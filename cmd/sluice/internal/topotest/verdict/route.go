package verdict

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/standin"
	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/testfile"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// Stage is a source, channel or sink that events pass through.
type Stage struct {
	Agent string
	*topologies.Component
}

// String is "channel a1.c1".
func (s Stage) String() string { return fmt.Sprintf("%s %s.%s", s.Kind.Category, s.Agent, s.Name) }

// Actor is the path of the stage's actor.
func (s Stage) Actor() string { return fmt.Sprintf("agent/%s/%s/%s", s.Agent, s.Kind.Category, s.Name) }

func (s Stage) is(category kinds.Category, names ...string) bool {
	return s.Kind.Category == category && (len(names) == 0 || slices.Contains(names, s.Kind.Name))
}

// queue is the name of the stage's dead-letter queue.
func (s Stage) queue() string {
	if s.is(kinds.Source) {
		return s.Agent + "/" + s.Name + ".source"
	}
	return s.Agent + "/" + s.Name
}

// Destination is a place that gets its own copy of an event. Sinks that share a channel, and
// channels under a load-balancing selector, are one destination: any of them may deliver it.
type Destination struct {
	Ends  []testfile.Endpoint
	paths [][]Stage // each way from the entry to one of Ends
}

func (d *Destination) String() string {
	names := make([]string, len(d.Ends))
	for i, end := range d.Ends {
		names[i] = strings.Replace(end.String(), "/", ".", 1)
	}
	return strings.Join(names, " or ")
}

func (d *Destination) stages() []Stage { return distinct(slices.Concat(d.paths...)) }

// optional reports whether an event with these headers gets here only by optional channels.
func (d *Destination) optional(headers map[string]string) bool {
	for _, path := range d.paths {
		optional := false
		for i := 1; i < len(path); i++ {
			optional = optional || path[i-1].is(kinds.Source) && isOptional(path[i-1].Settings.Afresh(), path[i].Name, headers)
		}
		if !optional {
			return false
		}
	}
	return len(d.paths) > 0
}

// isOptional takes a channel for required if it is so for some value of a multiplexing
// header and the event's value is not known, as when an interceptor sets it.
func isOptional(source topologies.Settings, channel string, headers map[string]string) bool {
	lists := func(name string) bool { return slices.Contains(source.List("selector."+name), channel) }
	if selectorOf(source) != "multiplexing" {
		return lists("optional")
	}
	header := cmp.Or(source.String("selector.header"), "flume.selector.header")
	if value, known := headers[header]; known {
		required := lists("mapping."+value) || !source.Has("selector.mapping."+value) && lists("default")
		return !required && lists("optional."+value)
	}
	return !lists("default") && !slices.ContainsFunc(source.Keys("selector.mapping."), func(v string) bool { return lists("mapping." + v) })
}

func selectorOf(source topologies.Settings) string {
	name := strings.TrimSpace(source.String("selector.type"))
	if kind, ok := kinds.Lookup(kinds.Selector, name); ok {
		return kind.Name
	}
	return name
}

// Route is where the load can go. Which event goes where is measured: see Learn.
type Route struct {
	Sources      []*standin.Source // at the entry
	Destinations []*Destination
	// Rereads is set if events wait in a file or topic, where no node counts them.
	Rereads bool
}

// NewRoute follows the topology from sources to the last sinks. If only is not empty, those
// sinks and topics are the destinations.
func NewRoute(t *standin.Topology, sources []*standin.Source, only []testfile.Endpoint) *Route {
	r := &Route{Sources: sources}
	w := walker{t, only, r}
	for _, source := range sources {
		r.Destinations = append(r.Destinations, w.source(source, nil)...)
	}
	r.Destinations = mergeOverlapping(r.Destinations)
	if len(only) == 0 {
		return r
	}
	var everyPath [][]Stage
	for _, d := range r.Destinations {
		everyPath = append(everyPath, d.paths...)
	}
	r.Destinations = slices.DeleteFunc(r.Destinations, func(d *Destination) bool { return !overlap(d.Ends, only) })
	for _, end := range only {
		if !slices.ContainsFunc(r.Destinations, func(d *Destination) bool { return slices.Contains(d.Ends, end) }) {
			r.Destinations = append(r.Destinations, &Destination{[]testfile.Endpoint{end}, everyPath})
		}
	}
	return r
}

// Stages lists the components on the route, from the entry on.
func (r *Route) Stages() []Stage {
	var all []Stage
	for _, d := range r.Destinations {
		all = append(all, d.stages()...)
	}
	return distinct(all)
}

// Conditional reports whether an event's content can decide where it goes.
func (r *Route) Conditional() bool {
	return slices.ContainsFunc(r.Stages(), func(s Stage) bool {
		return s.is(kinds.Source) && (s.Settings.Has("interceptors") || s.Settings.Has("selector.type")) || s.is(kinds.Sink, "kafka")
	})
}

type walker struct {
	topology *standin.Topology
	only     []testfile.Endpoint
	route    *Route
}

func (w walker) source(source *standin.Source, path []Stage) []*Destination {
	a, _ := w.topology.Original.Agent(source.Agent)
	w.route.Rereads = w.route.Rereads || source.Rereads
	c := named(a.Sources, source.Name)
	if c == nil { // a channel that reads a topic
		return w.channel(a, source.Name, path)
	}
	stage := Stage{a.Name, c}
	if slices.Contains(path, stage) { // a cycle
		return nil
	}
	var all []*Destination
	for _, channel := range c.Channels {
		all = append(all, w.channel(a, channel, append(slices.Clip(path), stage))...)
	}
	if selectorOf(c.Settings.Afresh()) == "load_balancing" {
		return merge(all)
	}
	return all
}

func (w walker) channel(a *topologies.Agent, name string, path []Stage) []*Destination {
	stage := Stage{a.Name, named(a.Channels, name)}
	if slices.Contains(path, stage) {
		return nil
	}
	path = append(slices.Clip(path), stage)
	w.route.Rereads = w.route.Rereads || stage.is(kinds.Channel, "kafka", "log", "topic")
	var all []*Destination
	sinks := 0
	for _, sink := range w.topology.Sinks {
		switch c := named(a.Sinks, sink.Name); {
		case sink.Agent != a.Name:
		case c != nil && c.Channels[0] == name:
			all, sinks = append(all, w.sink(sink, append(slices.Clip(path), Stage{a.Name, c}))...), sinks+1
		case c == nil && sink.Name == name: // a Kafka channel without a sink
			all, sinks = append(all, w.sink(sink, path)...), sinks+1
		}
	}
	if sinks > 1 {
		return merge(all)
	}
	return all
}

func (w walker) sink(sink *standin.Sink, path []Stage) (all []*Destination) {
	end := testfile.Endpoint{Kind: testfile.Sink, Agent: sink.Agent, Name: sink.Name}
	if !slices.Contains(w.only, end) {
		for _, next := range sink.Next {
			all = append(all, w.source(next, path)...)
		}
	}
	if len(all) == 0 {
		all = append(all, &Destination{[]testfile.Endpoint{end}, [][]Stage{path}})
	}
	return all
}

func named(components []topologies.Component, name string) *topologies.Component {
	if i := slices.IndexFunc(components, func(c topologies.Component) bool { return c.Name == name }); i >= 0 {
		return &components[i]
	}
	return nil
}

// merge makes one destination of alternatives.
func merge(alternatives []*Destination) []*Destination {
	if len(alternatives) == 0 {
		return nil
	}
	one := &Destination{}
	for _, d := range alternatives {
		one.Ends, one.paths = distinct(append(one.Ends, d.Ends...)), append(one.paths, d.paths...)
	}
	return []*Destination{one}
}

func mergeOverlapping(all []*Destination) (merged []*Destination) {
	for _, d := range all {
		for i := len(merged) - 1; i >= 0; i-- {
			if overlap(merged[i].Ends, d.Ends) {
				d = merge([]*Destination{merged[i], d})[0]
				merged = slices.Delete(merged, i, i+1)
			}
		}
		merged = append(merged, d)
	}
	return merged
}

func overlap(a, b []testfile.Endpoint) bool {
	return slices.ContainsFunc(a, func(e testfile.Endpoint) bool { return slices.Contains(b, e) })
}

func distinct[T comparable](all []T) (out []T) {
	for _, v := range all {
		if !slices.Contains(out, v) {
			out = append(out, v)
		}
	}
	return out
}

// nullSink returns the way to end, if that is a null sink.
func (d *Destination) nullSink(end testfile.Endpoint) (path []Stage, ok bool) {
	for _, path := range d.paths {
		if s := path[len(path)-1]; s.Kind.Has(kinds.Discards) && end == (testfile.Endpoint{Kind: testfile.Sink, Agent: s.Agent, Name: s.Name}) {
			return path, true
		}
	}
	return nil, false
}

// competes reports whether the null sink at the end of path takes events that could have gone
// to a real sink. If not, a selector sends them there, which is a way to drop them on purpose.
func (d *Destination) competes(path []Stage) bool {
	for _, s := range slices.Backward(path[:len(path)-1]) {
		shared := slices.ContainsFunc(d.paths, func(other []Stage) bool {
			return !other[len(other)-1].Kind.Has(kinds.Discards) && slices.Contains(other, s)
		})
		if shared {
			return s.is(kinds.Channel) || s.is(kinds.Source) && selectorOf(s.Settings.Afresh()) == "load_balancing"
		}
	}
	return false
}

// NullSinks are the sinks on the route that discard what they take.
func (r *Route) NullSinks() []Stage {
	return slices.DeleteFunc(r.Stages(), func(s Stage) bool { return !s.Kind.Has(kinds.Discards) })
}
