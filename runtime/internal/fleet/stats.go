package fleet

import (
	"math"
	"slices"

	"github.com/sluicehq/sluice/runtime/admin"
)

// The kinds of a host's problems that have an alert of their own.
const (
	CauseStoreNotWritable    = "store_not_writable"
	CauseDeadLetterQueueFull = "dead_letter_queue_full"
	CauseRestarted           = "restarted"
	CauseReloadRejected      = "reload_rejected"
	CauseAuditLog            = "audit_log_failing"
	CauseEventsRejected      = "events_rejected"
)

// HostCauses lists them. They are values of a metric's label, so a node accepts no others.
var HostCauses = []string{CauseStoreNotWritable, CauseDeadLetterQueueFull, CauseRestarted, CauseReloadRejected, CauseAuditLog, CauseEventsRejected}

// AddComponents takes the stats that components have.
func (s *Report) AddComponents(agents []Agent) {
	for _, a := range agents {
		for _, c := range a.Components {
			s.UnreadBytes += c.UnreadBytes
			s.Fill = max(s.Fill, c.Fill)
			s.OldestSeconds = max(s.OldestSeconds, c.OldestSeconds)
		}
	}
}

// maxCount keeps the sum over MaxHosts from overflowing.
const maxCount = 1 << 50

func clampCount(n int64) int64 { return min(max(n, 0), maxCount) }

func cleanStats(s *admin.HostSummary) {
	s.UnreadBytes = clampCount(s.UnreadBytes)
	clampFloats(&s.Fill, &s.OldestSeconds, &s.DiskUsed)
	s.Fill, s.DiskUsed = min(s.Fill, 1), min(s.DiskUsed, 1)
	reported := s.Causes
	s.Causes = nil
	for _, cause := range HostCauses {
		if slices.Contains(reported, cause) {
			s.Causes = append(s.Causes, cause)
		}
	}
}

// Stats sums up a fleet in a fixed number of values, however many hosts it has.
type Stats struct {
	// These count the last report of every host, since its events wait whether it is connected or not.
	DeadLetters, UnreadBytes int64
	// Undeployed, OnStopped and OnLeft are events that no sink is working on: in channels that no
	// longer run, on stopped hosts, and on hosts that have left.
	Undeployed, OnStopped, OnLeft int64
	// UnreadOnLeft are the bytes of UnreadBytes that no source will read.
	UnreadOnLeft int64
	// Unaccounted adds absolute values, so that the errors of two hosts do not cancel out.
	Unaccounted float64
	// Worst has the greatest values among the connected hosts, and no Causes.
	Worst          admin.HostStats
	MaxUnreadBytes int64 // likewise
	// Causes counts the connected hosts.
	Causes map[string]int
}

// StatsOf sums up the hosts of f.
func StatsOf(f *admin.Fleet) Stats {
	s := Stats{Causes: map[string]int{}}
	// Counting the removed hosts keeps the sum from falling. What stayed on them is known, and no error of the ledger.
	s.Unaccounted = math.Abs(float64(f.Removed.Ledger.Unaccounted - f.Removed.Stayed))
	for i := range f.Hosts {
		h := &f.Hosts[i]
		s.DeadLetters += clampCount(h.DeadLetters)
		s.UnreadBytes += h.UnreadBytes
		s.Unaccounted += math.Abs(float64(h.Ledger.Unaccounted))
		switch h.State {
		case admin.HostStopped:
			s.OnStopped += clampCount(h.Ledger.Held)
		case admin.HostLeft:
			s.OnLeft += clampCount(h.Ledger.Held)
			s.UnreadOnLeft += h.UnreadBytes
		default:
			s.Undeployed += clampCount(h.Stranded)
		}
		if h.State == admin.HostConnected {
			s.addConnected(h)
		}
	}
	return s
}

func (s *Stats) addConnected(h *admin.FleetHost) {
	s.MaxUnreadBytes = max(s.MaxUnreadBytes, h.UnreadBytes)
	s.Worst.Fill = max(s.Worst.Fill, h.Fill)
	s.Worst.OldestSeconds = max(s.Worst.OldestSeconds, h.OldestSeconds)
	s.Worst.DiskUsed = max(s.Worst.DiskUsed, h.DiskUsed)
	for _, cause := range h.Causes {
		s.Causes[cause]++
	}
}
