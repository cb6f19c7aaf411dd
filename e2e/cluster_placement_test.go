package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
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
func (m *member) awaitActors(like string, want ...string) {
	t := m.c.t
	t.Helper()
	defer func() {
		if t.Failed() {
			t.Log(m.do("actor", "tree"))
		}
	}()
	want = slices.Sorted(slices.Values(want))
	until(t, fmt.Sprintf("%s runs %v", m.name(), want), func() bool {
		var tree branch
		m.ask(&tree, "actor", "tree")
		got := tree.running(regexp.MustCompile(like))
		slices.Sort(got)
		return slices.Equal(got, want)
	})
}

// placed is where a node says that agents run: their nodes, by their names.
func (m *member) placed(verb string) map[string][]string {
	m.c.t.Helper()
	var all []struct {
		Nodes map[string][]struct{ Name string }
	}
	m.ask(&all, "topology", verb)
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
func (c *cluster) deployIdle(placements map[string]string) {
	c.t.Helper()
	text := "version: 1\nname: idle\nagents:\n"
	for agent, placement := range placements {
		text += fmt.Sprintf(`  %s: {%s,
    sources: {in: {type: seq, totalEvents: 1, channels: [events]}},
    channels: {events: {type: memory}},
    sinks: {out: {type: "null", channel: events}}}
`, agent, placement)
	}
	file := filepath.Join(c.dir, "idle.yaml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		c.t.Fatal(err)
	}
	c.nodes[1].do("deploy", file)
}

// Every node says the same of where agents run, and there they run and nowhere else.
// More instances of a sink and more partitions are more actors.
func TestAgentsRunWhereTheyArePlacedAndScalingAddsActors(t *testing.T) {
	long(t)
	t.Parallel()
	c := newCluster(t, clusterSettings{})
	c.create("orders", 1, 3)
	c.deployIdle(map[string]string{"one": "placement: node=n2", "all": "placement: every", "two": "placement: any, instances: 2"})
	want := map[string][]string{"one": {"n2"}, "all": {"n1", "n2", "n3"}}
	until(t, "two different nodes have the agent with two instances", func() bool {
		want["two"] = slices.Compact(c.nodes[1].placed("list")["two"])
		return len(want["two"]) == 2
	})
	// on are the paths of the agents that a node is to run, each with an end.
	on := func(m *member, end string) (paths []string) {
		for agent, nodes := range want {
			if slices.Contains(nodes, m.name()) {
				paths = append(paths, "agent/"+agent+end)
			}
		}
		return paths
	}
	for _, m := range c.nodes[1:] {
		for _, verb := range []string{"list", "describe"} {
			until(t, fmt.Sprintf("topology %s on %s says %v", verb, m.name(), want), func() bool { return fmt.Sprint(m.placed(verb)) == fmt.Sprint(want) })
		}
		m.awaitActors(`^agent/\w+$`, on(m, "")...)
		m.awaitActors(`/sink/`, on(m, "/sink/out")...)
		m.awaitActors(`partition/orders-\d+$`, "broker/partition/orders-0")
	}

	c.nodes[3].do("scale", "sink", "two/out", "--instances", "3")
	c.nodes[2].do("scale", "topic", "orders", "--partitions", "3")
	for _, m := range c.nodes[1:] {
		sinks := on(m, "/sink/out")
		if slices.Contains(want["two"], m.name()) {
			sinks = append(sinks, "agent/two/sink/out-2", "agent/two/sink/out-3")
		}
		m.awaitActors(`partition/orders-\d+$`, "broker/partition/orders-0", "broker/partition/orders-1", "broker/partition/orders-2")
		m.awaitActors(`/sink/`, sinks...)
	}
	c.stopAll()
}
