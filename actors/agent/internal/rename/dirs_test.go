package rename

import (
	"testing"

	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

func TestABacklogStaysWithItsDirectoriesAsInFlume(t *testing.T) {
	file := func(path, text string, dataDirs ...string) *topologies.Topology {
		top := parse(path, text)
		top.Origin.Files = path
		channels := top.Agents[0].Channels
		for i, c := range channels {
			channels[i] = component(kinds.Channel, "file", c.Name, "", map[string]string{"dataDirs": dataDirs[i]})
		}
		return top
	}
	table := resolve(t, nil, file("f", two, "/d1", "/d2")).Table
	for name, next := range map[string]*topologies.Topology{
		"the first flow is deleted":   file("f", "web: r1(b)>c1 c1>k1(v)", "/d2"),
		"the second is split off":     file("g", "web: r1(b)>c1 c1>k1(v)", "/d2"),
		"another flow takes its name": file("f", "web: r1(b)>c1 c1>k1(v) r2(c)>c2 c2>k2(w)", "/d2", "/d3"),
	} {
		if got := resolve(t, table, next).Topology.Agents[0].Channels[0].StateName(); got != "c2" {
			t.Errorf("%s: the channel in /d2 has the state of %s, want c2", name, got)
		}
	}
}
