package adminserver

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/runtime/admin"
)

type probedNode struct {
	status  admin.Status
	cluster admin.ClusterStatus
}

func (n *probedNode) Status() admin.Status                  { return n.status }
func (n *probedNode) Cluster() (admin.ClusterStatus, error) { return n.cluster, nil }

func TestTheBrokerProbeWaitsForReplicasAndIgnoresAgents(t *testing.T) {
	n := &probedNode{cluster: admin.ClusterStatus{Asked: "n1", Nodes: []admin.ClusterNode{{Name: "n1", State: "alive"}, {Name: "n2", State: "fenced"}}}}
	probe := brokerProbe{status: n.Status, cluster: n.Cluster}
	for _, step := range []struct {
		what   string
		change func()
		want   string
	}{
		{"starting", func() { n.status.Waiting = "waiting for a quorum" }, "quorum"},
		{"behind", func() { n.status.Waiting, n.cluster.CatchingUp = "", []string{"orders-0"} }, "orders-0"},
		{"caught up", func() { n.cluster.CatchingUp = nil }, "<nil>"},
		{"an agent fails", func() { n.status.Agents = []agent.Status{{Name: "a1", State: agent.Failed}} }, "<nil>"},
		{"lagging later", func() { n.cluster.CatchingUp = []string{"orders-0"} }, "<nil>"},
		{"removed", func() { n.cluster.Nodes[0].State = "gone" }, "not a member"},
		{"stopping", func() { n.status.Draining = true }, "stopping"},
	} {
		step.change()
		if got := fmt.Sprint(probe.check()); !strings.Contains(got, step.want) {
			t.Errorf("%s: got %s, want %s", step.what, got, step.want)
		}
	}
}
