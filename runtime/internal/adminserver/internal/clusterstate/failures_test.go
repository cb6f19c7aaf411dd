//go:build long

package clusterstate

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/runtime/internal/fleet"
)

func lines(all []admin.TopologyFailures) (list []string) {
	for _, t := range all {
		for _, f := range t.Failures {
			list = append(list, fmt.Sprintf("%s: %s %s on %d %v: %s", t.Topology, f.Health, f.Path, f.Count, f.On, f.Reason))
		}
	}
	return list
}

func failingHost(name string, problems ...admin.HostProblem) admin.FleetHost {
	h := admin.FleetHost{Name: name, State: admin.HostConnected, Health: fleet.Error, Labels: map[string]string{"role": "web"}}
	h.Problems, h.Reason = problems, problems[0].Path+": "+problems[0].Reason
	return h
}

func TestFailuresAreGroupedByReasonAndTheWorstComeFirst(t *testing.T) {
	s := &Snapshot{Nodes: []admin.NodeState{{Name: "n1", Reporting: true}, {Name: "n2", Reporting: true}, {Name: "n3"}}}
	s.addInstance("n1", "avro", "", admin.Failure{Condition: admin.Condition{Health: admin.HealthError, Reason: "dial 10.0.0.1:4141: refused"}, Path: "agent/a/sink/k"})
	s.addInstance("n2", "avro", "", admin.Failure{Condition: admin.Condition{Health: admin.HealthError, Reason: "dial 10.0.0.2:4141: refused"}, Path: "agent/a/sink/k"},
		admin.Failure{Condition: admin.Condition{Health: admin.HealthWarning, Reason: "no business of a topology"}, Path: "node"})
	s.Failures = append(s.Failures, admin.Failure{Condition: admin.Condition{Health: admin.HealthError, Reason: "node n3 is down"}, Subject: "node:n3", Node: "n3"})
	deployed := []deploy.Deployed{
		{Name: "t", Nodes: map[string][]deploy.Host{"a": {{Name: "n1"}, {Name: "n2"}, {Name: "n3"}}}},
		{Name: "web", Selectors: map[string]string{"w": "role=web"}},
		{Name: "db", Selectors: map[string]string{"d": "role=db"}},
	}
	var hosts []admin.FleetHost
	for _, name := range strings.Fields("a b c d e f g") {
		hosts = append(hosts, failingHost(name,
			admin.HostProblem{Path: "agent/w/source/log", Reason: "open /logs/" + name + ".log as " + name + ": denied", Error: true},
			admin.HostProblem{Path: "agent/w/sink/out", Reason: "12 events wait"}))
	}
	hosts = append(hosts, failingHost("h", admin.HostProblem{Path: "topology/web", Reason: "version 2 does not run", Error: true}),
		admin.FleetHost{Name: "away", State: admin.HostSilent, Health: fleet.Error, Reason: "not heard from", Labels: map[string]string{"role": "db"}})

	want := []string{
		"web: error agent/w/source/log on 7 [a b c d e]: open /logs/a.log as a: denied",
		"web: error topology/web on 1 [h]: version 2 does not run",
		"web: warning agent/w/sink/out on 7 [a b c d e]: 12 events wait",
		"t: error agent/a/sink/k on 2 [n1 n2]: dial 10.0.0.1:4141: refused",
		"t: error node on 1 [n3]: node n3 is down",
		"db: error host on 1 [away]: not heard from",
	}
	if got := lines(groupFailures(s, hosts, deployed, "")); !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	if got := lines(groupFailures(s, hosts, deployed, "db")); !slices.Equal(got, want[5:]) {
		t.Errorf("for db alone: %q", got)
	}
}

func TestATopologyListsALimitedNumberOfReasons(t *testing.T) {
	var hosts []admin.FleetHost
	for i := range 50 {
		hosts = append(hosts, failingHost(fmt.Sprint("h", i), admin.HostProblem{Path: "topology/web", Reason: strings.Repeat("x", i+1)}))
	}
	got := groupFailures(new(Snapshot), hosts, nil, "")[0]
	if len(got.Failures) != groupsMax || got.Omitted != 50-groupsMax {
		t.Errorf("%d groups and %d omitted, of 50", len(got.Failures), got.Omitted)
	}
}
