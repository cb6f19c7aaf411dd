package adminserver

import (
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/sluicehq/sluice/internal/topic/logcleaner"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/nodestats"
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

var (
	sharedBytes   = desc("sluice_store_shared_bytes", "Bytes in segments that partitions share, which wait for packing. At most 1 GiB.", "node")
	packingLogs   = desc("sluice_store_packing_logs", "Partitions and channels that wait for packing.", "node")
	packedBatches = desc("sluice_store_packed_batches_total", "Batches written into runs. One that is merged into a longer run counts again.", "node")
	pacedSeconds  = desc("sluice_store_paced_seconds_total", "Time during which small batches were delayed because packing was behind. A rate near 1 means that packing limits the producers.", "node")
)

func (m meter) packing(node string, p admin.Packing) {
	m.gauge(sharedBytes, float64(p.SharedBytes), node)
	m.gauge(packingLogs, float64(p.WaitingLogs), node)
	m.counter(packedBatches, p.Batches, node)
	m.seconds(pacedSeconds, time.Duration(p.PacedSeconds*float64(time.Second)), node)
}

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

var (
	diskStates   = desc("sluice_disk_state", "1 for the state that a broker's disk is in: ok, full, slow, read-only or offline.", "node", "dir", "state")
	diskSize     = desc("sluice_disk_size_bytes", "Size of the disk's volume; absent while it is offline.", "node", "dir")
	diskFree     = desc("sluice_disk_free_bytes", "Free space on the disk's volume; absent while it is offline.", "node", "dir")
	diskUsed     = desc("sluice_disk_used_bytes", "Bytes of replicas on the disk.", "node", "dir")
	diskReplicas = desc("sluice_disk_replicas", "Replicas that have segments on the disk, or write to it.", "node", "dir")
	diskCordoned = desc("sluice_disk_cordoned", "1 while cordoned.log.dirs names the disk.", "node", "dir")
	diskDraining = desc("sluice_disk_draining", "1 from sluice disk drain until the disk is removed, or the drain is undone.", "node", "dir")
)

func (m meter) disks(disks []admin.Disk) {
	for _, d := range disks {
		dir := strings.ToValidUTF8(d.Dir, "?")
		for _, state := range []string{admin.DiskOK, admin.DiskFull, admin.DiskSlow, admin.DiskOffline, admin.DiskReadOnly} {
			m.gauge(diskStates, truth(d.State == state), d.Node, dir, state)
		}
		if d.SizeBytes > 0 {
			m.gauge(diskSize, float64(d.SizeBytes), d.Node, dir)
			m.gauge(diskFree, float64(d.FreeBytes), d.Node, dir)
		}
		m.gauge(diskUsed, float64(d.UsedBytes), d.Node, dir)
		m.gauge(diskReplicas, float64(d.Replicas), d.Node, dir)
		m.gauge(diskCordoned, truth(d.Cordoned), d.Node, dir)
		m.gauge(diskDraining, truth(d.Draining), d.Node, dir)
	}
}
