package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/terminal"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/admin"
)

// RestoreFromTier has a node restore topics from its tier, and prints what came back.
func RestoreFromTier(cmd *cobra.Command, c *admin.Client, form string, q admin.TierRestore) error {
	ctx, cancel := context.WithCancel(cmd.Context())
	var progress task.Group
	progress.Start(func() { showRestoreProgress(ctx, cmd.ErrOrStderr(), c) })
	restored, err := c.RestoreFromTier(ctx, q)
	cancel()
	progress.Wait()
	switch {
	case err != nil:
		return err
	case form == "json":
		err = cli.WriteJSON(cmd.OutOrStdout(), restored)
	default:
		err = writeRestored(cmd.OutOrStdout(), restored, q.DryRun)
	}
	var problems []error
	for _, p := range restored.Partitions {
		if p.Problem != "" {
			problems = append(problems, fmt.Errorf("%s-%d is incomplete: %s", p.Topic, p.Partition, p.Problem))
		}
	}
	if len(problems) > 0 {
		return cli.Together(problems)
	}
	return err
}

func showRestoreProgress(ctx context.Context, w io.Writer, c *admin.Client) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(3 * time.Second):
			if s, err := c.Tier(ctx); err == nil && s.RestoreTotal > 0 {
				_, _ = fmt.Fprintf(w, "read %d of %d partitions\n", s.RestoreDone, s.RestoreTotal)
			}
		}
	}
}

func writeRestored(w io.Writer, r admin.TierRestored, dryRun bool) error {
	verb := "restored"
	if dryRun {
		verb = "would restore"
	}
	_, _ = fmt.Fprintf(w, "%s cluster %s from %s; its catalog is from %s\n", verb, terminal.Escape(r.Cluster), r.Source, r.Changed.Format(time.RFC3339))
	list := func(label string, names []string) {
		if len(names) > 0 {
			_, _ = fmt.Fprintf(w, "%s: %s\n", label, terminal.Escape(strings.Join(names, ", ")))
		}
	}
	list("groups", r.Groups)
	list("not tiered, so without records", r.Empty)
	list("left as they are, since they exist", r.Existing)
	for _, note := range r.Notes {
		list("note", []string{note})
	}
	var rows [][]string
	for _, p := range r.Partitions {
		offsets, newest, next := "none", "-", "-"
		if p.End > p.Start {
			offsets = fmt.Sprintf("%d-%d", p.Start, p.End-1)
		}
		if p.MaxTime > 0 {
			newest = time.UnixMilli(p.MaxTime).UTC().Format(time.RFC3339)
		}
		if p.Next > 0 {
			next = fmt.Sprint(p.Next)
		}
		rows = append(rows, []string{p.Topic, fmt.Sprint(p.Partition), offsets, humanize.IBytes(uint64(p.Bytes)), newest, fmt.Sprint(p.NotUploaded), next})
	}
	return cli.Table(w, "TOPIC PARTITION OFFSETS SIZE NEWEST NOT-UPLOADED NEXT-OFFSET", rows)
}

// TakeOverTier lets a restored cluster delete the files that it has inherited.
func TakeOverTier(cmd *cobra.Command, c *admin.Client, form string, yes, dryRun bool) error {
	confirm := yes && !dryRun
	taken, err := c.TakeOverTier(cmd.Context(), admin.TierTakeOver{Confirm: confirm})
	if err != nil {
		return err
	}
	owns, deletes := "would own", "would delete"
	if confirm {
		owns, deletes = "now owns", "deletes"
	}
	text := "the cluster already owns all that it uses of the tier"
	if len(taken.Sources) > 0 {
		text = fmt.Sprintf("the cluster %s %s, which no other cluster may use any more", owns, strings.Join(taken.Sources, ", "))
	}
	for _, unused := range taken.Unused {
		text += fmt.Sprintf("\nit %s %s", deletes, terminal.Escape(unused))
	}
	if form == "json" {
		err = cli.WriteJSON(cmd.OutOrStdout(), taken)
	} else {
		_, err = fmt.Fprintln(cmd.OutOrStdout(), text)
	}
	if !yes && !dryRun && len(taken.Sources) > 0 {
		return &cli.UsageError{Err: errors.New("this cannot be undone; confirm with --yes")}
	}
	return err
}
