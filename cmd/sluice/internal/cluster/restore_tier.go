package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/topologies"
)

// RestoreFromTier has a node restore from its tier, and prints what came back.
func RestoreFromTier(cmd *cobra.Command, c *admin.Client, form string, q admin.TierRestore) error {
	stop := showRestoreProgress(cmd, c)
	restored, err := c.RestoreFromTier(cmd.Context(), q)
	stop()
	switch {
	case err != nil && strings.Contains(err.Error(), "--replace-existing"):
		return fmt.Errorf("%w. To replace them, run: %s --replace-existing", err, commandLine(cmd))
	case err != nil:
		return err
	case form == "json":
		err = cli.WriteJSON(cmd.OutOrStdout(), restored)
	default:
		err = writeRestored(cmd.OutOrStdout(), restored, q.DryRun)
	}
	var problems []error
	for _, loss := range restored.Losses() {
		problems = append(problems, errors.New(terminal.Escape(loss)))
	}
	if len(problems) > 0 {
		return errors.Join(problems...)
	}
	return err
}

var needsQuotes = regexp.MustCompile(`[^\w.,:/@=-]`)

// commandLine returns cmd with the flags that it was given, for a shell. It hides passwords.
func commandLine(cmd *cobra.Command) string {
	line := cmd.CommandPath()
	cmd.Flags().Visit(func(f *pflag.Flag) {
		value := topologies.Redact(f.Value.String())
		if list, ok := f.Value.(pflag.SliceValue); ok {
			value = strings.Join(list.GetSlice(), ",")
		}
		if needsQuotes.MatchString(value) {
			value = "'" + strings.ReplaceAll(value, "'", `'\''`) + "'"
		}
		line += " --" + f.Name
		if value == "" || value != f.NoOptDefVal {
			line += "=" + value
		}
	})
	return line
}

func showRestoreProgress(cmd *cobra.Command, c *admin.Client) (stop func()) {
	return task.Background(cmd.Context(), func(ctx context.Context) {
		for backoff.Sleep(ctx, 3*time.Second) {
			switch s, _ := c.Tier(ctx); {
			case s.RestoreTotal > 0:
				_, _ = fmt.Fprintf(cmd.ErrOrStderr(), "%s: %d of %d partitions; this node has downloaded %s\n",
					cmp.Or(s.RestoreStep, "read"), s.RestoreDone, s.RestoreTotal, humanize.IBytes(uint64(s.DownloadedBytes)))
			case s.RestoreStep != "":
				_, _ = fmt.Fprintln(cmd.ErrOrStderr(), s.RestoreStep)
			}
		}
	})
}

func writeRestored(w io.Writer, r admin.TierRestored, dryRun bool) error {
	verb := "restored"
	switch {
	case r.Repeated && r.Finished.IsZero():
		verb = "nothing to restore of"
	case r.Repeated:
		verb = "at " + r.Finished.Format(time.RFC3339) + " this cluster restored"
	case dryRun:
		verb = "would restore"
	}
	_, _ = fmt.Fprintf(w, "%s cluster %s from %s; its catalog is from %s\n", verb, terminal.Escape(r.Cluster), r.Source, r.Changed.Format(time.RFC3339))
	list := func(label string, names []string) {
		if len(names) > 0 {
			_, _ = fmt.Fprintf(w, "%s: %s\n", label, terminal.Escape(strings.Join(names, ", ")))
		}
	}
	if !r.Point.IsZero() {
		list("restore point", []string{r.Point.Format(time.RFC3339)})
	}
	var counts []string
	for _, kind := range slices.Sorted(maps.Keys(r.Items)) {
		counts = append(counts, fmt.Sprintf("%s %d", kind, r.Items[kind]))
	}
	list("inventory", counts)
	list("groups", r.Groups)
	list("not tiered, so without records", r.Empty)
	list("left as they are, since they exist", r.Existing)
	for _, note := range r.Notes {
		list("note", []string{note})
	}
	for _, unknown := range r.Unknown {
		list("unknown", []string{unknown})
	}
	if r.Complete {
		list("complete", []string{"the source was stopped cleanly, and the tier has all that it had then"})
	}
	if !r.Stopped.IsZero() {
		list("stopped", []string{r.Stopped.Format(time.RFC3339) + "; the tier cannot show a later run that never reached it"})
	}
	if r.Rehearsal {
		list("rehearsal", []string{"this cluster runs no topologies, and changes nothing outside its disks"})
	}
	if len(r.Partitions) == 0 {
		return nil
	}
	return writeRestoredPartitions(w, r)
}

func writeRestoredPartitions(w io.Writer, r admin.TierRestored) error {
	var rows [][]string
	for _, p := range r.Partitions {
		offsets, newest, next, gap := "none", "-", "-", "-"
		if p.End > p.Start {
			offsets = fmt.Sprintf("%d-%d", p.Start, p.End-1)
		}
		if p.MaxTime > 0 {
			newest = time.UnixMilli(p.MaxTime).UTC().Format(time.RFC3339)
		}
		if p.Next > 0 {
			next = fmt.Sprint(p.Next)
		}
		if p.Next > 0 || p.Gap > 0 {
			gap = fmt.Sprint(p.Gap)
		}
		lost := fmt.Sprint(p.NotUploaded)
		if p.NotUploaded == 0 && !r.Complete {
			lost = "none known"
		}
		rows = append(rows, []string{p.Topic, fmt.Sprint(p.Partition), offsets, humanize.IBytes(uint64(p.Bytes)), newest, lost, next, gap})
	}
	return cli.Table(w, "TOPIC PARTITION OFFSETS SIZE NEWEST NOT-UPLOADED NEXT-OFFSET GAP", rows)
}

// TakeOverTier lets a restored cluster delete the files that it has inherited.
func TakeOverTier(cmd *cobra.Command, c *admin.Client, form string, q admin.TierTakeOver, dryRun bool) error {
	stop := showRestoreProgress(cmd, c)
	taken, err := c.TakeOverTier(cmd.Context(), q)
	stop()
	if err != nil {
		return err
	}
	owns, deletes := "would own", "would delete"
	if q.Confirm {
		owns, deletes = "now owns", "deletes"
	}
	text := "the cluster already owns all that it uses of the tier"
	if taken.Recreated {
		text = "the cluster starts over in the tier; health recovers within seconds"
	}
	if len(taken.Sources) > 0 {
		text = fmt.Sprintf("the cluster %s %s, which no other cluster may use any more", owns, strings.Join(taken.Sources, ", "))
	}
	for _, unused := range taken.Unused {
		text += fmt.Sprintf("\nit %s %s", deletes, terminal.Escape(unused))
	}
	err = cli.Report(cmd.OutOrStdout(), form, taken, "%s\n", text)
	if !q.Confirm && !dryRun && len(taken.Sources) > 0 {
		return &cli.UsageError{Err: errors.New("this cannot be undone; confirm with --yes")}
	}
	return err
}

// WriteRestorePoint adds the age of the last restore point to a report of health, if the node has a tier in use.
func WriteRestorePoint(ctx context.Context, w io.Writer, c *admin.Client) {
	s, err := c.Tier(ctx)
	what := "restore point"
	if !s.Backup {
		what += " of the tiered topics"
	}
	switch {
	case err != nil || s.RestorePointAgeSeconds == 0:
	case s.RestorePoint.IsZero():
		_, _ = fmt.Fprintf(w, "no %s yet\n", what)
	case s.RestorePointLacks != "":
		_, _ = fmt.Fprintf(w, "last %s: %s ago, without %s\n", what, time.Duration(s.RestorePointAgeSeconds)*time.Second, terminal.Escape(s.RestorePointLacks))
	default:
		_, _ = fmt.Fprintf(w, "last %s: %s ago\n", what, time.Duration(s.RestorePointAgeSeconds)*time.Second)
	}
}

// tierWarnings returns those of the node's tier, or that it lacks the tier which its cluster uses.
func tierWarnings(ctx context.Context, c *admin.Client) (warnings []string) {
	if s, err := c.Tier(ctx); err == nil {
		return s.Warnings
	}
	node, _ := c.Ready(ctx) // warnings are optional
	for _, why := range node.Reasons {
		if strings.HasSuffix(why.Reason, "with --tier") {
			warnings = append(warnings, why.Reason)
		}
	}
	return warnings
}
