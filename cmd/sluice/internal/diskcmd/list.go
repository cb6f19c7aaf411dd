package diskcmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/nodeflags"
	"github.com/sluicehq/sluice/runtime/admin"
)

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
