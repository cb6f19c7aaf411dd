package datadir

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/text/shellword"
	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/runtime/backup"
)

// restoreJSON is the report of a restore.
type restoreJSON struct {
	backupJSON
	// Disks are the data disks that the node must be started with.
	Disks []string `json:"disks,omitempty"`
	// Older are the backups that were given and not used.
	Older []string `json:"older,omitempty"`
	// Unknown says what has not come back.
	Unknown []string `json:"unknown,omitempty"`
}

// Restore restores the newest of the files in args into the directory that follows them. With
// dryRun it only verifies that file.
func Restore(cmd *cobra.Command, form string, args []string, dryRun bool, o backup.RestoreOptions) (err error) {
	var result restoreJSON
	files, dir := filesAndDir(args)
	if !dryRun {
		if dir == "" {
			return &cli.UsageError{Err: fmt.Errorf("name the directory to restore into, or verify the backup with --dry-run\n%s", cli.Hint(cmd))}
		}
		result.Dir, result.Disks = dir, o.Disks
	}
	if result.File, result.Older, err = newestBackup(files); err != nil {
		return err
	}
	if result.Summary, err = runRestore(cmd, result.File, result.Dir, o); err != nil {
		return backupError("restore "+result.File, err)
	}
	if !dryRun {
		result.Unknown = []string{"what the node acknowledged after " + result.Taken.Local().Format(time.RFC3339) + " is lost, unless another node, the tier or a standby has it"}
	}
	if form == "json" {
		return cli.WriteJSON(cmd.OutOrStdout(), result)
	}
	return writeRestored(cmd.OutOrStdout(), cmd.ErrOrStderr(), result, o.Encrypt)
}

// runRestore restores file into dir, or only verifies it if dir is empty.
func runRestore(cmd *cobra.Command, file, dir string, o backup.RestoreOptions) (_ backup.Summary, err error) {
	if o.Keys, err = readKeys(cmd); err != nil {
		return backup.Summary{}, err
	}
	from, stderr := cmd.InOrStdin(), cmd.ErrOrStderr()
	if file != "-" {
		f, err := os.Open(file)
		if err != nil {
			return backup.Summary{}, err
		}
		defer func() { _ = f.Close() }() // read only
		from = f
	} else if terminal.IsTerminal(from) {
		return backup.Summary{}, &cli.UsageError{Err: errors.New("a backup is binary data: redirect standard input, or name a file")}
	}
	if dir == "" {
		progress := cli.NewByteProgress(stderr, "verifying")
		defer progress.End()
		return backup.VerifyWithKeys(cmd.Context(), from, o.Keys, progress.Update)
	}
	progress := cli.NewByteProgress(stderr, "restoring")
	defer progress.End()
	o.Progress, o.Log = progress.Update, cli.NewLogger(stderr, "warn")
	return backup.Restore(cmd.Context(), from, dir, o)
}

func writeRestored(stdout, stderr io.Writer, r restoreJSON, encrypt bool) error {
	for _, file := range r.Older {
		_, _ = fmt.Fprintf(stderr, "%s is older, and was not read\n", file)
	}
	if r.Dir == "" {
		if r.EncryptionKey != "" && !r.Authenticated {
			_, _ = fmt.Fprintln(stderr, "only checksums were verified; pass --encryption-key-file to prove that the backup is unchanged and can be decrypted")
		}
		_, err := fmt.Fprintf(stdout, "%s is intact: %s\n", r.File, describeBackup(r.Summary))
		return err
	}
	if _, err := fmt.Fprintf(stdout, "restored %s to %s: %s\n", r.File, r.Dir, describeBackup(r.Summary)); err != nil {
		return err
	}
	for _, text := range r.Unknown {
		_, _ = fmt.Fprintln(stdout, "unknown:", text)
	}
	next := "start the node with its old settings and --data " + r.Dir
	for _, disk := range r.Disks {
		next += " --disk " + shellword.Quote(disk)
	}
	if encrypt {
		next += ", and with --encryption-key-file"
	}
	switch {
	case r.Rehearsal:
		next += ", but with addresses of its own; as a rehearsal it runs no topologies, and meets only nodes that were restored with --rehearse"
	case r.Clustered:
		next += "; it catches up with a running cluster, or waits until all nodes of a restored one are started. " +
			"Before you restore a whole cluster, sluice restore --check FILE... names what its backups lack"
	}
	if max(r.OffsetGap, r.OffsetGapMax) > 0 {
		next += "; new records follow a gap of " + cli.GapRange(r.OffsetGap, r.OffsetGapMax) + ", to avoid reusing any (see --offset-gap and --keep-offsets)"
	}
	_, err := fmt.Fprintln(stderr, next)
	return err
}

// filesAndDir splits the arguments of a restore. dir is "" if all are files.
func filesAndDir(args []string) (files []string, dir string) {
	last := len(args) - 1
	if last == 0 || isRegular(args[last]) {
		return args, ""
	}
	return args[:last], args[last]
}

func isRegular(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

// newestBackup chooses among backups of one data directory.
func newestBackup(files []string) (newest string, older []string, err error) {
	if len(files) == 1 {
		return files[0], nil, nil
	}
	headers := map[string]backup.Summary{}
	for _, file := range files {
		if headers[file], err = readHeader(file); err != nil {
			return "", nil, backupError("restore "+file, err)
		}
		if headers[file].Store != headers[files[0]].Store {
			return "", nil, &cli.UsageError{Err: fmt.Errorf("%s and %s are backups of different data directories: restore each node from its own", files[0], file)}
		}
	}
	newest = slices.MaxFunc(files, func(a, b string) int { return headers[a].Taken.Compare(headers[b].Taken) })
	return newest, slices.DeleteFunc(slices.Clone(files), func(file string) bool { return file == newest }), nil
}

func readHeader(file string) (backup.Summary, error) {
	if !isRegular(file) {
		return backup.Summary{}, errors.New("no such file; a pipe can only be restored alone")
	}
	f, err := os.Open(file)
	if err != nil {
		return backup.Summary{}, err
	}
	defer func() { _ = f.Close() }() // read only
	return backup.Describe(f)
}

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
