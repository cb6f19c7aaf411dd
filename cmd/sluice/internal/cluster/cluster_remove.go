package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/removal"
	"github.com/sluicehq/sluice/runtime/admin"
)

// Remove moves replicas and agents off a node and removes it, or cancels that if off.
func Remove(cmd *cobra.Command, c *admin.Client, form, name string, wait time.Duration, off, abandon bool) error {
	before, err := Status(cmd.Context(), c)
	if err != nil {
		return err
	}
	node, ok := before.Named(name)
	if !ok {
		return fmt.Errorf("node %s: %w; known nodes: %s", name, admin.ErrNotFound, nodeNames(before))
	}
	letters := removal.LetterCheck{Status: removal.StatusVia(c), Warnings: cmd.ErrOrStderr(), Advice: ", or leave them behind with --abandon"}
	if !off && !abandon && node.Reached {
		if err := letters.Before(cmd.Context(), node.Name); err != nil {
			return err
		}
	}
	if abandon && node.State != "fenced" {
		node, err = askPinned(cmd.Context(), c, node)
	}
	if err == nil && !(abandon && node.State == "gone") {
		err = c.Drain(cmd.Context(), admin.DrainNode{Node: name, Remove: !off, Abandon: abandon, Off: off})
	}
	if err != nil && (off || !removed(cmd.Context(), c, name)) {
		return err
	}
	if off {
		return cli.Did(cmd, form, map[string]any{"node": node.Name, "removed": false}, "removal of node %s cancelled", node.Name)
	}
	if err := awaitRemoval(cmd, c, wait, node); err != nil || wait == 0 {
		return err
	}
	if err := letters.After(cmd.Context(), node.Name, abandon); err != nil {
		return err
	}
	if abandon && len(node.Pinned) > 0 {
		return cli.Did(cmd, form, map[string]any{"node": node.Name, "removed": true, "abandoned": node.Pinned},
			"node %s is removed from the cluster; stop it. Undelivered events remain on its disk: %s", node.Name, pinnedList(node.Pinned))
	}
	return cli.Did(cmd, form, map[string]any{"node": node.Name, "removed": true}, "node %s is removed from the cluster; stop it", node.Name)
}

// removed reports whether a node is gone: an earlier removal can end at any moment.
func removed(ctx context.Context, c *admin.Client, name string) bool {
	s, err := c.Cluster(ctx)
	node, _ := s.Named(name)
	return err == nil && node.State == "gone"
}

// heldMax is how long a node may take to say what its agents hold.
const heldMax = 5 * time.Second

// askPinned begins to remove a node, and returns it as it is when it has told what
// its agents have yet to deliver.
func askPinned(ctx context.Context, c *admin.Client, node admin.ClusterNode) (admin.ClusterNode, error) {
	if err := c.Drain(ctx, admin.DrainNode{Node: node.Name, Remove: true}); errors.Is(err, admin.ErrBadConfig) {
		return node, nil // for what only it has; any other refusal comes again with Abandon
	} else if err != nil {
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
	events := cli.NewPace(cmd.ErrOrStderr(), what+": draining file channels")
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
		return fmt.Errorf("%s: after %s these agents still have undelivered events: %s; the removal continues in the background, or use --abandon to leave them behind",
			what, wait, pinnedList(node.Pinned))
	}
	if err != nil && cmd.Context().Err() == nil && node.Replicas+node.Agents == 0 {
		return fmt.Errorf("%s: after %s the metadata quorum still needs this node because too few others are up; start them, and the removal continues", what, wait)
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
