package controller_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// withoutNode3 runs test on three nodes for each way in which node 3 can be missing.
func withoutNode3(t *testing.T, test func(t *testing.T, c *cluster)) {
	for name, setup := range map[string]func(t *testing.T) *cluster{
		"just killed": func(t *testing.T) *cluster {
			c := newCluster(t, 3)
			c.wires.set(3, true)
			return c
		},
		"just killed as controller": func(t *testing.T) *cluster {
			c := newCluster(t, 3)
			c.log.elect(3)
			time.Sleep(5 * time.Second)
			c.wires.set(3, true)
			c.log.elect(2)
			return c
		},
		"fenced": func(t *testing.T) *cluster {
			c := newCluster(t, 3)
			c.wires.set(3, true)
			time.Sleep(15 * time.Second)
			return c
		},
		"drained": func(t *testing.T) *cluster {
			c := newCluster(t, 3)
			if err := c.nodes[1].Drain(t.Context(), controller.Drain{Node: 3}); err != nil {
				t.Fatal(err)
			}
			return c
		},
		"never started": func(t *testing.T) *cluster {
			c := newNodes(t, 3)
			c.wires.set(3, true)
			c.register(1)
			c.register(2)
			return c
		},
	} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(t, setup(t)) }) })
	}
}

func topicOf(t *testing.T) func([]controller.Result, error) *controller.Topic {
	return func(results []controller.Result, err error) *controller.Topic {
		t.Helper()
		if err != nil || results[0].Err != nil {
			t.Fatalf("results %+v, error %v", results, err)
		}
		return results[0].Topic
	}
}

func TestNewPartitionsAvoidAMissingNode(t *testing.T) {
	tier.Medium(t)
	for factor := 1; factor <= 3; factor++ {
		t.Run(fmt.Sprint("replicas=", factor), func(t *testing.T) {
			withoutNode3(t, func(t *testing.T, c *cluster) {
				topicOf(t)(c.nodes[1].CreateTopics(t.Context(), []controller.NewTopic{{Name: "orders", Partitions: 6, Factor: int16(factor)}}, false))
				topic := topicOf(t)(c.nodes[1].CreatePartitions(t.Context(), []controller.MorePartitions{{Name: "orders", Count: 12}}, false))
				leads := map[int32]int{}
				for _, p := range topic.Partitions {
					leads[p.Replicas[0]]++
					if len(p.Listed()) != factor || slices.Contains(p.Replicas[:min(factor, 2)], 3) {
						t.Errorf("partition %d is on %v, want %d replicas and node 3 only as the third", p.Index, p.Replicas, factor)
					}
				}
				if leads[1] != 6 || leads[2] != 6 {
					t.Errorf("preferred leaders %v, want 6 each on nodes 1 and 2", leads)
				}
			})
		})
	}
}

func TestInternalTopicsGetThreeReplicasWithAMissingNode(t *testing.T) {
	withoutNode3(t, func(t *testing.T, c *cluster) {
		topic := topicOf(t)(c.nodes[1].CreateTopics(t.Context(), []controller.NewTopic{{Name: "__consumer_offsets", Partitions: 2, Factor: -1}}, false))
		if got := topic.ReplicationFactor(); got != 3 {
			t.Errorf("replication factor %d, want 3", got)
		}
	})
}

func TestNewAgentsAvoidAMissingNode(t *testing.T) {
	withoutNode3(t, func(t *testing.T, c *cluster) {
		if _, err := c.nodes[1].Deploy(t.Context(), controller.Deployment{Name: "shop", Text: "x", Agents: []controller.Agent{{Name: "a1", Instances: 3}}}); err != nil {
			t.Fatal(err)
		}
		assigned := c.nodes[1].Image().Assignments()
		if len(assigned) != 3 || slices.ContainsFunc(assigned, func(a controller.Assignment) bool { return a.Node == 3 }) {
			t.Errorf("assignments %+v, want three and none on node 3", assigned)
		}
	})
}

func TestFewerReplicasDropAJustKilledNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		topicOf(t)(c.nodes[1].CreateTopics(t.Context(), []controller.NewTopic{{Name: "orders", Partitions: 6, Factor: 3}}, false))
		c.wires.set(3, true)
		for _, p := range topicOf(t)(c.nodes[1].ScaleReplicas(t.Context(), []controller.ReplicaCount{{Name: "orders", Factor: 2}})).Partitions {
			if len(p.Target) != 2 || slices.Contains(p.Target, 3) {
				t.Errorf("partition %d moves to %v, want nodes 1 and 2", p.Index, p.Target)
			}
		}
	})
}

func TestPartitionsThatCouldElectNoLeaderAreRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2)
		c.wires.set(2, true)
		time.Sleep(15 * time.Second)
		for factor, want := range map[int16]string{2: "(down: 2)", 3: "there are 2"} {
			results, err := c.nodes[1].CreateTopics(t.Context(), []controller.NewTopic{{Name: "orders", Partitions: 1, Factor: factor}}, false)
			if err != nil || !errors.Is(results[0].Err, kerr.InvalidReplicationFactor) || !strings.Contains(results[0].Err.Error(), want) {
				t.Errorf("%d replicas: %+v, %v; want INVALID_REPLICATION_FACTOR with %q", factor, results, err, want)
			}
		}
		assigned := controller.NewTopic{Name: "orders", Partitions: -1, Factor: -1, Replicas: map[int32][]int32{0: {1}, 1: {2}}}
		if results, err := c.nodes[1].CreateTopics(t.Context(), []controller.NewTopic{assigned}, false); err != nil || !errors.Is(results[0].Err, kerr.InvalidReplicaAssignment) {
			t.Errorf("a partition assigned to the fenced node: %+v, %v; want INVALID_REPLICA_ASSIGNMENT", results, err)
		}
	})
}
