package datadir

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/persistence"
)

// Repair reports the damage in dir and, if accept, rebuilds the store from what is left.
func Repair(cmd *cobra.Command, form, dir string, accept, truncate bool, lostDisks []string) error {
	o, err := storeOptions(cmd, dir)
	if err != nil {
		return err
	}
	o.KeepReplicated, o.LostDisks = !truncate, lostDisks
	end := prepareScan(cmd.ErrOrStderr(), &o)
	names := collectTopicNames(dir, &o)
	r, err := persistence.Repair(dir, accept, o)
	end()
	if err != nil {
		err = namedError{err, names}
	}
	if err != nil && len(r.Doubts) == 0 {
		return err
	}
	if err := WriteReport(cmd.OutOrStdout(), form, dir, r, names); err != nil {
		return err
	}
	for _, disk := range r.LostDisks {
		_, _ = fmt.Fprintf(cmd.ErrOrStderr(), "removed the disk %s: take it out of --disk or log.dirs, or mount an empty one there\n", disk)
	}
	switch {
	case err != nil && !accept:
		adviseMounting(cmd.ErrOrStderr(), r)
		_, _ = fmt.Fprintln(cmd.ErrOrStderr(), "nothing was changed; run again with --accept-loss to discard the possibly lost records")
		return &cli.ExitError{Code: cli.ExitDisk, Err: nil}
	case err != nil:
		return err
	case len(r.Doubts) == 0:
		_, _ = fmt.Fprintln(cmd.ErrOrStderr(), "nothing to repair")
	case r.Kept == "":
		_, _ = fmt.Fprintln(cmd.ErrOrStderr(), "repaired")
	default:
		_, _ = fmt.Fprintf(cmd.ErrOrStderr(), "repaired; the replaced files are in %s\n", r.Kept)
	}
	return nil
}
