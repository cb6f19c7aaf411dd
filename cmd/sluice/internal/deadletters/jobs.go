package deadletters

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/help"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/runtime/admin"
)

const (
	pollEvery     = 250 * time.Millisecond
	cancelTimeout = 10 * time.Second
)

func newRedrive() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "redrive QUEUE [ID...]",
		Short: "Send dead letters again",
		Long: `Sends the letters of a queue again: all, or those selected. A sink's letters go into its channel,
and a source's letters through the interceptors that they have not passed.
With --topic they go to that topic instead. A letter leaves the queue only when its event is
durable or delivered, so a crash loses none. A letter that fails again comes back with the same id.

A sink that reads a topic channel gets its letters directly, on whichever node it runs, and a data
lake gets each record once. The command then waits for delivery, and exits with 1 if a letter fails.

The redrive runs on the nodes, one after the other. Ctrl-C stops it; a lost connection does not.`,
		Example: `  sluice dlq redrive a1/k1 --code delivery_failed --rate 500/s
  sluice dlq redrive a1/r1.source --topic rejected --where 'json.type=="order"' --dry-run`,
		Args: cobra.MinimumNArgs(1),
	}
	selection := withSelection(cmd)
	var request admin.DeadLetterRedrive
	cmd.Flags().BoolVar(&request.DryRun, "dry-run", false, "only count the letters and check where they would go")
	cmd.Flags().StringVar(&request.Topic, "topic", "", "produce the events to this topic of the cluster instead")
	cmd.Flags().BoolVar(&request.Unredacted, "unredacted", false, "allow letters to bypass masking: with --topic, or after their source's masking has changed")
	rate := cmd.Flags().String("rate", "", "letters per second, such as 500 or 500/s (default: unlimited)")
	help.SetType(cmd.Flags(), "rate", "rate")
	withSession(cmd, func(s *session, args []string) (err error) {
		if *rate != "" {
			request.Rate, err = strconv.ParseFloat(strings.TrimSuffix(*rate, "/s"), 64)
			if err != nil || !(request.Rate > 0) || math.IsInf(request.Rate, 0) {
				return &cli.UsageError{Err: fmt.Errorf("--rate %s: want letters per second above 0, such as 500 or 500/s", *rate)}
			}
		}
		return s.runJobs(*selection, args[1:], func(ctx context.Context, node string, selection admin.DeadLetterSelection) (admin.DeadLetterJob, error) {
			request.DeadLetterSelection, request.All = selection, selection.IsAll()
			return s.client.RedriveDeadLetters(ctx, node, request)
		})
	})
	return cmd
}

func newPurge() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "purge QUEUE [ID...]",
		Short: "Delete dead letters permanently",
		Long:  `Deletes the letters of a queue: all, or those selected. Without --yes it only counts them.`,
		Example: `  sluice dlq purge a1/k1 --code size --dry-run
  sluice dlq purge a1/k1 --yes`,
		Args: cobra.MinimumNArgs(1),
	}
	selection := withSelection(cmd)
	dryRun := cmd.Flags().Bool("dry-run", false, "only count the letters")
	yes := cmd.Flags().Bool("yes", false, "delete them; this cannot be undone")
	withSession(cmd, func(s *session, args []string) error {
		err := s.runJobs(*selection, args[1:], func(ctx context.Context, node string, selection admin.DeadLetterSelection) (admin.DeadLetterJob, error) {
			return s.client.PurgeDeadLetters(ctx, node, admin.DeadLetterPurge{DeadLetterSelection: selection, All: selection.IsAll(), DryRun: *dryRun || !*yes})
		})
		if err == nil && !*yes && !*dryRun {
			return &cli.UsageError{Err: errors.New("nothing was deleted: a purge cannot be undone, so confirm it with --yes")}
		}
		return err
	})
	return cmd
}

func newCancel() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "cancel QUEUE",
		Short: "Stop the running redrive or purge of a queue",
		Example: `  sluice dlq cancel a1/k1
  sluice dlq cancel a1/k1 --node n2`,
		Args: cobra.ExactArgs(1),
	}
	withSession(cmd, func(s *session, _ []string) error {
		jobs := []admin.DeadLetterJob{}
		for _, q := range s.queues {
			if q.Job == nil || !q.Job.Finished.IsZero() {
				continue
			}
			job, err := s.client.CancelDeadLetterJob(cmd.Context(), q.Node, q.Job.ID)
			if err != nil {
				return err
			}
			jobs = append(jobs, job)
		}
		if len(jobs) == 0 {
			s.note("no redrive or purge of %s is running", s.queues[0].Name)
		}
		return errors.Join(s.report(jobs), s.missing)
	})
	return cmd
}

type starter func(ctx context.Context, node string, selection admin.DeadLetterSelection) (admin.DeadLetterJob, error)

// runJobs runs a job on each node and host that has the queue. One failure does not stop the others.
func (s *session) runJobs(selection admin.DeadLetterSelection, ids []string, start starter) error {
	ctx, failures, selected := s.cmd.Context(), s.missing, int64(0)
	jobs := []admin.DeadLetterJob{}
	for _, q := range s.queues {
		if ctx.Err() != nil {
			break
		}
		selection.Queue, selection.IDs = q.Name, ids
		// Not interrupted, or a job could run whose id is not known.
		job, err := start(context.WithoutCancel(ctx), q.Node, selection)
		if err == nil {
			job, err = s.follow(q.Node, job)
			jobs, selected = append(jobs, job), selected+job.Done+job.Skipped
		}
		switch {
		case err != nil:
		case job.Error != "":
			err = fmt.Errorf("%s: %s; the other letters are still in the queue", job.Action, job.Error)
		case job.Skipped > 0:
			err = fmt.Errorf("%s could not be redriven, and stayed in the queue; the first is %s", letters(job.Skipped), job.SkipReason)
		case job.State == "cancelled" && ctx.Err() == nil:
			err = fmt.Errorf("the %s was cancelled", job.Action)
		}
		if err != nil && len(s.queues) > 1 {
			err = fmt.Errorf("node %s: %w", q.Node, err)
		}
		failures = errors.Join(failures, err)
	}
	if failures == nil && ctx.Err() == nil && selected < int64(len(ids)) {
		failures = fmt.Errorf("only %d of the %d ids are selected letters of %s; sluice dlq list %[3]s shows them", selected, len(ids), selection.Queue)
	}
	return errors.Join(s.report(jobs), failures, ctx.Err())
}

// follow shows a job's progress until it ends. An interrupt cancels it. The job's own fields may
// come from an edge host, so they choose no node.
func (s *session) follow(node string, job admin.DeadLetterJob) (admin.DeadLetterJob, error) {
	ctx := s.cmd.Context()
	pace := cli.NewPace(s.cmd.ErrOrStderr(), terminal.Escape(job.Action+" on "+node))
	pace.Unit = "letter"
	defer pace.End()
	if job.Finished.IsZero() {
		pace.Is(int(job.Total))
	}
	for toldWaiting := false; job.Finished.IsZero(); {
		pace.Is(int(job.Total - job.Scanned))
		if job.Waiting && !toldWaiting {
			toldWaiting = true
			pace.End()
			s.note("waiting for room or delivery behind %s; sluice health shows a sink that is failing, and an interrupt stops the redrive", job.Target)
		}
		backoff.Sleep(ctx, pollEvery)
		ask := s.client.DeadLetterJob
		if ctx.Err() != nil {
			ask = s.client.CancelDeadLetterJob
		}
		bounded, cancel := context.WithTimeout(context.WithoutCancel(ctx), cancelTimeout)
		next, err := ask(bounded, node, job.ID)
		cancel()
		if err != nil {
			return job, fmt.Errorf("lost track of the %s, which loses no letter; sluice dlq list shows whether it still runs: %w", job.Action, err)
		}
		job = next
	}
	return job, nil
}

func (s *session) report(jobs []admin.DeadLetterJob) error {
	if *s.form == "json" {
		return cli.WriteJSON(s.cmd.OutOrStdout(), jobs)
	}
	for _, job := range jobs {
		verb := map[string]string{"redrive": "redrove", "purge": "purged"}[job.Action]
		if job.DryRun {
			verb = "would " + job.Action
		}
		line := fmt.Sprintf("%s on %s: %s %d of %s", job.Queue, job.Node, verb, job.Done, letters(job.Total))
		if job.Target != "" {
			line += " into " + job.Target
		}
		if job.Duplicates > 0 {
			line += fmt.Sprintf("; %d of them dropped as duplicates", job.Duplicates)
		}
		if job.Returned > 0 {
			line += fmt.Sprintf("; %d failed again and came back", job.Returned)
		}
		if job.State != "done" {
			line += " (" + job.State + ")"
		}
		if err := s.print("%s", line); err != nil {
			return err
		}
		if job.FilterErrors > 0 {
			s.note("the filter failed on %s, which it does not match; sluice dlq list with the same --where says why", letters(job.FilterErrors))
		}
	}
	return nil
}
