package kubernetes

import (
	"context"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/sluicehq/sluice/cmd/sluice/internal/removal"
	"github.com/sluicehq/sluice/runtime/admin"
)

// fakeCluster has five nodes. One that leaves loses a replica whenever the cluster is asked.
type fakeCluster struct {
	nodes       []admin.ClusterNode
	factor      int
	refuses     string
	rejoins     string // once, as soon as it has left
	mostLeaving int
}

func newFakeCluster(factor int) *fakeCluster {
	c := &fakeCluster{factor: factor}
	for i, name := range []string{"s-0", "s-1", "s-2", "s-3", "s-4"} {
		c.nodes = append(c.nodes, admin.ClusterNode{Number: int32(i + 1), Name: name, State: "alive", Replicas: 10 - i})
	}
	return c
}

func (c *fakeCluster) Status(context.Context) (admin.Status, error) {
	return admin.Status{Kafka: &admin.KafkaStatus{Topics: []admin.TopicStatus{{Name: "orders", Partitions: []admin.PartitionStatus{{Replicas: c.factor}}}}}}, nil
}

func (c *fakeCluster) Cluster(context.Context) (admin.ClusterStatus, error) {
	leaving := 0
	for i := range c.nodes {
		switch n := &c.nodes[i]; {
		case n.State == "gone" && n.Name == c.rejoins:
			n.State, c.rejoins = "alive", ""
		case n.Leaving && n.Replicas == 0:
			n.State, n.Leaving = "gone", false
		case n.Leaving:
			n.Replicas--
			leaving++
		}
	}
	c.mostLeaving = max(c.mostLeaving, leaving)
	return admin.ClusterStatus{Controller: 1, Nodes: slices.Clone(c.nodes)}, nil
}

func (c *fakeCluster) Drain(_ context.Context, d admin.DrainNode) error {
	if d.Remove && d.Node == c.refuses {
		return admin.ErrBadConfig
	}
	c.nodes[slices.IndexFunc(c.nodes, func(n admin.ClusterNode) bool { return n.Name == d.Node })].Leaving = d.Remove
	return nil
}

func (c *fakeCluster) staying() int {
	return len(slices.DeleteFunc(slices.Clone(c.nodes), func(n admin.ClusterNode) bool { return n.Leaving || n.State == "gone" }))
}

func TestSurplusNodesLeaveTogetherAndStayAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newFakeCluster(3)
		c.rejoins = "s-4"
		err := (&Scaler{cluster: c, replicas: 3, progress: io.Discard}).shrink(t.Context())
		if err != nil || c.nodes[3].State != "gone" || c.nodes[4].State != "gone" || c.staying() != 3 || c.mostLeaving != 2 || c.rejoins != "" {
			t.Errorf("got %v and %+v", err, c)
		}
	})
}

func TestARefusedScaleDownRemovesNoNode(t *testing.T) {
	pinned := newFakeCluster(3)
	pinned.refuses = "s-4"
	for _, c := range []*fakeCluster{newFakeCluster(4), pinned} {
		synctest.Test(t, func(t *testing.T) {
			if err := (&Scaler{cluster: c, replicas: 3, progress: io.Discard}).shrink(t.Context()); err == nil || c.staying() != 5 {
				t.Errorf("got %v and %+v", err, c)
			}
		})
	}
}

func TestAScaleDownFailsWhileASurplusNodeHasDeadLetters(t *testing.T) {
	for stateWithLetters, staying := range map[string]int{"alive": 5, "gone": 3} {
		synctest.Test(t, func(t *testing.T) {
			c := newFakeCluster(3)
			s := &Scaler{cluster: c, replicas: 3, progress: io.Discard}
			queues := make([]admin.DeadLetterQueue, 1)
			queues[0].Letters = 2
			letters := removal.LetterCheck{Status: func(_ context.Context, node string) (status admin.Status, _ error) {
				if node == "s-4" && c.nodes[4].State == stateWithLetters {
					status.DeadLetterQueues = queues
				}
				return status, nil
			}}
			for range 2 { // Helm may be run again
				if err := s.ScaleDown(t.Context(), 5, letters); err == nil || !strings.Contains(err.Error(), "2 dead letters") || c.staying() != staying {
					t.Errorf("letters on a node that is %s: got %v and %d nodes, want a refusal and %d", stateWithLetters, err, c.staying(), staying)
				}
			}
			queues[0].Letters = 0
			if err := s.ScaleDown(t.Context(), 5, letters); err != nil || c.staying() != 3 {
				t.Errorf("after a redrive: got %v and %d nodes, want 3", err, c.staying())
			}
		})
	}
}

func TestAnUpgradeCancelsAnAbandonedScaleDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newFakeCluster(3)
		c.nodes[4].Leaving = true
		status, err := (&Scaler{cluster: c, replicas: 5, progress: io.Discard}).grow(t.Context(), "s")
		if err != nil || c.staying() != 5 || hasNewNode(status) {
			t.Errorf("got %v and %+v", err, c)
		}
		if status.Nodes[4].Replicas = 1; !hasNewNode(status) {
			t.Error("a node with 1 of 35 replicas gets no more")
		}
	})
}
