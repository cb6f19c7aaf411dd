package cluster

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/runtime/admin"
)

// warnFullTargets names the nodes among those of a move that cannot take its records.
func warnFullTargets(w io.Writer, s admin.ClusterStatus, nodes []string) {
	for _, name := range nodes {
		if n, _ := s.Named(name); n.DiskFull != nil {
			_, _ = fmt.Fprintf(w, "warning: the disk of node %s is full: %s; the move may wait for space (--cancel cancels it)\n", n.Name, n.DiskFull)
		}
	}
}

func currentSoleReplicas(ctx context.Context, c *admin.Client, node string) ([]string, error) {
	cluster, err := c.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	s, err := c.Status(ctx)
	if err != nil || s.Kafka == nil {
		return nil, err
	}
	n, _ := cluster.Named(node)
	return soleReplicas(s.Kafka.Topics, cluster.Moves, n.Number), nil
}

// soleReplicas lists, as TOPIC/PARTITION, the partitions that node cannot hand over:
// it has their only replica, and they are not moving.
func soleReplicas(topics []admin.TopicStatus, moves []admin.Move, node int32) (names []string) {
	for _, t := range topics {
		for _, p := range t.Partitions {
			if p.Leader == node && p.Replicas == 1 &&
				!slices.ContainsFunc(moves, func(m admin.Move) bool { return m.Topic == t.Name && m.Partition == p.Index }) {
				names = append(names, fmt.Sprintf("%s/%d", t.Name, p.Index))
			}
		}
	}
	return names
}

func soleReplicasError(node string, sole []string) error {
	return fmt.Errorf("drain %s: it still leads %s with no other replica. To keep serving while it is stopped: sluice cluster move %s --to NODE",
		node, plural.Count(len(sole), "partition"), strings.Join(sole, " "))
}
