package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkaclient"
)

func newGroup() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "group",
		Short: "Look at consumer groups, and move what they have committed",
		Example: `  sluice group list
  sluice group describe billing`,
	}
	cmd.AddCommand(newGroupList(), newGroupDescribe(), newGroupSeek(), newGroupDelete())
	return cmd
}

func newGroupList() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List groups with their lag",
		Example: `  sluice group list
  sluice group list --state Empty -o json`,
		Args: cobra.NoArgs,
	}
	broker, form := kafkaclient.WithBroker(cmd), cli.WithOutput(cmd)
	states := cmd.Flags().StringArray("state", nil, "only groups in this state (Stable, Empty, …)")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return kafkaclient.PrintGroupList(cmd, broker, *form, *states)
	}
	return cmd
}

func newGroupDelete() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "delete NAME...",
		Short: "Delete groups without members, and what they have committed",
		Example: `  sluice group delete billing --yes
  sluice group delete billing --topic orders --yes`,
		Args: cobra.MinimumNArgs(1),
	}
	broker, form := kafkaclient.WithBroker(cmd), cli.WithOutput(cmd)
	topic := cmd.Flags().String("topic", "", "only what is committed for this topic")
	yes := cmd.Flags().Bool("yes", false, "do it; without it nothing is deleted")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if !*yes {
			return &cli.UsageError{Err: fmt.Errorf("group delete forgets what %s committed; say so with --yes", strings.Join(args, ", "))}
		}
		return kafkaclient.DeleteGroups(cmd, broker, *form, args, *topic)
	}
	return cmd
}

func newGroupSeek() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "seek NAME --to WHERE",
		Short: "Move what a group has committed; nobody may be consuming",
		Long: `Moves what a group has committed. WHERE is start, end, an offset, -N (N records
back from the end), +N or ~N (forth or back from what is committed), or @TIME
(RFC 3339, or milliseconds since the epoch).`,
		Example: `  sluice group seek billing --to @2026-11-22T10:00:00Z --dry-run
  sluice group seek billing --topic orders --to start`,
		Args: cobra.ExactArgs(1),
	}
	broker, form := kafkaclient.WithBroker(cmd), cli.WithOutput(cmd)
	to := cmd.Flags().String("to", "", "where to: start, end, N, -N, +N, ~N or @TIME")
	only := cmd.Flags().StringArray("topic", nil, "this topic, or TOPIC:0,1 for some of its partitions; without it, all that the group has committed")
	dry := cmd.Flags().Bool("dry-run", false, "only show what would be committed")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return kafkaclient.SeekGroup(cmd, broker, *form, args[0], *to, *only, *dry)
	}
	return cmd
}

func newGroupDescribe() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "describe NAME...",
		Short: "Show a group's members, offsets and lag",
		Example: `  sluice group describe billing
  sluice group describe billing -o json`,
		Args: cobra.MinimumNArgs(1),
	}
	broker, form := kafkaclient.WithBroker(cmd), cli.WithOutput(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return kafkaclient.PrintGroups(cmd, broker, *form, args)
	}
	return cmd
}
