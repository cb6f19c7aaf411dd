package datadir

import (
	"errors"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/runtime/backup"
)

// CheckBackups verifies the backups of a cluster's nodes, and names what they lack together.
func CheckBackups(cmd *cobra.Command, form string, files []string) error {
	keys, err := readKeys(cmd)
	if err != nil {
		return err
	}
	var set backup.Set
	for _, file := range files {
		if err := addBackup(cmd, &set, file, keys); err != nil {
			return backupError("check "+file, err)
		}
	}
	nodes, partitions := set.Missing()
	var text strings.Builder
	for _, node := range nodes {
		text.WriteString("missing: the backup of node " + node + "\n")
	}
	for _, p := range partitions {
		text.WriteString("missing: partition " + p.Name + ", which belongs on " + strings.Join(p.Replicas, ", ") + "\n")
	}
	complete := text.Len() == 0
	if complete {
		text.WriteString("the backups are intact, and hold every node and partition\n")
	}
	err = cli.Report(cmd.OutOrStdout(), form, map[string]any{"missingNodes": nodes, "missingPartitions": partitions}, "%s", text.String())
	if err != nil || complete {
		return err
	}
	return errors.New("the backups are incomplete: back up the nodes named above again, or use other backups of them")
}

func addBackup(cmd *cobra.Command, set *backup.Set, file string, keys *encryption.Keyring) error {
	from := cmd.InOrStdin()
	if file != "-" {
		f, err := os.Open(file)
		if err != nil {
			return err
		}
		defer func() { _ = f.Close() }() // read only
		from = f
	}
	progress := cli.NewByteProgress(cmd.ErrOrStderr(), "verifying "+file)
	defer progress.End()
	return set.Add(cmd.Context(), from, keys, progress.Update)
}
