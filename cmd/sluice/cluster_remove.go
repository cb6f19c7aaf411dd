package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/runtime/admin"
)

func newClusterRemove() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "remove NODE",
		Short: "Move everything off a node, and then forget it",
		Long: `Remove moves the replicas and agents of a node to the others, and then forgets the node: it can be
stopped for good. A node that is dead is removed in the same way: its replicas are made anew from the
others. --off takes the removal back while it goes on.

What an agent has in a file channel is on this node alone. So the agent takes nothing new, delivers
what it holds, and only then goes elsewhere. --abandon does not wait for that: the events stay on the
disk of the node, and are delivered if it is ever started again with that agent.`,
		Example: `  sluice cluster remove n1
  sluice cluster remove n1 --wait 2h`,
		Args: cobra.ExactArgs(1),
	}
	form, client := cli.WithOutput(cmd), cli.WithServer(cmd)
	wait := withWait(cmd)
	off := cmd.Flags().Bool("off", false, "the node stays after all")
	abandon := cmd.Flags().Bool("abandon", false, "leave behind what agents hold on the disk of the node")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		c, err := client()
		if err != nil {
			return err
		}
		before, err := clusterStatus(cmd.Context(), c)
		if err != nil {
			return err
		}
		node, ok := before.Named(args[0])
		if !ok {
			return fmt.Errorf("node %s: %w; there are: %s", args[0], admin.ErrNotFound, nodeNames(before))
		}
		if *abandon && node.State != "fenced" {
			node, err = askPinned(cmd.Context(), c, node)
		}
		if err == nil && !(*abandon && node.State == "gone") {
			err = c.Drain(cmd.Context(), admin.DrainNode{Node: args[0], Remove: !*off, Abandon: *abandon, Off: *off})
		}
		if err != nil {
			return err
		}
		o := cli.Outcomes(cmd, *form)
		if *off {
			o.Did(map[string]any{"node": node.Name, "removed": false}, "node %s stays", node.Name)
			return o.End()
		}
		if err := awaitRemoval(cmd, c, *wait, node); err != nil || *wait == 0 {
			return err
		}
		if *abandon && len(node.Pinned) > 0 {
			o.Did(map[string]any{"node": node.Name, "removed": true, "abandoned": node.Pinned},
				"node %s is no part of the cluster any more; stop it. On its disk is still what these had not delivered: %s", node.Name, pinnedList(node.Pinned))
			return o.End()
		}
		o.Did(map[string]any{"node": node.Name, "removed": true}, "node %s is no part of the cluster any more; stop it", node.Name)
		return o.End()
	}
	return cmd
}

// heldMax is how long a node may take to say what its agents hold.
const heldMax = 5 * time.Second

// askPinned begins to remove a node, and returns it as it is when it has told what
// its agents have yet to deliver.
func askPinned(ctx context.Context, c *admin.Client, node admin.ClusterNode) (admin.ClusterNode, error) {
	if err := c.Drain(ctx, admin.DrainNode{Node: node.Name, Remove: true}); err != nil {
		return node, err
	}
	soon, cancel := context.WithTimeout(ctx, heldMax)
	defer cancel()
	err := c.AwaitCluster(soon, func(s admin.ClusterStatus) bool {
		node, _ = s.Named(node.Name)
		return !slices.ContainsFunc(node.Pinned, func(a admin.PinnedAgent) bool { return a.Held == 0 })
	})
	if errors.Is(err, context.DeadlineExceeded) {
		err = nil
	}
	return node, err
}

// awaitRemoval waits until nothing is on a node any more: first partitions leave
// it, then the agents that hold events on its disk.
func awaitRemoval(cmd *cobra.Command, c *admin.Client, wait time.Duration, node admin.ClusterNode) error {
	what := "remove " + node.Name
	events := cli.NewPace(cmd.ErrOrStderr(), what+": agents deliver what they hold there")
	events.Unit = "event"
	defer events.End()
	err := awaitMoves(cmd, c, wait, what, func(s admin.ClusterStatus) (int, bool) {
		n, there := s.Named(node.Name)
		if node = n; n.Replicas == 0 {
			events.Is(heldBy(n.Pinned))
		}
		return n.Replicas, !there || n.State == "gone"
	})
	if err != nil && cmd.Context().Err() == nil && node.Replicas == 0 && len(node.Pinned) > 0 {
		return fmt.Errorf("%s: after %s these have yet to deliver what they hold there: %s; it goes on by itself, and --abandon leaves that behind",
			what, wait, pinnedList(node.Pinned))
	}
	if err != nil && cmd.Context().Err() == nil && node.Replicas+node.Agents == 0 {
		return fmt.Errorf("%s: after %s the others still need its vote on the metadata, as too few of them answer; it goes on by itself when more of them do", what, wait)
	}
	return err
}

func heldBy(agents []admin.PinnedAgent) (events int) {
	for _, a := range agents {
		events += int(a.Held)
	}
	return events
}

func pinnedList(agents []admin.PinnedAgent) string {
	var words []string
	for _, a := range agents {
		words = append(words, a.String())
	}
	return strings.Join(words, ", ")
}
