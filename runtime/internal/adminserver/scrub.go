package adminserver

import (
	"github.com/sluicehq/sluice/runtime/internal/nodestats"
)

var (
	scrubBytes     = desc("sluice_scrub_bytes_total", "Bytes of batches that the scrub has verified.", "node")
	scrubPasses    = desc("sluice_scrub_passes_total", "Passes over all logs that the scrub has completed.", "node")
	scrubFound     = desc("sluice_scrub_damage_found_total", "Damaged offset ranges that the scrub has found, counted in each pass.", "node")
	scrubErrors    = desc("sluice_scrub_errors_total", "Logs that a pass skipped after an error other than damage.", "node")
	scrubRunning   = desc("sluice_scrub_running", "1 while a pass of the scrub is under way.", "node")
	scrubCompleted = desc("sluice_scrub_last_completed_timestamp_seconds", "When the scrub last completed a pass; absent before the first.", "node")
	scrubDamaged   = desc("sluice_scrub_damaged_ranges", "Offset ranges that the scrub has found and that are still damaged, up to 100.", "node")
)

func (m meter) scrub(node string, s *nodestats.ScrubStatus) {
	if s == nil {
		return
	}
	m.counter(scrubBytes, s.Bytes, node)
	m.counter(scrubPasses, s.Passes, node)
	m.counter(scrubFound, s.Found, node)
	m.counter(scrubErrors, s.Errors, node)
	m.gauge(scrubRunning, truth(s.Running), node)
	m.gauge(scrubDamaged, float64(s.Damaged), node)
	if !s.Completed.IsZero() {
		m.gauge(scrubCompleted, float64(s.Completed.Unix()), node)
	}
}
