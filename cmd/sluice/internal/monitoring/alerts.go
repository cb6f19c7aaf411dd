// Package monitoring generates Prometheus alerting rules and a Grafana dashboard for sluice's metrics.
// Both take a Prometheus job for one cluster.
package monitoring

import (
	"bytes"
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

const (
	critical = "critical"
	warning  = "warning"
)

// alert is a rule, and a row of the table in docs/reference/alerts.md. In its texts, {label} stands for a label's value.
type alert struct {
	name, severity, expr, pending, summary, runbook string
}

var alerts = slices.Concat(nodeAlerts, hostAlerts)

// Every node reports every partition, so those rules aggregate over the nodes. They fall
// back on the series by topic where there are none by partition.
var nodeAlerts = []alert{
	{"SluiceNodeDown", critical, "up == 0 and on (job, instance) last_over_time(sluice_build_info[1d])", "2m",
		"Prometheus cannot scrape {instance}.", "Start the node (docs/operate/troubleshooting.md#a-node-will-not-start). If it runs, see the error on Prometheus' targets page."},
	{"SluiceNodeNotReady", warning, "sluice_ready == 0", "5m",
		"Node {node} or one of its components cannot work.", "`sluice health` names the cause. A restart does not help a sink whose destination is down (docs/operate/troubleshooting.md#a-sink-is-stuck)."},
	{"SluiceNodeUnhealthy", critical, `sluice_node_unhealthy{cause!="stalled"} == 1`, "1m",
		"Node {node} runs, but cannot do its work: {cause}.", "`sluice cluster health` names the disk, actor or replica (docs/operate/node-failures.md#a-sick-node)."},
	{"SluiceWorkStalled", warning, `sluice_node_unhealthy{cause="stalled"} == 1`, "1m",
		"Work on {node} fails or makes no progress.", "`sluice cluster health` names the work and the cause (docs/operate/operations.md#stalled-work)."},
	{"SluiceStoreNotWritable", critical, "sluice_store_writable == 0", "",
		"Node {node} refuses records.", "Make room: trim or delete a topic, or grow the volume (docs/operate/full-disk.md#make-room)."},
	{"SluiceDiskFillingUp", warning, "predict_linear(sluice_store_free_bytes[1h], 6 * 3600) < 0", "30m",
		"The disk of {node} will be full within 6 hours.", "Lower retention, or add space (docs/operate/troubleshooting.md#the-disk-fills)."},
	{"SluiceDiskOffline", critical, `sluice_disk_state{state="offline"} == 1`, "",
		"The disk {dir} of {node} has failed or is missing.", "`sluice disk list` has the cause. Mount or replace the disk (docs/operate/disks.md)."},
	{"SluiceDiskDegraded", warning, `sluice_disk_state{state=~"full|slow|read-only"} == 1`, "15m",
		"The disk {dir} of {node} is {state}.", "Make room on a full disk; drain and replace a slow or read-only one (docs/operate/disks.md)."},
	{"SluiceDataDamaged", critical, "sluice_scrub_damaged_ranges > 0", "15m",
		"The scrub has found damage on {node} that no replica has repaired.", "The log names the offsets. Start missing replicas, or restore a backup (docs/operate/scrub.md#how-a-replica-is-repaired)."},
	{"SluiceTierUploadsStalled", warning, "sluice_tier_failing > 0 or sluice_tier_upload_lag_seconds > 3600", "10m",
		"Node {node} cannot keep the tier up to date, so its disk fills.", "`sluice health` has the tier's error (docs/kafka/tiered-storage.md#when-the-tier-fails)."},
	{"SluiceRestorePointOld", warning, "sluice_tier_restore_point_age_seconds > 1800", "5m",
		"The last restore point that {node} knows of is over 30 minutes old.", "`sluice cluster health` says what the next one waits for (docs/operate/recover.md#prepare)."},
	{"SluiceTierFallingBehind", warning, "sluice_topic_upload_lag_bytes > 1e9 and deriv(sluice_topic_upload_lag_bytes[30m]) > 1e5", "30m",
		"Node {node} uploads {topic} more slowly than it is written.", "Check the tier's speed and the copy limit, and look for an open transaction (docs/kafka/tiered-storage.md#set-up-the-tier)."},
	{"SluiceTierUnreadable", critical, "sluice_tier_unreadable == 1", "5m",
		"Node {node} cannot read tiered records.", "`sluice health` names the offsets and the cause (docs/kafka/tiered-storage.md#when-the-tier-fails)."},
	{"SluiceStateRefused", warning, "increase(sluice_memory_refusals_total[10m]) > 0", "",
		"Node {node} has no memory for more {pool}, and refuses new ones.", "Find the client that creates them, shorten their expiry or raise `--memory-budget` (docs/operate/memory.md#state-that-outlives-a-request)."},
	{"SluicePeerDown", warning, "sluice_peer_up == 0", "1m",
		"Node {node} does not hear from {peer}.", "`sluice cluster health` shows which node is down or cut off (docs/operate/troubleshooting.md#a-partition-has-no-leader)."},
	{"SluicePartitionOffline", critical, "max by (job, topic, partition) (sluice_topic_partition_leader) == -1 or on (job, topic) min by (job, topic) (sluice_topic_offline_partitions) > 0", "1m",
		"A partition of topic {topic} has no leader.", "Start the missing nodes; a majority of its replicas must run (docs/operate/troubleshooting.md#a-partition-has-no-leader)."},
	{"SluicePartitionUnderReplicated", warning, "max by (job, topic) (sluice_topic_partition_replicas - sluice_topic_partition_in_sync_replicas) > 0 or max by (job, topic) (sluice_topic_under_replicated_partitions) > 0", "10m",
		"A replica of topic {topic} lags or is down.", "`sluice topic describe {topic}` shows the replicas that are in sync."},
	{"SluicePartitionUnderMinISR", critical, "sum by (job, topic) (sluice_topic_under_min_isr_partitions) > 0", "1m",
		"A partition of topic {topic} has too few replicas in sync, and refuses acks=all.", "Start the missing nodes. `sluice topic describe {topic}` shows the replicas that are in sync."},
	{"SluiceRecordsRefused", warning, "sum by (job, topic) (increase(sluice_topic_refused_batches_total[5m])) > 0", "10m",
		"Records for topic {topic} keep being refused.", "The log of the partition's leader has the client and the reason (docs/operate/monitoring.md#refused-requests)."},
	{"SluiceGroupFallingBehind", warning, "max by (job, group, topic) (sluice_group_lag_seconds) > 300 and max by (job, group, topic) (delta(sluice_group_lag_seconds[10m])) > 0", "10m",
		"Group {group} is over 5 minutes behind on {topic}, and the lag grows.", "`sluice group describe {group}` shows its members. Start or add consumers before retention overtakes them (docs/operate/troubleshooting.md#lag-grows)."},
	{"SluiceStreamsGroupNotReady", warning, "max by (job, group, cause) (sluice_streams_group_not_ready) == 1", "5m",
		"Streams group {group} cannot work: {cause}.", "`sluice cluster health` names the topics and the next step (docs/reference/streams-groups.md#a-group-that-is-not-ready)."},
	{"SluiceShareRecordsArchived", warning, `sum by (job, group, topic) (increase(sluice_share_archived_records_total{reason!="rejected"}[10m])) > 0`, "",
		"Share group {group} has archived records of {topic} that no member could process.", "The log of the partition's leader has their offsets, and so has the group's dead-letter topic (docs/kafka/share-groups.md#poison-records)."},
	{"SluiceShareDeadLettersStuck", critical, "sluice_share_dead_letters_pending > 0 and increase(sluice_share_dead_letters_total[2m]) == 0", "2m",
		"Share group {group} cannot write the dead letters of {topic} on {node}, and will stall.", "The node's log says why. Fix the dead-letter topic or its configs (docs/kafka/share-groups.md#when-a-dead-letter-cannot-be-written)."},
	{"SluiceSourceBehind", warning, "sluice_source_unread_bytes > 1e7", "15m",
		"Source {agent}/{component} on {node} has over 10 MB of its files to read.", "`sluice topology files --node {node}` lists them. Resume the source, or make room in its channel, before they are rotated away."},
	{"SluiceEventsRejected", warning, "sluice_source_rejecting == 1", "2m",
		"An interceptor of {agent}/{component} on {node} cannot parse or process many of its events.", "`sluice health` names the interceptor. Try a sample of the input with `sluice parse` (docs/pipelines/parsing.md#when-lines-stop-parsing)."},
	{"SluiceChannelFillingUp", warning, "sluice_channel_fill_ratio > 0.8", "5m",
		"Channel {agent}/{component} on {node} is over 80 % full; its sources will block.", "`sluice topology describe` shows which sink is slow or down (docs/operate/troubleshooting.md#a-sink-is-stuck)."},
	{"SluiceTableStalled", warning, "sluice_sink_table_stalled == 1", "5m",
		"Sink {agent}/{component} on {node} cannot commit to the Iceberg table {table}.", "`sluice health` has the cause, and the age of the oldest uncommitted record. Fix it before the topic's retention removes records."},
	{"SluiceDeadLetters", warning, "sluice_dead_letter_queue_events > 0", "",
		"{agent}/{component} on {node} has dead letters.", "`sluice dlq list` shows why. Fix the cause, then redrive or purge them (docs/pipelines/dead-letters.md)."},
	{"SluiceDeadLetterQueueFull", critical, "sluice_dead_letter_queue_full == 1", "",
		"The dead-letter queue of {agent}/{component} on {node} is full, and blocks or discards.", "Redrive or purge with `sluice dlq`, or raise `deadLetter.maxBytes`."},
	{"SluiceEventsUnaccounted", critical, "sluice_ledger_unaccounted_events != 0", "1m",
		"The ledger of agent {agent} on {node} does not balance; events may be lost.", "Look for a known cause in the log, and report any other as a bug (docs/operate/monitoring.md#unaccounted-events)."},
	{"SluiceActorRestarted", warning, "increase(sluice_actor_restarts_total[10m]) > 0", "",
		"An actor of kind {kind} crashed on {node}.", "`sluice actor tree` shows which, and `sluice actor inspect PATH` its stack. For the kind `goroutine`, search the log for `goroutine panicked` (docs/operate/troubleshooting.md#an-actor-keeps-crashing)."},
	{"SluiceLinkFailing", warning, "sluice_link_problems > 0", "5m",
		"Link {link} does not copy everything.", "`sluice link status {link}` has the reason (docs/operate/links.md#when-a-partition-stops)."},
	{"SluiceReloadRejected", warning, "sluice_config_reload_success == 0", "5m",
		"Node {node} refused a change to topology {topology}.", "`sluice topology list` shows the error. Fix the file."},
	{"SluiceCertificateExpiring", warning, `sluice_tls_certificate_expiry_timestamp_seconds{store!="crl"} - time() < 14 * 86400 or sluice_tls_certificate_expiry_timestamp_seconds < time()`, "",
		"A certificate in the {store} of listener {listener} on {node} expires within 14 days.", "Replace its file; the node reloads it (docs/secure/tls.md#reloading)."},
	{"SluiceAuditLogFailing", warning, "sluice_audit_writable == 0", "1m",
		"Node {node} cannot write its audit log.", "`sluice health` has the error. Check the file's space and permissions."},
}

var placeholder = regexp.MustCompile(`\{(\w+)\}`)

type rule struct {
	Alert       string            `yaml:"alert"`
	Expr        string            `yaml:"expr"`
	For         string            `yaml:"for,omitempty"`
	Labels      map[string]string `yaml:"labels"`
	Annotations map[string]string `yaml:"annotations"`
}

// Alerts returns a Prometheus rule file.
func Alerts() ([]byte, error) {
	template := func(text string) string { return placeholder.ReplaceAllString(text, "{{ $$labels.$1 }}") }
	var rules []rule
	for _, a := range alerts {
		rules = append(rules, rule{
			Alert: a.name, Expr: a.expr, For: a.pending, Labels: map[string]string{"severity": a.severity},
			Annotations: map[string]string{"summary": template(a.summary), "runbook": template(a.runbook)},
		})
	}
	out := bytes.NewBufferString("# From sluice generate alerts. Name this file under rule_files in prometheus.yml.\n" +
		"# Scrape each cluster as one job. The thresholds are starting points.\n")
	e := yaml.NewEncoder(out)
	e.SetIndent(2)
	if err := e.Encode(map[string]any{"groups": []any{map[string]any{"name": "sluice", "rules": rules}}}); err != nil {
		return nil, err
	}
	err := e.Close()
	return out.Bytes(), err
}

// AlertTable returns the rules as a Markdown table.
func AlertTable() string {
	named := func(text string) string {
		return placeholder.ReplaceAllStringFunc(text, func(label string) string { return strings.ToUpper(strings.Trim(label, "{}")) })
	}
	table := "| alert | severity | fires after | meaning | runbook |\n|---|---|---|---|---|\n"
	for _, a := range alerts {
		pending := cmp.Or(a.pending, "at once")
		runbook := docsPage.ReplaceAllString(named(a.runbook), "[$2](../$1/$2.md$3)")
		table += fmt.Sprintf("| `%s` | %s | %s | %s | %s |\n", a.name, a.severity, pending, named(a.summary), runbook)
	}
	return table
}

var docsPage = regexp.MustCompile(`docs/(\w+)/([\w-]+)\.md(#[\w-]+)?`)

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
