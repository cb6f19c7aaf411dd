package verdict

import (
	"slices"

	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/testfile"
	"github.com/sluicehq/sluice/topologies/kinds"
)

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
