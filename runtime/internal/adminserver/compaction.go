package adminserver

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/sluicehq/sluice/internal/topic/logcleaner"
)

var (
	compactionRunning   = desc("sluice_compaction_running", "Partitions that are being compacted.", "node")
	compactionWaiting   = desc("sluice_compaction_waiting", "Partitions that are due for compaction and wait for one of log.cleaner.threads.", "node")
	compactionPasses    = desc("sluice_compaction_passes_total", "Compaction passes that were completed.", "node")
	compactionFailures  = desc("sluice_compaction_failures_total", "Compaction passes that failed.", "node")
	compactionRead      = desc("sluice_compaction_read_bytes_total", "Bytes of batches that compaction has read.", "node")
	compactionWritten   = desc("sluice_compaction_written_bytes_total", "Bytes of batches that compaction has kept and rewritten.", "node")
	compactionSpilled   = desc("sluice_compaction_spilled_bytes_total", "Bytes written to temporary files because a partition's keys did not fit in memory.", "node")
	compactionBusy      = desc("sluice_compaction_seconds_total", "Duration of the compaction passes that have ended.", "node")
	compactionThrottled = desc("sluice_compaction_throttled_seconds_total", "Time that compaction has waited for log.cleaner.io.max.bytes.per.second.", "node")
)

func (m meter) compaction(node string, s *logcleaner.Stats) {
	if s == nil {
		return
	}
	m.gauge(compactionRunning, float64(s.Running), node)
	m.gauge(compactionWaiting, float64(s.Waiting), node)
	m.counter(compactionPasses, s.Passes, node)
	m.counter(compactionFailures, s.Failures, node)
	m.counter(compactionRead, s.Bytes.Read, node)
	m.counter(compactionWritten, s.Bytes.Written, node)
	m.counter(compactionSpilled, s.Bytes.SpillWritten, node)
	m.seconds(compactionBusy, s.Busy, node)
	m.seconds(compactionThrottled, s.Throttled, node)
}

// seconds is counter for a duration.
func (m meter) seconds(d *prometheus.Desc, total time.Duration, labels ...string) {
	m.to <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, total.Seconds(), labels...)
}
