//go:build long

package topotest

import (
	"testing"

	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/testfile"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

func TestExpectationsThatCouldHoldByAccidentAreErrors(t *testing.T) {
	a := topologies.Agent{Name: "a"}
	for _, typ := range []string{"null", "logger"} {
		s := topologies.SettingsOf(kinds.Sink, typ, nil)
		a.Sinks = append(a.Sinks, topologies.Component{Name: typ, Kind: s.Kind(), Settings: s})
	}
	file := &testfile.File{Topology: &topologies.Topology{Agents: []topologies.Agent{a}}}
	null, logger := testfile.Endpoint{Kind: testfile.Sink, Agent: "a", Name: "null"}, testfile.Endpoint{Kind: testfile.Sink, Agent: "a", Name: "logger"}
	one := []testfile.Expected{{}}
	for name, c := range map[string]struct {
		output testfile.Output
		want   int
	}{
		"nothing at an unnamed topic": {testfile.Output{At: testfile.Endpoint{Kind: testfile.Topic, Name: "ordrs"}}, 1},
		"a real or a null sink":       {testfile.Output{At: logger, Or: []testfile.Endpoint{null}, Events: one}, 1},
		"a null sink on purpose":      {testfile.Output{At: null, Events: one}, 0},
	} {
		if got := vacuous(file, &testfile.Test{Expect: []testfile.Output{c.output}}); len(got) != c.want {
			t.Errorf("%s: got %v, want %d problems", name, got, c.want)
		}
	}
}
