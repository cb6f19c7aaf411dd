package datadir

import "github.com/spf13/cobra"

const diskFlag = "disk"

// WithDisks gives a command on a stopped node the flag that names its data disks.
func WithDisks(cmd *cobra.Command) {
	cmd.Flags().StringSlice(diskFlag, nil, "each data disk of the stopped node, if one has moved (default: those of its last start)")
}
