package cluster

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/runtime/admin"
)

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
