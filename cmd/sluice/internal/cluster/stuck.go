package cluster

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/runtime/admin"
)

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
