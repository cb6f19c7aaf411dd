package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/inspect"
	"github.com/sluicehq/sluice/cmd/sluice/internal/nodeflags"
	"github.com/sluicehq/sluice/runtime/admin"
)

func newActor() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "actor",
		Short: "Inspect, restart or kill a node's actors",
		Example: `  sluice actor tree
  sluice actor kill agent/a1/sink/k1`,
	}
	cmd.AddCommand(
		newActorTree(), newActorInspect(),
		newDisturb("restart", "Restart an actor", (*admin.Client).RestartActor),
		newDisturb("kill", "Crash an actor to test its recovery", (*admin.Client).KillActor),
	)
	return cmd
}

func newActorTree() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "tree",
		Short: "Show the supervision tree with state, restarts, mailbox size and last failure",
		Example: `  sluice actor tree
  sluice actor tree --server /var/lib/sluice -o json`,
		Args: cobra.NoArgs,
	}
	form, client := cli.WithOutput(cmd), nodeflags.AboutOneNode(cmd, nodeflags.WithNode(cmd))
	all := cmd.Flags().Bool("all", false, "list every producer and consumer, not only the 10 busiest of each (JSON always has all)")
	cmd.RunE = nodeflags.Connected(client, func(c *admin.Client, _ []string) error {
		tree, err := c.ActorTree(cmd.Context())
		if err != nil {
			return err
		}
		if *form == "json" {
			return cli.WriteJSON(cmd.OutOrStdout(), tree)
		}
		return inspect.WriteTree(cmd.OutOrStdout(), tree, *all)
	})
	return cmd
}

func newActorInspect() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "inspect PATH",
		Short: "Show one actor and its last failure in full",
		Long:  `Shows one actor. PATH is a path from sluice actor tree, or any suffix of one that is unique.`,
		Example: `  sluice actor inspect agent/a1/source/r1
  sluice actor inspect agent/a1 -o json`,
		Args: cobra.ExactArgs(1),
	}
	form, client := cli.WithOutput(cmd), nodeflags.AboutOneNode(cmd, nodeflags.WithNode(cmd))
	cmd.RunE = nodeflags.Connected(client, func(c *admin.Client, args []string) error {
		path, err := inspect.FindActor(cmd.Context(), c, args[0])
		if err != nil {
			return err
		}
		n, err := c.InspectActor(cmd.Context(), path)
		if err != nil {
			return err
		}
		if *form == "json" {
			return cli.WriteJSON(cmd.OutOrStdout(), n)
		}
		return inspect.WriteActor(cmd.OutOrStdout(), n)
	})
	return cmd
}

func newDisturb(verb, short string, do func(*admin.Client, context.Context, string) error) *cobra.Command {
	cmd := &cobra.Command{
		Use:   verb + " PATH",
		Short: short + " (the node needs --allow-chaos)",
		Example: fmt.Sprintf(`  sluice actor %s agent/a1/sink/k1
  sluice actor %s agent/a1/channel/c1 --server /var/lib/sluice`, verb, verb),
		Args: cobra.ExactArgs(1),
	}
	form, client := cli.WithOutput(cmd), nodeflags.AboutOneNode(cmd, nodeflags.WithNode(cmd))
	cmd.RunE = nodeflags.Connected(client, func(c *admin.Client, args []string) error {
		path, err := inspect.FindActor(cmd.Context(), c, args[0])
		if err != nil {
			return err
		}
		if err := do(c, cmd.Context(), path); err != nil {
			return err
		}
		next := "`sluice actor tree` shows the restart"
		if inspect.IsClient(path) {
			next = "its connection is closed, and the client gets a new actor when it reconnects"
		}
		return cli.Report(cmd.OutOrStdout(), *form, map[string]string{verb: path}, "%s %s: done; %s\n", verb, path, next)
	})
	return cmd
}
