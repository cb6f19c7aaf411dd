package cluster

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/failure"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/topologies"
)

const (
	healthPollEvery = 200 * time.Millisecond
	// waitNoticeEvery is how often a wait says what it waits for.
	waitNoticeEvery = 10 * time.Second
)

// Question returns the problems that fail a health check: admin.ClusterStatus.Problems or StopBlockers.
type Question func(admin.ClusterStatus) []string

// healthReport is what cluster health prints. Healthy implies NextMayStop.
type healthReport struct {
	Healthy     bool     `json:"healthy"`
	NextMayStop bool     `json:"nextMayStop"`
	Nodes       int      `json:"nodes"`
	Problems    []string `json:"problems"`
	Warnings    []string `json:"warnings"`
}

func reportOn(s admin.ClusterStatus) healthReport {
	r := healthReport{Problems: append([]string{}, s.Problems()...), Warnings: append([]string{}, s.Warnings()...)}
	r.Healthy, r.NextMayStop = len(r.Problems) == 0, len(s.StopBlockers()) == 0
	for _, n := range s.Nodes {
		if n.State != "gone" {
			r.Nodes++
		}
	}
	return r
}

// Health prints all of the cluster's problems, after waiting up to wait for those of question to clear.
func Health(cmd *cobra.Command, c *admin.Client, form string, wait time.Duration, question Question) error {
	s, err := awaitHealth(cmd, c, wait, question)
	if err != nil {
		return err
	}
	r, failing := reportOn(s), question(s)
	if r.NextMayStop { // else a node may be slow to answer
		ctx, cancel := context.WithTimeout(cmd.Context(), clusterStatusTimeout)
		defer cancel()
		hosts, _ := c.Fleet(ctx, admin.FleetQuery{}) // warnings are best effort
		r.Warnings = append(r.Warnings, hosts.Warnings()...)
		for _, w := range tierWarnings(ctx, c) {
			r.Warnings = append(r.Warnings, topologies.Redact(w))
		}
		if wait <= 0 { // the node caches its overview, which a script that goes on would find stale
			r.Warnings = append(r.Warnings, failingComponents(ctx, c)...)
		}
	}
	if out := cmd.OutOrStdout(); form == "json" {
		err = cli.WriteJSON(out, r)
	} else {
		err = r.writeProblems(out, failing, s.Partitions)
		WriteRestorePoint(cmd.Context(), out, c)
		for _, w := range r.Warnings {
			_, _ = fmt.Fprintln(out, "warning:", terminal.Escape(w))
		}
	}
	if err == nil && len(failing) > 0 {
		return &cli.ExitError{Code: cli.ExitFailed, Err: nil}
	}
	return err
}

func (r healthReport) writeProblems(w io.Writer, failing []string, partitions int) error {
	lines := slices.Clone(failing)
	if len(failing) == 0 {
		verdict := "healthy"
		if !r.Healthy {
			verdict = "the next node may stop"
		}
		lines = append(lines, fmt.Sprintf("%s: %s, %s, every replica in sync", verdict, plural.Count(r.Nodes, "node"), plural.Count(partitions, "partition")))
	}
	for _, p := range r.Problems {
		if !slices.Contains(failing, p) {
			lines = append(lines, "not waited for: "+p)
		}
	}
	_, err := fmt.Fprintln(w, strings.Join(lines, "\n"))
	return err
}

// failingComponents names the sources and sinks that wait for an outside server, if the node can tell.
func failingComponents(ctx context.Context, c *admin.Client) (components []string) {
	overview, _ := c.Overview(ctx, admin.OverviewQuery{})
	for _, f := range overview.Failures {
		failing := f.Health == "error" || strings.Contains(f.Reason, agent.Rejecting)
		if failing && strings.HasPrefix(f.Path, "agent/") {
			components = append(components, fmt.Sprintf("on node %s, %s: %s", f.Node, f.Path, cli.FirstLine(f.Reason)))
		}
	}
	if more := len(components) - namedMax; more > 0 {
		components = append(components[:namedMax], fmt.Sprintf("and %d more; see sluice top", more))
	}
	return components
}

// awaitHealth returns the node's last answer, also when the time is over.
func awaitHealth(cmd *cobra.Command, c *admin.Client, wait time.Duration, question Question) (admin.ClusterStatus, error) {
	ctx, cancel := context.WithTimeout(cmd.Context(), wait)
	defer cancel()
	s, err := statusFrom(cmd.Context(), c.ConfirmedCluster)
	for noticed := time.Now(); ctx.Err() == nil; {
		failing := question(s)
		if err != nil {
			failing = []string{err.Error()}
		}
		if len(failing) == 0 {
			break
		}
		if time.Since(noticed) >= waitNoticeEvery {
			noticed = time.Now()
			_, _ = fmt.Fprintln(cmd.ErrOrStderr(), "waiting:", failing[0])
		}
		time.Sleep(healthPollEvery)
		// A request that the deadline cuts off says less than the one before it.
		if next, nextErr := statusFrom(ctx, c.ConfirmedCluster); ctx.Err() == nil {
			s, err = next, nextErr
		}
	}
	if err != nil && wait > 0 && failure.ExitCode(err) != cli.ExitUnreachable {
		err = fmt.Errorf("cluster not healthy after %s: %w", wait, cmp.Or(cmd.Context().Err(), err))
	}
	return s, err
}
