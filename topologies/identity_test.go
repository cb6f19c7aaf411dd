package topologies

import (
	"fmt"
	"maps"
	"slices"
	"testing"
)

func TestAPlanShowsARenameAsOneChange(t *testing.T) {
	old := &Topology{Agents: []Agent{{Name: "a1", Channels: []Component{{Name: "c1"}, {Name: "c2"}, {Name: "c3"}, {Name: "c4"}}}}}
	next := &Topology{Agents: []Agent{{Name: "web", Identity: Identity{State: "a1"}, Channels: []Component{
		{Name: "c2", Identity: Identity{State: "c1"}}, {Name: "c1", Identity: Identity{State: "c1_2"}}, {Name: "c3"},
	}}}}
	plan := Diff(old, next)
	var got []string
	for _, c := range plan.Changes {
		got = append(got, fmt.Sprintf("%s %s<%s %s", c.Action, c.Part(), c.RenamedFrom, c.Why))
	}
	want := []string{
		"restart agent/web/channel/c2<agent/a1/channel/c1 renamed from c1 of agent a1",
		"start agent/web/channel/c1< ",
		"restart agent/web/channel/c3<agent/a1/channel/c3 its agent is renamed from a1",
		"stop agent/a1/channel/c2< ",
		"stop agent/a1/channel/c4< ",
	}
	if !slices.Equal(got, want) {
		t.Errorf("changes:\n%q, want\n%q", got, want)
	}
	if got := plan.RenamedAgents(); !maps.Equal(got, map[string]string{"web": "a1"}) {
		t.Errorf("renamed agents: %v", got)
	}
}
