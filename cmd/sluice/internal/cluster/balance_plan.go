package cluster

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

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

// LeftOutError is a balance that has made the moves it could, but is incomplete for a reason other
// than a disk: a node is down or drained, say, or a reassignment is stuck.
type LeftOutError struct{ error }

// BalanceFlags are those of the commands that balance. A zero value was not given.
type BalanceFlags struct {
	Form                       string
	Wait                       time.Duration
	Throttle                   string
	TolerancePercent, MaxMoves int
	// added is the name of a node that has to take part.
	added string
}

func (f BalanceFlags) options() (admin.BalanceOptions, error) {
	options := admin.BalanceOptions{TolerancePercent: f.TolerancePercent, MaxMoves: f.MaxMoves}
	if f.Throttle == "" {
		return options, nil
	}
	rate, err := ParseRate(f.Throttle)
	options.ThrottleBytesPerSecond = &rate
	return options, err
}

// PlanBalance shows what Balance would do. With onlyMoves, the rest of the plan goes to stderr.
func PlanBalance(cmd *cobra.Command, c *admin.Client, f BalanceFlags, onlyMoves bool) error {
	plan, err := c.PlanBalance(cmd.Context(), admin.BalanceOptions{TolerancePercent: f.TolerancePercent})
	if err != nil {
		return err
	}
	out := cmd.OutOrStdout()
	switch {
	case onlyMoves && f.Form == "json":
		err = cli.WriteJSON(out, plan.Moves)
	case f.Form == "json":
		err = cli.WriteJSON(out, plan)
	case onlyMoves:
		err = writePlan(out, cmd.ErrOrStderr(), plan)
	default:
		err = writePlan(out, out, plan)
	}
	writeWarnings(cmd.ErrOrStderr(), plan.Warnings...)
	if plan.Obstacle != "" && len(plan.Moves)+len(plan.DiskMoves) == 0 {
		return errors.Join(err, fmt.Errorf("balance: %s", plan.Obstacle))
	}
	writeWarnings(cmd.ErrOrStderr(), plan.Obstacle)
	return err
}

// Balance starts a balance, or joins the running one, and waits for it. done begins the last line.
func Balance(cmd *cobra.Command, c *admin.Client, f BalanceFlags, done string) error {
	options, err := f.options()
	if err != nil {
		return err
	}
	started, err := c.StartBalance(cmd.Context(), options)
	if err != nil {
		return err
	}
	stderr, status := cmd.ErrOrStderr(), started.Status
	if started.Plan == nil {
		_, _ = fmt.Fprintln(stderr, "balance: continuing the one in progress")
	} else if err := writePlanSummary(stderr, *started.Plan); err != nil {
		return err
	}
	if status.State == admin.BalanceRunning && f.Wait == 0 {
		writeWarnings(stderr, status.Warnings...)
		_, _ = fmt.Fprintln(stderr, "balance: started; sluice cluster info shows the progress")
		return nil
	}
	status, err = followBalance(cmd, c, status, f.Wait)
	writeWarnings(stderr, status.Warnings...)
	if err != nil {
		return err
	}
	moved := plural.Count(status.Moved, "partition")
	if status.State != admin.BalanceDone {
		err := fmt.Errorf("balance: %s after %s moved: %s", status.State, moved, status.Reason)
		if status.State == admin.BalanceIncomplete && started.Plan != nil && started.Plan.Obstacle == "" {
			return LeftOutError{err}
		}
		return err
	}
	// A balance is complete without an empty node that is cordoned or drained; the addition of that node is not.
	if i := slices.IndexFunc(status.Warnings, func(w string) bool { return strings.HasPrefix(w, "node "+f.added+" ") }); i >= 0 {
		return fmt.Errorf("balance: incomplete after %s moved: %s", moved, status.Warnings[i])
	}
	result := map[string]any{"moved": status.Moved, "copiedBytes": status.CopiedBytes}
	if status.Warnings != nil {
		result["warnings"] = status.Warnings
		return cli.Did(cmd, f.Form, result, "%s: %s moved, with %s", done, moved, plural.Count(len(status.Warnings), "warning"))
	}
	return cli.Did(cmd, f.Form, result, "%s: %s moved", done, moved)
}

// CancelBalance ends the running balance.
func CancelBalance(cmd *cobra.Command, c *admin.Client, f BalanceFlags) error {
	status, err := c.CancelBalance(cmd.Context())
	if err != nil {
		return err
	}
	if status.State != admin.BalanceRunning {
		return cli.Did(cmd, f.Form, map[string]any{"cancelled": false}, "no balance is running")
	}
	if f.Wait > 0 {
		if status, err = followBalance(cmd, c, status, f.Wait); err != nil {
			return err
		}
	}
	return cli.Did(cmd, f.Form, map[string]any{"cancelled": true, "moved": status.Moved}, "balance cancelled after %s moved", plural.Count(status.Moved, "partition"))
}
