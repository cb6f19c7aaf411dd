//go:build long

package fleet

import (
	"testing"

	"github.com/sluicehq/sluice/topologies"
)

func TestAPlanWarnsOfHostsThatWouldNotFollowARename(t *testing.T) {
	release := func(ids topologies.IDs) Release {
		return Release{Agents: []AgentDefinition{{Name: "web", IDs: idsOf("web", ids)}}}
	}
	reported := []HostTopology{{Name: "t"}}
	hosts := []FleetHost{
		{Name: "new", HostSummary: HostSummary{Topologies: reported, Policy: "p"}},
		{Name: "away"},
		{Name: "old", HostSummary: HostSummary{Topologies: reported}},
	}
	plain, renamed := release(topologies.IDs{"agent/web2": "other"}), release(topologies.IDs{"agent/web/source/nginx": "log"})
	for name, c := range map[string]struct {
		from, to Release
		warned   bool
	}{
		"a rename":               {plain, renamed, true},
		"its rollback":           {renamed, plain, true},
		"an earlier one":         {renamed, renamed, false},
		"one of another's agent": {release(nil), plain, false},
	} {
		var p HostPlan
		checkRenames(&p, hosts, c.from, c.to)
		if warned := len(p.Problems) > 0; warned != c.warned || warned && (p.Problems[0].Host != "old" || p.Problems[0].Hosts != 1) {
			t.Errorf("%s: %+v", name, p.Problems)
		}
	}
}
