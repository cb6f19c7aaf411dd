package monitoring

import "fmt"

// Every node reports the whole fleet and names no host, so these rules aggregate over the nodes,
// and each runbook has the command that names the hosts.
var hostAlerts = []alert{
	{"SluiceHostSilent", warning, `min by (job) (sluice_fleet_hosts{state="silent"}) > 0`, "2m",
		"Edge hosts have stopped reporting.", "`sluice fleet list` names them. Start their agents, or remove hosts that are gone (docs/operate/fleet.md#when-something-is-wrong)."},
	{"SluiceHostFailing", warning, "max by (job) (sluice_fleet_failing_hosts) > 0", "5m",
		"A component or a topology fails on edge hosts.", "`sluice fleet list` has the reasons (docs/operate/fleet.md#watch-the-hosts)."},
	// A new host that is refused exits, and so is counted for only a minute.
	{"SluiceHostRefused", warning, "max by (job) (max_over_time(sluice_fleet_refused_hosts[20m])) > 0", "10m",
		"The cluster has refused edge hosts within 20 minutes.", "`sluice fleet list` names those that still try, and `sluice fleet token list` shows expired tokens (docs/operate/fleet.md#when-something-is-wrong)."},
	{"SluiceHostDeadLetters", warning, "max by (job) (sluice_fleet_dead_letter_queue_events) > 0", "",
		"Edge hosts have dead letters.", "`sluice fleet list --sort dead` names the hosts, and `sluice dlq list --node HOST` shows why (docs/pipelines/dead-letters.md)."},
	{"SluiceHostEventsRejected", warning, `max by (job) (sluice_fleet_problem_hosts{cause="events_rejected"}) > 0`, "2m",
		"Interceptors on edge hosts cannot parse or process many of their events.", "`sluice fleet list` names the hosts and the interceptor (docs/pipelines/parsing.md#when-lines-stop-parsing)."},
	{"SluiceHostBlocked", critical, `max by (job, cause) (sluice_fleet_problem_hosts{cause=~"store_not_writable|dead_letter_queue_full"}) > 0`, "",
		"Edge hosts block or discard events: {cause}.", "`sluice fleet list` names them. Make room on the disk, or redrive or purge with `sluice dlq`."},
	{"SluiceHostProblem", warning, `max by (job, cause) (max_over_time(sluice_fleet_problem_hosts{cause=~"restarted|reload_rejected|audit_log_failing"}[10m])) > 0`, "",
		"Edge hosts have had a problem within 10 minutes: {cause}.", "`sluice fleet list` names them while the problem lasts, or for 2 minutes after a restart. Later, see the component's page in the console."},
	{"SluiceHostEventsStranded", warning, `max by (job, cause) (sluice_fleet_stranded_events{cause!="left"}) > 0`, "15m",
		"Events wait on edge hosts whose channel or agent is {cause}.", "`sluice fleet list --sort stranded` names the hosts. Deploy the channel again, or start the agent."},
	{"SluiceHostLeftEvents", critical, `max by (job) (sluice_fleet_stranded_events{cause="left"}) > 0 or max by (job) (sluice_fleet_left_unread_bytes) > 0 or ` +
		risen("sluice_fleet_removed_events", "last_over_time"), "2m", // a pod that restarts has left until it is back
		"Events or unread lines stayed on edge hosts that have left, or were removed within the hour.", "`sluice fleet list --sort stranded`, or `--sort unread`, names the hosts; removed ones are below the table. Start their agents again while their disks exist."},
	{"SluiceHostBehind", warning, "max by (job) (sluice_fleet_max_unread_bytes) > 1e7", "15m",
		"An edge host has over 10 MB of its files to read.", "`sluice fleet list --sort unread` names it, and `sluice topology files --node HOST` the files."},
	{"SluiceHostChannelFillingUp", warning, "max by (job) (sluice_fleet_max_channel_fill_ratio) > 0.8", "5m",
		"A channel on an edge host is over 80 % full; its sources will block.", "`sluice fleet list --sort fill` names the host, and `sluice topology describe --node HOST` the sink."},
	{"SluiceHostEventsOld", warning, "max by (job) (sluice_fleet_max_event_age_seconds) > 1800", "5m",
		"An event has waited on an edge host for over 30 minutes.", "`sluice fleet list --sort age` names the host. Look for a paused sink, a quota or a slow link."},
	{"SluiceHostDiskFillingUp", warning, "max by (job) (sluice_fleet_max_disk_used_ratio) > 0.9", "15m",
		"The disk of an edge host is over 90 % full.", "`sluice fleet list --sort disk` names it. Make room before its channels refuse events."},
	// After a node's restart the count is low until the hosts report, so it is compared with its peak.
	{"SluiceHostEventsUnaccounted", critical, risen("sluice_fleet_unaccounted_events", "max_over_time"), "1m",
		"More events are unaccounted for on edge hosts than an hour ago; they may be lost.", "`sluice fleet list --sort unaccounted` names the hosts (docs/operate/monitoring.md#unaccounted-events)."},
	// A rollout that has no end yet has the age 0.
	{"SluiceRolloutSkippedHosts", warning, "max by (job, topology) (sluice_fleet_rollout_skipped_hosts) > 0 " +
		"and (time() - max by (job, topology) (sluice_fleet_rollout_end_timestamp_seconds) or " +
		"0 * max by (job, topology) (sluice_fleet_rollout_skipped_hosts)) < 3600", "",
		"Within the hour, the rollout of {topology} skipped hosts that could not check the new version.", "`sluice fleet list --topology {topology}` names them, with the reason (docs/operate/fleet.md#rollouts)."},
}

// risen holds for an hour after a count has grown that no operator can reset. It also holds
// without an earlier value, which earlier takes from the day before.
func risen(metric, earlier string) string {
	return fmt.Sprintf("(max by (job) (%[1]s) > 0 unless max by (job) (%[1]s) <= max by (job) (%[2]s(%[1]s[1d] offset 1h)))", metric, earlier)
}
