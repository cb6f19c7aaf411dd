package cluster

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/runtime/admin"
)

const (
	// Progress is printed every progressEvery at first, and then ever less often.
	progressEvery    = 2 * time.Second
	progressEveryMax = time.Minute

	inBackground = "it continues in the background; sluice cluster info shows the progress, and sluice cluster balance --cancel ends it"
)

// followBalance shows the progress of a balance until it has ended. It outlasts a restart of the node.
func followBalance(cmd *cobra.Command, c *admin.Client, status admin.BalanceStatus, wait time.Duration) (admin.BalanceStatus, error) {
	if status.State != admin.BalanceRunning {
		return status, nil
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), wait)
	defer cancel()
	var cluster admin.ClusterStatus
	var stuck stuckNotice
	var progress progressNotice
	err := c.AwaitCluster(ctx, func(s admin.ClusterStatus) bool {
		cluster = s
		current, err := c.BalanceStatus(ctx)
		if err != nil || current.Number < status.Number { // a restarted node may be behind
			return false
		}
		status = current
		if status.State != admin.BalanceRunning {
			return true
		}
		for _, line := range []string{stuck.step(s, time.Now()), progress.step(status, time.Now())} {
			if line != "" {
				_, _ = fmt.Fprintln(cmd.ErrOrStderr(), line)
			}
		}
		return false
	})
	switch {
	case err == nil:
		return status, nil
	case cmd.Context().Err() != nil:
		_, _ = fmt.Fprintln(cmd.ErrOrStderr(), "balance:", inBackground)
		return status, cmd.Context().Err()
	}
	return status, fmt.Errorf("%s\n--wait is over after %s; %s%s", progressText(status, 0), wait, inBackground, unfinished(cluster))
}

// progressNotice decides when to print the progress, and estimates the time that is left.
type progressNotice struct {
	began, next time.Time
	firstBytes  int64
	told        string
}

// step returns what to print now, or "".
func (n *progressNotice) step(s admin.BalanceStatus, now time.Time) string {
	if n.began.IsZero() {
		n.began, n.next, n.firstBytes = now, now.Add(progressEvery), s.CopiedBytes
	}
	if now.Before(n.next) || progressText(s, 0) == n.told {
		return ""
	}
	elapsed := now.Sub(n.began)
	n.told = progressText(s, 0)
	n.next = now.Add(min(progressEvery+elapsed/10, progressEveryMax))
	var left time.Duration
	if copied := s.CopiedBytes - n.firstBytes; copied > 0 {
		left = time.Duration(float64(elapsed) * float64(s.PlannedBytes-s.CopiedBytes) / float64(copied))
	}
	return progressText(s, left.Round(time.Second))
}

func progressText(s admin.BalanceStatus, left time.Duration) string {
	text := fmt.Sprintf("balance: %d of %s moved, %s of %s copied", s.Moved, plural.Count(s.Planned, "partition"), cli.BinarySize(s.CopiedBytes), cli.BinarySize(s.PlannedBytes))
	if s.ThrottleBytesPerSecond > 0 {
		text += fmt.Sprintf(", throttled to %s/s", cli.BinarySize(s.ThrottleBytesPerSecond))
	}
	switch {
	case s.Reason != "":
		text += "; " + s.Reason
	case left > 0:
		text += fmt.Sprintf(", %s to go", left)
	}
	return text
}

// WriteBalance adds a running or incomplete balance to cluster info.
func WriteBalance(ctx context.Context, w io.Writer, c *admin.Client) {
	ctx, cancel := context.WithTimeout(ctx, clusterStatusTimeout)
	defer cancel()
	switch s, _ := c.BalanceStatus(ctx); s.State {
	case admin.BalanceRunning:
		_, _ = fmt.Fprintf(w, "\n%s\n", progressText(s, 0))
	case admin.BalanceIncomplete:
		_, _ = fmt.Fprintf(w, "\nthe balance of %s is incomplete: %s\n", s.Started.Format(time.RFC3339), s.Reason)
	}
}

const (
	// namedMax is how many partitions a line names.
	namedMax = 5
	// stuckAfter is how long an obstacle must last before a waiting command prints it: a
	// leadership transfer leaves a partition without a leader for a moment.
	stuckAfter = 3 * time.Second
)

// stuckLines has a line for each reason why partitions are stuck.
func stuckLines(s admin.ClusterStatus) (lines []string) {
	names := map[string][]string{}
	for _, p := range s.Stuck {
		names[p.Reason] = append(names[p.Reason], p.String())
	}
	for _, reason := range slices.Sorted(maps.Keys(names)) {
		lines = append(lines, fmt.Sprintf("stuck: %s: %s", plural.Some(names[reason], namedMax), reason))
	}
	return lines
}

// advancing names the moves without a known obstacle.
func advancing(s admin.ClusterStatus) (names []string) {
	stuck := map[string]bool{}
	for _, p := range s.Stuck {
		stuck[p.String()] = true
	}
	for _, m := range s.Moves {
		if !stuck[m.String()] {
			names = append(names, m.String())
		}
	}
	return names
}

// unfinished is the end of the error of a command whose wait is over.
func unfinished(s admin.ClusterStatus) string {
	lines := append([]string{""}, stuckLines(s)...)
	if names := advancing(s); names != nil {
		lines = append(lines, fmt.Sprintf("still moving: %s; if that lasts, check the throttle and sluice cluster health", plural.Some(names, namedMax)))
	}
	return strings.Join(lines, "\n")
}

// stuckNotice tells of obstacles once, when they have not changed for stuckAfter.
type stuckNotice struct {
	text, told string
	since      time.Time // of text
}

// step returns what to print now, or "".
func (n *stuckNotice) step(s admin.ClusterStatus, now time.Time) string {
	if text := strings.Join(stuckLines(s), "\n"); text != n.text {
		n.text, n.since = text, now
	}
	if n.text == n.told || now.Sub(n.since) < stuckAfter {
		return ""
	}
	n.told = n.text
	return n.text
}
