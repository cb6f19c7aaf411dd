package broker_test

import (
	"regexp"
	"slices"
	"testing"

	"github.com/sluicehq/sluice/actors/broker/brokertest"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

var risePattern = regexp.MustCompile(`level=INFO msg="cluster version raised: [^"]+" (.*)`)

// wantRises waits until all nodes have stored version, and compares the attributes of all rises in the log.
func wantRises(t *testing.T, c *brokertest.Cluster, version string, want ...string) {
	t.Helper()
	for _, n := range c.Nodes {
		eventually(t, "the node stores version "+version, func() bool { return n.StoredClusterVersion() == version })
	}
	var got []string
	for _, match := range risePattern.FindAllStringSubmatch(c.Logged(), -1) {
		got = append(got, match[1])
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Fatalf("the rises in the log are %q, want %q", got, want)
	}
}

func TestEachNodeLogsOnceThatTheClusterVersionHasRisen(t *testing.T) {
	tier.Slow(t)
	c := brokertest.StartCluster(t, "")
	c.Add(2, "")
	wantRises(t, c, "7") // neither a new cluster nor a new node has seen one

	restart := func() {
		c.Stop(2)
		c.Start(2)
		if err := c.Nodes[2].Registrar.AwaitCluster(within(t)); err != nil {
			t.Fatal(err)
		}
	}
	if err := c.Nodes[2].DeleteClusterVersion(); err != nil {
		t.Fatal(err)
	}
	restart() // the version has risen before the upgraded node looks
	wantRises(t, c, "7", "on=2 from=6 version=7")

	restart()
	next := controller.ObjectChange{Kind: inventory.Cluster, Name: "version", Value: []byte("8")}
	if err := c.Nodes[1].Catalog.Controller().AlterObjects(within(t), next); err != nil {
		t.Fatal(err)
	}
	wantRises(t, c, "8", "on=1 from=7 version=8", "on=2 from=6 version=7", "on=2 from=7 version=8")
}
