package chaoscmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/chaos"
	"github.com/sluicehq/sluice/runtime/admin"
)

func newStatus() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "status",
		Short: "List the faults that are in effect, with the time left",
		Example: `  sluice chaos status
  sluice chaos status --server /var/lib/sluice -o json`,
		Args: cobra.NoArgs,
	}
	form, connect := cli.WithOutput(cmd), withNode(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		n, err := connect()
		if err != nil {
			return err
		}
		var s chaos.Status
		if a, ok := n.stopped(cmd.Context()); ok {
			s = chaos.Status{Faults: []chaos.Active{a}, Unreachable: a.Nodes}
		} else if s, err = request(cmd.Context(), n, n.client.Faults); err != nil {
			return err
		}
		if *form == "json" {
			return cli.WriteJSON(cmd.OutOrStdout(), s)
		}
		return writeStatus(cmd.OutOrStdout(), s)
	}
	return cmd
}

func writeStatus(out io.Writer, s chaos.Status) error {
	var rows [][]string
	for _, a := range s.Faults {
		rows = append(rows, []string{a.ID, a.Summary, nodesOf(a), roundUp(a.Left()).String()})
	}
	if len(rows) == 0 {
		cli.Say(out, "no faults")
	} else if err := cli.Table(out, "ID FAULT NODES LEFT", rows); err != nil {
		return err
	}
	if len(s.Unreachable) > 0 {
		cli.Say(out, "no answer from %s", strings.Join(s.Unreachable, ", "))
	}
	return nil
}

func newHeal() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "heal [ID]",
		Short: "End one fault, or all, before the time is up",
		Long: `Ends the fault with this ID, or all faults. It works across a partition that chaos made.

A killed or paused node is not on the network. Heal reaches it if this command, or the node
that it asks, runs on the same machine as the same user. If no other node can be asked, pass
the data directory as --server. A fault that remains makes the command exit with 1.`,
		Example: `  sluice chaos heal
  sluice chaos heal k3vq7xna --server /var/lib/sluice`,
		Args: cobra.MaximumNArgs(1),
	}
	form, connect := cli.WithOutput(cmd), withNode(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 1 && args[0] == "" { // an unset shell variable must not heal everything
			return &cli.UsageError{Err: errors.New("the ID is empty; leave it out to heal all faults")}
		}
		n, err := connect()
		if err != nil {
			return err
		}
		var result chaos.HealResult
		retryWhileStopping(func() bool {
			result, err = heal(cmd.Context(), n, strings.Join(args, ""), cmd.ErrOrStderr())
			return n.dir == "" || !errors.Is(err, admin.ErrUnreachable)
		})
		if err != nil {
			return err
		}
		if *form == "json" {
			return errors.Join(cli.WriteJSON(cmd.OutOrStdout(), result), reportHealing(io.Discard, result))
		}
		return reportHealing(cmd.OutOrStdout(), result)
	}
	return cmd
}

func heal(ctx context.Context, n node, id string, notes io.Writer) (chaos.HealResult, error) {
	var woken []chaos.Active
	if a, ok := n.stopped(ctx); ok && (id == "" || id == a.ID) {
		// A killed node has lost its other faults, and cannot be asked before it has started.
		if woken = wake(ctx, a).Healed; len(woken) > 0 && a.Fault.Kind == chaos.KillNode {
			cli.Say(notes, "%s is starting; if other nodes have faults, run this command again once it answers", nodesOf(a))
			return chaos.HealResult{Healed: woken}, nil
		}
	}
	result, err := request(ctx, n, func(ctx context.Context) (chaos.HealResult, error) { return n.client.HealFaults(ctx, id) })
	if err != nil && (id == "" || len(woken) == 0) {
		return result, err
	}
	remaining := result.Remaining
	result.Remaining = nil
	for _, a := range remaining {
		here := wake(ctx, a)
		woken, result.Remaining = append(woken, here.Healed...), append(result.Remaining, here.Remaining...)
	}
	for _, a := range woken {
		if !slices.ContainsFunc(result.Healed, func(h chaos.Active) bool { return h.ID == a.ID }) {
			result.Healed = append(result.Healed, a)
		}
	}
	return result, nil
}

// wake ends a fault on those of its killed or paused nodes that are on this machine.
func wake(ctx context.Context, a chaos.Active) (result chaos.HealResult) {
	woken, rest := a, a
	woken.Nodes = chaos.Wake(ctx, a)
	rest.Nodes = slices.DeleteFunc(slices.Clone(a.Nodes), func(name string) bool { return slices.Contains(woken.Nodes, name) })
	if len(woken.Nodes) > 0 {
		result.Healed = append(result.Healed, woken)
	}
	if len(rest.Nodes) > 0 {
		result.Remaining = append(result.Remaining, rest)
	}
	return result
}

// reportHealing prints what was healed, and returns what remains as an error.
func reportHealing(out io.Writer, result chaos.HealResult) error {
	for _, a := range result.Healed {
		cli.Say(out, "%s: healed %s", a.ID, describe(a))
	}
	if len(result.Healed)+len(result.Remaining) == 0 {
		cli.Say(out, "no faults")
	}
	if len(result.Unreachable) > 0 {
		cli.Say(out, "no answer from %s; any fault there ends when its time is up", strings.Join(result.Unreachable, ", "))
	}
	var remaining []error
	for _, a := range result.Remaining {
		remaining = append(remaining, fmt.Errorf("%s: %s remains on %s for up to %v; to end it sooner, run sluice chaos heal --server DATA_DIR on that machine, as the node's user",
			a.ID, a.Fault.Kind, nodesOf(a), roundUp(a.Left())))
	}
	return errors.Join(remaining...)
}
