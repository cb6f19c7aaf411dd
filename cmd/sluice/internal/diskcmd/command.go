// Package diskcmd has the sluice disk commands.
package diskcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/nodeflags"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/node"
)

// Command returns sluice disk.
func Command() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "disk",
		Short: "List the disks of nodes; empty, remove, replace or move one",
		Long: `A node's main disk is its --data. To add a data disk, restart the node with --disk DIR, or with
one more entry in log.dirs.`,
		Example: `  sluice disk list
  sluice disk drain /mnt/d2/sluice --node n2`,
	}
	cmd.AddCommand(newList(), newDrain(), newRemove(), newReplace(), newMoved())
	return cmd
}

func newRemove() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "remove DIR",
		Short: "Have a node forget an empty data disk",
		Long: `The disk must hold no segments: drain a working one first, and for a failed one wait until its
replicas are refilled. Then take DIR out of log.dirs or --disk, or the next start adds it again.`,
		Example: `  sluice disk remove /mnt/d2/sluice
  sluice disk remove /mnt/d2/sluice --node n2`,
		Args: cobra.ExactArgs(1),
	}
	form := cli.WithOutput(cmd, "table", "json")
	cmd.RunE = withDisk(cmd, func(c *admin.Client, disk admin.Disk) error {
		if err := c.RemoveDisk(cmd.Context(), admin.RemoveDisk{Dir: disk.Dir}); err != nil {
			return fmt.Errorf("remove a disk of %s: %w%s", disk.Node, err, removalAdvice(disk))
		}
		return cli.Did(cmd, *form, disk, "removed %s from %s; take it out of log.dirs or --disk, or the next start adds it as a new disk", disk.Dir, disk.Node)
	})
	return cmd
}

func newReplace() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "replace DIR",
		Short: "Have a node take a new disk at the path of an offline one",
		Long: `Mount the new, empty disk at DIR, run this, and restart the node. Replicas are then refilled from
other nodes, also onto the new disk. Nothing is deleted: while a replica has no other copy, the old
disk is listed as DIR.replaced-N, and the node takes it back wherever it is named with --disk.`,
		Example: `  sluice disk replace /mnt/d2/sluice
  sluice disk replace /mnt/d2/sluice --node n2`,
		Args: cobra.ExactArgs(1),
	}
	form := cli.WithOutput(cmd, "table", "json")
	cmd.RunE = withDisk(cmd, func(c *admin.Client, disk admin.Disk) error {
		if disk.State != admin.DiskOffline {
			return fmt.Errorf("%s on %s is not offline; for a disk that can be read, run sluice disk drain and sluice disk remove", disk.Dir, disk.Node)
		}
		if err := c.ReplaceDisk(cmd.Context(), admin.ReplaceDisk{Dir: disk.Dir}); err != nil {
			return fmt.Errorf("replace a disk of %s: %w", disk.Node, err)
		}
		return cli.Did(cmd, *form, disk, "restart %s: it then takes an empty directory at %s for a new disk", disk.Node, disk.Dir)
	})
	return cmd
}

func removalAdvice(disk admin.Disk) string {
	switch {
	case disk.Main || disk.Replicas == 0:
		return ""
	case disk.State == admin.DiskOffline:
		return fmt.Sprintf("; %s must first be refilled or deleted: see sluice cluster health. To refill onto a new disk at this path, run sluice disk replace", plural.Count(disk.Replicas, "replica"))
	}
	return "; run sluice disk drain first"
}

// withDisk gives cmd the flags that name a node, and returns a RunE for the disk in its argument.
func withDisk(cmd *cobra.Command, run func(*admin.Client, admin.Disk) error) func(*cobra.Command, []string) error {
	connect := nodeflags.AboutOneNode(cmd, nodeflags.WithNode(cmd))
	cmd.Flag("node").Usage = "the node that has the disk (default: the one at --server)"
	return nodeflags.Connected(connect, func(c *admin.Client, args []string) error {
		dir, err := filepath.Abs(args[0])
		if err != nil {
			return err
		}
		disk, err := findDisk(cmd.Context(), c, dir)
		if err != nil {
			return err
		}
		return run(c, disk)
	})
}

func findDisk(ctx context.Context, c *admin.Client, dir string) (admin.Disk, error) {
	list, err := c.LocalDisks(ctx)
	if err != nil {
		return admin.Disk{}, err
	}
	var node string
	var dirs []string
	for _, disk := range list.Disks {
		if disk.Dir == dir {
			return disk, nil
		}
		node, dirs = disk.Node, append(dirs, disk.Dir)
	}
	return admin.Disk{}, fmt.Errorf("%s is not a disk of %s, which has %s; name another node with --node", dir, node, strings.Join(dirs, ", "))
}

func newMoved() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "moved DIR",
		Short: "Declare a copy of a stopped node's main directory to be the node itself",
		Long: `Run it after the copy and before the first start on DIR, and never start the original again.
Without it the node takes DIR for a copy that may be old: it waits for the other nodes, and a tier
treats it as a restore. The start still checks that DIR is complete. A data disk needs no such step.`,
		Example: `  sluice disk moved /mnt/new/sluice
  sluice disk moved /mnt/new/sluice --after-crash`,
		Args: cobra.ExactArgs(1),
	}
	form := cli.WithOutput(cmd, "table", "json")
	afterCrash := cmd.Flags().Bool("after-crash", false, "accept a copy of a node that had crashed or failed, and has not run since")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := node.ConfirmMove(args[0], *afterCrash); err != nil {
			return fmt.Errorf("declare %s moved: %w", args[0], err)
		}
		return cli.Did(cmd, *form, map[string]string{"dir": args[0]}, "%s is the node's main directory now; start the node on it, and never on the original", args[0])
	}
	return cmd
}

func newList() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the disks of all nodes, with their state and space",
		Long: `SIZE and FREE are the volume's, and USED is what replicas take. A replica can count on several
disks. If a node does not answer, the others are listed and the exit code is 1.`,
		Example: `  sluice disk list
  sluice disk list --node n2 -o json`,
		Args: cobra.NoArgs,
	}
	connect, form := nodeflags.WithNode(cmd), cli.WithOutput(cmd, "table", "json")
	node := cmd.Flag("node")
	node.Usage = "list only this node's disks"
	cmd.RunE = nodeflags.Connected(connect, func(c *admin.Client, _ []string) error {
		read := c.Disks
		if node.Value.String() != "" {
			read = c.LocalDisks
		}
		list, err := read(cmd.Context())
		if err != nil {
			return err
		}
		err = writeList(cmd.OutOrStdout(), *form, list)
		for _, name := range slices.Sorted(maps.Keys(list.Unanswered)) {
			err = errors.Join(err, fmt.Errorf("the disks of %s are not listed: %s", name, list.Unanswered[name]))
		}
		return err
	})
	return cmd
}

func writeList(w io.Writer, form string, list admin.DiskList) error {
	var rows [][]string
	for _, disk := range list.Disks {
		rows = append(rows, row(disk))
	}
	return cli.TableOrJSON(w, form, list, "NODE DIR ROLE STATE SIZE FREE USED REPLICAS REASON", rows)
}

func row(disk admin.Disk) []string {
	role, state, size, free := "data", disk.State, "-", "-"
	if disk.Main {
		role = "main"
	}
	if disk.Cordoned {
		state += ",cordoned"
	}
	if disk.Draining {
		state += ",draining"
	}
	if disk.SizeBytes > 0 {
		size = cli.BinarySize(disk.SizeBytes)
	}
	if disk.State != admin.DiskOffline {
		free = cli.BinarySize(disk.FreeBytes)
	}
	reason := cli.OrDash(cmp.Or(disk.DrainBlocked, disk.Reason))
	return []string{disk.Node, disk.Dir, role, state, size, free, cli.BinarySize(disk.UsedBytes), strconv.Itoa(disk.Replicas), reason}
}
