package cluster

import (
	"fmt"
	"io"
	"strconv"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkaclient"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/runtime/admin"
)

func writeWarnings(w io.Writer, warnings ...string) {
	for _, warning := range warnings {
		if warning != "" {
			_, _ = fmt.Fprintln(w, "warning:", warning)
		}
	}
}

// writePlan writes the moves between nodes to one writer, and the rest to another.
func writePlan(moves, rest io.Writer, plan admin.BalancePlan) error {
	var rows, diskRows [][]string
	for _, m := range plan.Moves {
		copied := "-"
		if m.NewReplicas() > 0 {
			copied = cli.BinarySize(m.Bytes)
		}
		rows = append(rows, []string{fmt.Sprintf("%s-%d", m.Topic, m.Partition), kafkaclient.Numbers(m.From), kafkaclient.Numbers(m.To), copied})
	}
	for _, m := range plan.DiskMoves {
		diskRows = append(diskRows, []string{fmt.Sprintf("%s-%d", m.Topic, m.Partition), fmt.Sprint(m.Node), m.Dir, cli.BinarySize(m.Bytes)})
	}
	if err := cli.Table(moves, "PARTITION FROM TO COPY", rows); err != nil {
		return err
	}
	if diskRows != nil {
		_, _ = fmt.Fprintln(rest)
		if err := cli.Table(rest, "PARTITION NODE TO-DISK COPY", diskRows); err != nil {
			return err
		}
	}
	_, _ = fmt.Fprintln(rest)
	return writePlanSummary(rest, plan)
}

func change[T any](before, after T, format func(T) string) string {
	if format(before) == format(after) {
		return format(before)
	}
	return format(before) + " -> " + format(after)
}

func writePlanSummary(w io.Writer, plan admin.BalancePlan) error {
	var rows [][]string
	for _, n := range plan.Nodes {
		rows = append(rows, []string{
			n.Name, cli.BinarySize(n.CapacityBytes),
			change(n.Before.Bytes, n.After.Bytes, cli.BinarySize),
			change(n.Before.InBytesPerSecond, n.After.InBytesPerSecond, cli.BinarySize),
			change(n.Before.OutBytesPerSecond, n.After.OutBytesPerSecond, cli.BinarySize),
			change(n.Before.Replicas, n.After.Replicas, strconv.Itoa),
			change(n.Before.Leaders, n.After.Leaders, strconv.Itoa),
		})
	}
	if err := cli.Table(w, "NODE CAPACITY BYTES IN/S OUT/S REPLICAS LEADERS", rows); err != nil {
		return err
	}
	copies := 0
	for _, m := range plan.Moves {
		copies += min(1, m.NewReplicas())
	}
	_, err := fmt.Fprintf(w, "\nplan: %s, %s between nodes, %d between disks; %s to copy; tolerance %d%%\n",
		plural.Count(len(plan.Moves)-copies, "leader change"), plural.Count(copies, "move"), len(plan.DiskMoves), cli.BinarySize(plan.CopyBytes), plan.TolerancePercent)
	return err
}
