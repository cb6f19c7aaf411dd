package datadir

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/backup"
)

// Backup writes a backup of dir to file, or to standard output if file is "-".
func Backup(cmd *cobra.Command, form, dir, file, version string) error {
	report := cmd.OutOrStdout()
	if file == "-" {
		if terminal.IsTerminal(report) {
			return &cli.UsageError{Err: errors.New("a backup is binary data: redirect standard output, or name a file")}
		}
		report = cmd.ErrOrStderr()
	}
	s, err := runBackup(cmd, dir, file, version)
	if err != nil {
		return backupError("back up "+dir, err)
	}
	return cli.Report(report, form, backupJSON{s, dir, file}, "backed up %s to %s: %s\n", dir, file, describeBackup(s))
}

func runBackup(cmd *cobra.Command, dir, file, version string) (s backup.Summary, err error) {
	if strings.Contains(dir, "://") {
		return s, &cli.UsageError{Err: errors.New("name the node's data directory: backups are not served over TCP, which every local user can reach")}
	}
	if file != "-" {
		if err := backup.CheckTarget(file); err != nil {
			return s, err
		}
	}
	ctx, stop := signal.NotifyContext(cmd.Context(), syscall.SIGTERM)
	defer stop()
	signal.Ignore(syscall.SIGPIPE) // a stopped node's store must be closed cleanly
	from, err := openBackup(ctx, cmd, dir, version)
	if err != nil {
		return s, err
	}
	defer func() { err = errors.Join(err, from.Close()) }()
	progress := cli.NewByteProgress(cmd.ErrOrStderr(), "backing up")
	defer progress.End()
	if file == "-" {
		s, err = backup.Copy(ctx, cmd.OutOrStdout(), from, progress.Update)
	} else {
		s, err = backup.Save(ctx, file, dir, from, progress.Update)
	}
	switch {
	case err != nil && ctx.Err() != nil && cmd.Context().Err() == nil:
		err = &cli.ExitError{Code: cli.ExitTerminated, Err: err}
	case errors.Is(err, backup.ErrDamaged): // the stream broke off
		err = &cli.ExitError{Code: cli.ExitUnreachable, Err: errors.New("the backup is incomplete: the node stopped, or the output stalled for a minute; see the node's log")}
	}
	return s, err
}

// openBackup asks the node that runs in dir for a backup, or reads dir if none does.
func openBackup(ctx context.Context, cmd *cobra.Command, dir, version string) (io.ReadCloser, error) {
	client, err := admin.NewClient("unix:" + filepath.Join(dir, admin.SocketName))
	if err != nil {
		return nil, err
	}
	from, unreachable := client.Backup(ctx)
	if !errors.Is(unreachable, admin.ErrUnreachable) {
		return from, unreachable
	}
	o, err := storeOptions(cmd, dir)
	if err != nil {
		return nil, err
	}
	from, err = backup.OpenStopped(dir, backup.Header{Version: version}, o)
	if errors.Is(err, persistence.ErrInUse) {
		return nil, fmt.Errorf("%w, but %w; if the node is starting or stopping, try again", err, unreachable)
	}
	return from, err
}

// backupJSON is the result of backup and restore for scripts.
type backupJSON struct {
	backup.Summary
	Dir  string `json:"dir,omitempty"`
	File string `json:"file"`
}

func describeBackup(s backup.Summary) string {
	text := fmt.Sprintf("%s, %s, as of %s", plural.Count(s.Logs, "log"), cli.BinarySize(s.Bytes), s.Taken.Local().Format(time.RFC3339))
	if s.EncryptionKey != "" {
		text += ", encrypted with key " + s.EncryptionKey
	}
	if s.Node != "" {
		text = fmt.Sprintf("node %q, %s", s.Node, text)
	}
	return text
}

// backupError says what failed, and gives damage the exit code of a bad disk.
func backupError(doing string, err error) error {
	err = fmt.Errorf("%s: %w", doing, err)
	if errors.Is(err, backup.ErrDamaged) || errors.Is(err, backup.ErrNodeDisk) {
		return &cli.ExitError{Code: cli.ExitDisk, Err: err}
	}
	return err
}

// copyHint is for a store that is found damaged, which a plain copy of a running node is.
const copyHint = "if this directory was copied while its node was running, the copy is inconsistent: use sluice backup and sluice restore instead"

// WithCopyHint adds the next steps to the error of a store that is too damaged to open.
func WithCopyHint(err error) error {
	var damaged *persistence.ErrDamaged
	if !errors.As(err, &damaged) {
		return err
	}
	return fmt.Errorf("%w\n%s; otherwise see sluice check %s", err, copyHint, damaged.Dir)
}
