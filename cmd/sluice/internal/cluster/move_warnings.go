package cluster

import (
	"context"
	"fmt"
	"io"
	"maps"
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

// soleReplicas lists, as TOPIC/PARTITION, the partitions whose leadership node cannot transfer:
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

// replicaCounts are the replica counts of each topic's partitions, by index.
type replicaCounts map[string][]int

func currentReplicas(ctx context.Context, c *admin.Client) (replicaCounts, error) {
	s, err := c.Status(ctx)
	if err != nil || s.Kafka == nil {
		return nil, err
	}
	counts := replicaCounts{}
	for _, t := range s.Kafka.Topics {
		for _, replicas := range t.Assignment { // without a third voter
			counts[t.Name] = append(counts[t.Name], len(replicas))
		}
	}
	return counts, nil
}

// warnMoves warns of the moves that leave a partition with fewer replicas than it has.
func (r replicaCounts) warnMoves(w io.Writer, moves []admin.Move) {
	lowered, to := map[int][]string{}, 0 // partitions by their former count
	for _, m := range moves {
		if has := r[m.Topic]; int(m.Partition) < len(has) && len(m.To) > 0 && len(m.To) < has[m.Partition] {
			to = len(m.To)
			lowered[has[m.Partition]] = append(lowered[has[m.Partition]], m.String())
		}
	}
	for _, from := range slices.Sorted(maps.Keys(lowered)) {
		warnFewerReplicas(w, strings.Join(lowered[from], ", "), from, to, fmt.Sprintf("move again with %d nodes in --to", from))
	}
}

// warnScale warns if any partition of topic has more replicas than to, and reports whether it did.
func (r replicaCounts) warnScale(w io.Writer, topic string, to int) bool {
	if len(r[topic]) == 0 || slices.Max(r[topic]) <= to {
		return false
	}
	from := slices.Max(r[topic])
	warnFewerReplicas(w, topic, from, to, fmt.Sprintf("run sluice scale topic %s --replicas %d", topic, from))
	return true
}

func warnFewerReplicas(w io.Writer, what string, from, to int, undo string) {
	_, _ = fmt.Fprintf(w, "warning: %s: fewer replicas, from %d to %d. %s. To undo it, %s.\n", what, from, to, tolerance(to), undo)
}

// tolerance says what a partition with so many replicas survives. It needs a majority to
// serve, and an acknowledged record is on a majority of the disks.
func tolerance(replicas int) string {
	switch replicas {
	case 1:
		return "With 1 replica a partition survives no failure: it is unavailable while its node is down, and its records are lost with that disk"
	case 2:
		return "With 2 replicas a partition keeps a third copy as a voter, so it takes the space of 3 and stays available with one node down; without a third node it stops with either of the two"
	}
	return fmt.Sprintf("With %d replicas a partition stays available with up to %d of its nodes down, and its records survive the loss of up to %d of its disks",
		replicas, (replicas-1)/2, replicas/2)
}
