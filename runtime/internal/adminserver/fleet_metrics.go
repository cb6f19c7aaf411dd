package adminserver

import (
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/runtime/internal/fleet"
)

// Every node serves these for the whole cluster. None has a label for the host, so their
// number does not grow with the fleet.
var (
	fleetHosts    = desc("sluice_fleet_hosts", "Edge hosts of the whole cluster, by state: connected, disconnected, silent, stopped, left.", "state")
	fleetFailing  = desc("sluice_fleet_failing_hosts", "Connected edge hosts on which something fails.")
	fleetProblems = desc("sluice_fleet_problem_hosts", "Connected edge hosts with a problem, by cause: store_not_writable, dead_letter_queue_full, restarted, reload_rejected, audit_log_failing, events_rejected.", "cause")
	fleetRefused  = desc("sluice_fleet_refused_hosts", "Edge hosts that were refused within the last minute.")

	fleetHeld        = desc("sluice_fleet_held_events", "Events in the channels of all edge hosts, as last reported.")
	fleetLetters     = desc("sluice_fleet_dead_letter_queue_events", "Dead letters that wait on all edge hosts, as last reported.")
	fleetStranded    = desc("sluice_fleet_stranded_events", "Events on edge hosts that no sink is working on, by cause: their channel is undeployed, or their host has stopped or left.", "cause")
	fleetUnread      = desc("sluice_fleet_unread_bytes", "Bytes of files that the sources of all edge hosts have yet to read, as last reported.")
	fleetLeftUnread  = desc("sluice_fleet_left_unread_bytes", "Unread bytes of files on edge hosts that have left.")
	fleetUnaccounted = desc("sluice_fleet_unaccounted_events", "Events that the ledgers of edge hosts cannot explain. Hosts keep the count through restarts.")

	fleetMaxUnread = desc("sluice_fleet_max_unread_bytes", "The most unread bytes on one connected edge host.")
	fleetMaxFill   = desc("sluice_fleet_max_channel_fill_ratio", "Fill of the fullest channel on a connected edge host.")
	fleetMaxAge    = desc("sluice_fleet_max_event_age_seconds", "Age of the oldest event in a channel of a connected edge host.")
	fleetMaxDisk   = desc("sluice_fleet_max_disk_used_ratio", "Used share of the fullest data volume of a connected edge host.")

	fleetRemoved       = desc("sluice_fleet_removed_hosts", "Edge hosts that were removed or replaced, and have not joined again.")
	fleetRemovedEvents = desc("sluice_fleet_removed_events", "Undelivered events and dead letters that stayed on removed edge hosts.")
	fleetSkipped       = desc("sluice_fleet_rollout_skipped_hosts", "Edge hosts that the newest rollout of a topology has skipped.", "topology")
	fleetRolloutEnd    = desc("sluice_fleet_rollout_end_timestamp_seconds", "Unix time at which that rollout ended; absent while it runs.", "topology")
)

// Describe leaves the collector unchecked: it has no series without hosts.
func (fleetAPI) Describe(chan<- *prometheus.Desc) {}

// Collect counts the hosts of all nodes.
func (f fleetAPI) Collect(to chan<- prometheus.Metric) {
	if f.service != nil && f.service.Enabled() {
		meter{to: to}.fleet(new(f.service.View(f.closing, fleet.Query{}).Fleet))
	}
}

func (m meter) fleet(f *admin.Fleet) {
	t, s := f.Totals, fleet.StatsOf(f)
	m.gauge(fleetHosts, float64(t.Connected), admin.HostConnected)
	m.gauge(fleetHosts, float64(t.Hosts-t.Connected-t.Silent-t.Stopped-t.Left), admin.HostDisconnected)
	m.gauge(fleetHosts, float64(t.Silent), admin.HostSilent)
	m.gauge(fleetHosts, float64(t.Stopped), admin.HostStopped)
	m.gauge(fleetHosts, float64(t.Left), admin.HostLeft)
	m.gauge(fleetFailing, float64(t.Failing))
	for _, cause := range fleet.HostCauses {
		m.gauge(fleetProblems, float64(s.Causes[cause]), cause)
	}
	m.gauge(fleetRefused, float64(len(f.Refused)))

	m.gauge(fleetHeld, float64(f.Ledger.Held))
	m.gauge(fleetLetters, float64(s.DeadLetters))
	m.gauge(fleetStranded, float64(s.Undeployed), "undeployed")
	m.gauge(fleetStranded, float64(s.OnStopped), admin.HostStopped)
	m.gauge(fleetStranded, float64(s.OnLeft), admin.HostLeft)
	m.gauge(fleetUnread, float64(s.UnreadBytes))
	m.gauge(fleetLeftUnread, float64(s.UnreadOnLeft))
	m.gauge(fleetUnaccounted, s.Unaccounted)

	m.gauge(fleetMaxUnread, float64(s.MaxUnreadBytes))
	m.gauge(fleetMaxFill, s.Worst.Fill)
	m.gauge(fleetMaxAge, s.Worst.OldestSeconds)
	m.gauge(fleetMaxDisk, s.Worst.DiskUsed)

	m.gauge(fleetRemoved, float64(f.Removed.Hosts))
	m.gauge(fleetRemovedEvents, float64(f.Removed.Stayed+f.Removed.DeadLetters))
	for _, r := range f.Rollouts {
		m.gauge(fleetSkipped, float64(r.SkippedHosts), r.Topology)
		if !r.Ended.IsZero() {
			m.gauge(fleetRolloutEnd, float64(r.Ended.Unix()), r.Topology)
		}
	}
}

// addHostStats gives an edge host's report what a node's alerts would see in its metrics.
func addHostStats(r *fleet.Report, s admin.Status, node admin.NodeState) {
	if node.DiskTotal > 0 && (node.DiskFree > 0 || !s.Store.Writable) { // otherwise it is unknown
		r.DiskUsed = 1 - float64(node.DiskFree)/float64(node.DiskTotal)
	}
	if !s.Store.Writable {
		r.Causes = append(r.Causes, fleet.CauseStoreNotWritable)
	}
	if slices.ContainsFunc(s.DeadLetterQueues, func(q admin.DeadLetterQueue) bool { return q.Full }) {
		r.Causes = append(r.Causes, fleet.CauseDeadLetterQueueFull)
	}
	if slices.ContainsFunc(s.Deployed, func(d deploy.Deployed) bool { return d.ReloadError != "" }) {
		r.Causes = append(r.Causes, fleet.CauseReloadRejected)
	}
	if s.Audit != nil && s.Audit.Failure != "" {
		r.Causes = append(r.Causes, fleet.CauseAuditLog)
	}
	if slices.ContainsFunc(s.Agents, func(a agent.Status) bool { return slices.ContainsFunc(a.Sources, agent.SourceStatus.IsRejecting) }) {
		r.Causes = append(r.Causes, fleet.CauseEventsRejected)
	}
}
