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
		Short: "List, describe, reset and delete consumer groups",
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
	states := cmd.Flags().StringArray("state", nil, "only groups in this state (Stable, Empty, ...); repeatable")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return kafkaclient.PrintGroupList(cmd, broker, *form, *states)
	}
	return cmd
}

func newGroupDelete() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "delete NAME...",
		Short: "Delete empty groups and their committed offsets",
		Example: `  sluice group delete billing --yes
  sluice group delete billing --topic orders --yes`,
		Args: cobra.MinimumNArgs(1),
	}
	broker, form := kafkaclient.WithBroker(cmd), cli.WithOutput(cmd)
	topic := cmd.Flags().String("topic", "", "delete only the committed offsets of this topic")
	yes := cmd.Flags().Bool("yes", false, "confirm the deletion (required)")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if !*yes {
			return &cli.UsageError{Err: fmt.Errorf("group delete permanently removes the committed offsets of %s; confirm with --yes", strings.Join(args, ", "))}
		}
		return kafkaclient.DeleteGroups(cmd, broker, *form, args, *topic)
	}
	return cmd
}

func newGroupSeek() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "seek NAME --to WHERE",
		Short: "Reset a group's committed offsets",
		Long: `Resets a group's committed offsets. Stop its consumers first. WHERE is one of:

  start, end   the log start or log end offset
  N            offset N
  -N           N records before the end
  +N, ~N       N records after, or before, the committed offset
  @TIME        the first record at or after TIME: RFC 3339, a local date, -2h, or ms since the epoch`,
		Example: `  sluice group seek billing --to @2026-11-22T10:00:00Z --dry-run
  sluice group seek billing --topic orders --to start`,
		Args: cobra.ExactArgs(1),
	}
	broker, form := kafkaclient.WithBroker(cmd), cli.WithOutput(cmd)
	to := cmd.Flags().String("to", "", "new position: start, end, N, -N, +N, ~N or @TIME")
	only := cmd.Flags().StringArray("topic", nil, "TOPIC or TOPIC:0,1; repeatable (default: all partitions with committed offsets)")
	dry := cmd.Flags().Bool("dry-run", false, "show the new offsets without committing them")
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
