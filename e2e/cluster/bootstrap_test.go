package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// untilOutput repeats a command until it prints text, and succeeds or fails as wanted.
func untilOutput(t *testing.T, succeeds bool, text string, args ...string) {
	t.Helper()
	harness.Until(t, fmt.Sprintf("%v to say %q", args, text), func() bool {
		stdout, stderr, code := harness.Call(t, args...)
		return (code == 0) == succeeds && strings.Contains(stdout+stderr, text)
	})
}

// untilVoters waits until the broker at address reports so many voters of the metadata.
func untilVoters(t *testing.T, address string, want int) {
	t.Helper()
	client := harness.NewClient(t, kgo.SeedBrokers(address))
	defer client.Close()
	request := kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{
		{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}},
	}}
	harness.Until(t, "all nodes to vote", func() bool {
		quorum, err := request.RequestWith(t.Context(), client.SeedBrokers()[0])
		return err == nil && len(quorum.Topics) == 1 && len(quorum.Topics[0].Partitions[0].CurrentVoters) == want
	})
}

func TestAnEmptyFirstControllerWaitsForItsCluster(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const both = "broker,controller"
	dir, nodes := harness.WorkDir(t), kraftNodes(t, 1, both, both, both)
	slices.SortFunc(nodes, func(a, b *kraftNode) int { return strings.Compare(a.controller, b.controller) })
	shared := kraftQuorum(nodes, false) + "listener.security.protocol.map=CLIENT:PLAINTEXT,CONTROLLER:PLAINTEXT\n"
	first, data := nodes[0], filepath.Join(dir, fmt.Sprint(nodes[0].id))
	startInOrder := func() {
		first.begin(t, dir, shared)
		first.UntilSaid("waiting for other nodes")
		untilOutput(t, false, nodes[2].controller+". Start them", "health", "--server", data)
		for _, n := range nodes[1:] {
			n.begin(t, dir, shared)
		}
		for _, n := range nodes {
			n.MustBeReady()
		}
	}
	startInOrder()
	harness.ExpectExit(t, 0, "", "topic", "create", "orders", "--replicas", "3", "--bootstrap-server", first.client)
	for _, n := range nodes {
		untilVoters(t, n.client, len(nodes))
	}
	for _, n := range nodes {
		n.Stop()
	}
	harness.Must(t, os.RemoveAll(data))
	startInOrder()
	untilOutput(t, true, "orders", "topic", "describe", "orders", "--bootstrap-server", first.client)
}

func TestHealthNamesAPeerOfAnotherClusterUntilItIsGone(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{Nodes: 1})
	one, two := c.Nodes[1], c.Add()
	one.Stop()
	two.Args = []string{"--bootstrap", "n2", "--bootstrap-expect", "1"}
	two.Start()
	one.Start()
	for m, peer := range map[*harness.Member]string{one: "n2", two: "n1"} {
		want := fmt.Sprintf("peer %q belongs to another cluster", peer)
		untilOutput(t, false, want, "health", "--server", m.Data)
		untilOutput(t, false, want, "cluster", "health", "--server", m.Data)
		m.Is().UntilReady()
	}
	two.Stop()
	untilOutput(t, true, "", "health", "--server", one.Data)
	untilOutput(t, true, "", "cluster", "health", "--server", one.Data)
}
