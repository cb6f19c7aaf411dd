// Package tablecmd is the sluice table command.
package tablecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/actors/sink"
	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/nodeflags"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/runtime/admin"
)

const examples = `  sluice table merge shop files amount
  sluice table merge shop table order.amount_2 -o json`

const (
	pollEvery = 250 * time.Millisecond
	// tellWaitingAfter is longer than a healthy sink takes for a batch.
	tellWaitingAfter = 3 * time.Second
)

// Command returns sluice table.
func Command() *cobra.Command {
	cmd := &cobra.Command{Use: "table", Short: "Merge the columns of a Parquet lake or an Iceberg table", Example: examples}
	cmd.AddCommand(newMerge())
	return cmd
}

func newMerge() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "merge AGENT SINK COLUMN",
		Short: "Move a field's values from NAME_2 and _unknown into its column",
		Long: `A table may have values that did not fit their column in a second column, such as amount_2,
or in _unknown. This moves those values into the column, widens it as they need, and drops the
second columns. COLUMN is the column or one of its second columns, with dots within a struct.

The sink must be running. It rewrites the files of each of its tables that has the column, and its
records wait meanwhile. The command waits for that on each node that runs the sink. The merge goes
on after Ctrl-C or a lost connection, and repeating the command is harmless.

It exits with 1 if the merge fails, or if there is nothing to merge.`,
		Example:           examples,
		Args:              cobra.ExactArgs(3),
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	form, connect := cli.WithOutput(cmd), nodeflags.WithServer(cmd)
	node := cmd.Flags().String("node", "", "only on this node or edge host (default: all that run the sink)")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		client, err := connect()
		if err != nil {
			return err
		}
		m := merge{cmd, client, admin.TableColumn{Agent: args[0], Sink: args[1], Column: args[2]}}
		results, err := m.everywhere(cmd.Context(), *node)
		return errors.Join(m.report(*form, results), err)
	}
	return cmd
}

// merge is one run of the command.
type merge struct {
	cmd    *cobra.Command
	client *admin.Client
	of     admin.TableColumn
}

// result is a merge on one node or host.
type result struct {
	Node string `json:"node"`
	admin.TableMerge
}

// everywhere merges on one node after the other, since they may share a table. One failure does not stop the others.
func (m merge) everywhere(ctx context.Context, only string) (results []result, failures error) {
	nodes, unreachable, err := m.client.On(only).SinkNodes(ctx, m.of.Agent, m.of.Sink)
	if err != nil {
		return nil, err
	}
	if len(unreachable) > 0 {
		failures = fmt.Errorf("no answer from %s, which may run the sink too; repeat this later, or name a node with --node", plural.Some(unreachable, 3))
	}
	slices.Sort(nodes)
	for _, node := range nodes {
		job, err := m.on(ctx, node)
		if job.ID != "" {
			results = append(results, result{node, job})
		}
		if err != nil {
			failures = errors.Join(failures, fmt.Errorf("merge %s in sink %s on %s: %w", m.of.Column, m.of.Sink, node, err))
		}
		if ctx.Err() != nil {
			break
		}
	}
	if failures == nil && !slices.ContainsFunc(results, result.changed) {
		failures = fmt.Errorf("nothing to merge: the column %s has all values of its field; sluice health names those that have second columns", m.of.Column)
	}
	return results, failures
}

func (r result) changed() bool { return r.State == sink.MergeDone && r.Files > 0 }

// on shows the progress of a merge until it ends.
func (m merge) on(ctx context.Context, node string) (admin.TableMerge, error) {
	client := m.client.On(node)
	job, err := client.StartTableMerge(ctx, m.of)
	if err != nil {
		return job, err
	}
	pace := cli.NewPace(m.cmd.ErrOrStderr(), terminal.Escape("merge on "+node))
	pace.Unit = "megabyte"
	defer pace.End()
	for began, told := time.Now(), false; job.Finished.IsZero(); {
		if job.Bytes > 0 {
			pace.Is(int((job.Bytes - job.BytesDone + 999_999) / 1_000_000))
		}
		if job.State == sink.MergeWaiting && !told && time.Since(began) > tellWaitingAfter {
			told = true
			cli.Say(m.cmd.ErrOrStderr(), "waiting for the sink to end its batch; sluice health shows a sink that is failing")
		}
		backoff.Sleep(ctx, pollEvery)
		next, err := client.TableMerge(ctx, m.of.Agent, m.of.Sink, job.ID)
		if err != nil {
			return job, fmt.Errorf("lost track of the merge, which loses no value; run this again to finish it: %w", cmp.Or(ctx.Err(), err))
		}
		job = next
	}
	if job.Error != "" {
		return job, errors.New(job.Error)
	}
	return job, nil
}

func (m merge) report(form string, results []result) error {
	if form == "json" {
		return cli.WriteJSON(m.cmd.OutOrStdout(), append([]result{}, results...))
	}
	for _, r := range results {
		if !r.changed() {
			continue
		}
		line := fmt.Sprintf("%s/%s on %s: merged %s; moved %s and rewrote %s",
			m.of.Agent, m.of.Sink, r.Node, r.Column, plural.Count(r.Values, "value"), plural.Count(r.Files, "file"))
		if _, err := fmt.Fprintln(m.cmd.OutOrStdout(), terminal.Escape(line)); err != nil {
			return err
		}
	}
	return nil
}
