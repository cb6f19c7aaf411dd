package cluster

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// branch is an actor with those below it.
type branch struct {
	Path, State string
	Children    []branch
}

// running are the paths that match, of the actors that run.
func (b branch) running(like *regexp.Regexp) (paths []string) {
	if like.MatchString(b.Path) && b.State == "RUNNING" {
		paths = append(paths, b.Path)
	}
	for _, child := range b.Children {
		paths = append(paths, child.running(like)...)
	}
	return paths
}

// awaitActors waits until the node's tree has these actors running, and no others
// whose paths match.
func awaitActors(m *harness.Member, like string, want ...string) {
	t := m.C.T
	t.Helper()
	defer func() {
		if t.Failed() {
			t.Log(m.Do("actor", "tree"))
		}
	}()
	want = slices.Sorted(slices.Values(want))
	harness.Until(t, fmt.Sprintf("%s runs %v", m.Name(), want), func() bool {
		var tree branch
		m.Ask(&tree, "actor", "tree")
		got := tree.running(regexp.MustCompile(like))
		slices.Sort(got)
		return slices.Equal(got, want)
	})
}

// placed is where a node says that agents run: their nodes, by their names.
func placed(m *harness.Member, verb string) map[string][]string {
	m.C.T.Helper()
	var all []struct {
		Nodes map[string][]struct{ Name string }
	}
	m.Ask(&all, "topology", verb)
	on := map[string][]string{}
	for _, topology := range all {
		for agent, hosts := range topology.Nodes {
			for _, h := range hosts {
				on[agent] = append(on[agent], h.Name)
			}
			slices.Sort(on[agent])
		}
	}
	return on
}

// deployIdle deploys agents that have nothing to do, each with its placement.
func deployIdle(c *harness.Cluster, placements map[string]string) {
	c.T.Helper()
	text := "version: 1\nname: idle\nagents:\n"
	for agent, placement := range placements {
		text += fmt.Sprintf(`  %s: {%s,
    sources: {in: {type: seq, totalEvents: 1, channels: [events]}},
    channels: {events: {type: memory}},
    sinks: {out: {type: "null", channel: events}}}
`, agent, placement)
	}
	file := filepath.Join(c.Dir, "idle.yaml")
	harness.WriteFile(c.T, file, text)
	c.Nodes[1].Do("deploy", file)
}

// Every node says the same of where agents run, and there they run and nowhere else.
// More instances of a sink and more partitions are more actors.
func TestAgentsRunWhereTheyArePlacedAndScalingAddsActors(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{})
	c.Create("orders", 1, 3)
	deployIdle(c, map[string]string{"one": "placement: node=n2", "all": "placement: every", "two": "placement: any, instances: 2"})
	want := map[string][]string{"one": {"n2"}, "all": {"n1", "n2", "n3"}}
	harness.Until(t, "two different nodes have the agent with two instances", func() bool {
		want["two"] = slices.Compact(placed(c.Nodes[1], "list")["two"])
		return len(want["two"]) == 2
	})
	// on are the paths of the agents that a node is to run, each with an end.
	on := func(m *harness.Member, end string) (paths []string) {
		for agent, nodes := range want {
			if slices.Contains(nodes, m.Name()) {
				paths = append(paths, "agent/"+agent+end)
			}
		}
		return paths
	}
	for _, m := range c.Nodes[1:] {
		for _, verb := range []string{"list", "describe"} {
			harness.Until(t, fmt.Sprintf("topology %s on %s says %v", verb, m.Name(), want), func() bool { return fmt.Sprint(placed(m, verb)) == fmt.Sprint(want) })
		}
		awaitActors(m, `^agent/\w+$`, on(m, "")...)
		awaitActors(m, `/sink/`, on(m, "/sink/out")...)
		awaitActors(m, `partition/orders-\d+$`, "broker/partition/orders-0")
	}

	c.Nodes[3].Do("scale", "sink", "two/out", "--instances", "3")
	c.Nodes[2].Do("scale", "topic", "orders", "--partitions", "3")
	for _, m := range c.Nodes[1:] {
		sinks := on(m, "/sink/out")
		if slices.Contains(want["two"], m.Name()) {
			sinks = append(sinks, "agent/two/sink/out-2", "agent/two/sink/out-3")
		}
		awaitActors(m, `partition/orders-\d+$`, "broker/partition/orders-0", "broker/partition/orders-1", "broker/partition/orders-2")
		awaitActors(m, `/sink/`, sinks...)
	}
	c.StopAll()
}
