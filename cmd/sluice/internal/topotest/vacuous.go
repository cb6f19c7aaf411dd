package topotest

import (
	"fmt"
	"slices"

	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/harness"
	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/testfile"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// vacuous finds the expectations of test that could hold by accident.
func vacuous(file *testfile.File, test *testfile.Test) (problems harness.Problems) {
	for _, o := range file.UnnamedTopics(test) {
		problems = append(problems, harness.Problem{Pos: o.Pos,
			Message: fmt.Sprintf("nothing names %s, so events: [] would hold for any spelling of it", o.At),
			Hint:    "correct the name, or send an event whose header names this topic"})
	}
	isNull := func(e testfile.Endpoint) bool {
		a, ok := file.Topology.Agent(e.Agent)
		return ok && e.Kind == testfile.Sink && slices.ContainsFunc(a.Sinks, func(c topologies.Component) bool { return c.Name == e.Name && c.Kind.Has(kinds.Discards) })
	}
	for _, o := range test.Expect {
		places := o.Places()
		if i := slices.IndexFunc(places, isNull); i >= 0 && len(o.Events) > 0 && slices.ContainsFunc(places, func(e testfile.Endpoint) bool { return !isNull(e) }) {
			problems = append(problems, harness.Problem{Pos: o.Pos,
				Message: fmt.Sprintf("%s is a null sink, so the events that it takes are not delivered", places[i]),
				Hint:    "take it out of the list; if it shares a channel with a real sink, remove it from the topology"})
		}
	}
	return problems
}
