package monitoring

// section is a row of the dashboard.
type section struct {
	title  string
	panels []panel
}

type panel struct {
	title, unit, description string
	queries                  []query
	// alarm makes the panel a single number that turns red at 1.
	alarm bool
}

// query has @ where the selector of the chosen job and nodes goes, and ~ for the range of a rate.
type query struct{ expr, legend string }

func graph(title, unit, description string, queries ...query) panel {
	return panel{title: title, unit: unit, description: description, queries: queries}
}

func alarm(title, description, expr string) panel {
	return panel{title: title, unit: "none", description: description, queries: []query{{expr: expr}}, alarm: true}
}

// Every node reports every topic, so topics are first reduced over the nodes. Panels by
// topic or group show the largest 20.
var sections = []section{
	{"Health", []panel{
		alarm("Nodes not scraped", "Targets of the job that Prometheus cannot reach.", `sum(1 - up{job="$job"})`),
		alarm("Nodes not ready", "sluice health names the cause.", "sum(1 - sluice_ready{@})"),
		alarm("Offline partitions", "Partitions without a leader.", "sum(min by (topic) (sluice_topic_offline_partitions{@}))"),
		alarm("Under-replicated", "Partitions with a replica that is not in sync.",
			"sum(max by (topic) (sluice_topic_under_replicated_partitions{@}))"),
		alarm("Components down", "Sources, channels and sinks that do not run.", "sum(1 - sluice_component_up{@})"),
		alarm("Unaccounted events", "Must be 0: events that the ledger cannot explain.", `sum(abs(sluice_ledger_unaccounted_events{@, component=""}))`),
	}},
	{"Agents", []panel{
		graph("Events in", "cps", "Events that every required channel took.",
			query{"sum by (agent, component) (rate(sluice_source_events_accepted_total{@}~))", "{{agent}}/{{component}}"}),
		graph("Channel fill", "percentunit", "At 100 % the sources block.",
			query{"max by (agent, component) (sluice_channel_fill_ratio{@})", "{{agent}}/{{component}}"}),
		graph("Events out", "cps", "Events that sinks delivered and committed.",
			query{"sum by (agent, component) (rate(sluice_sink_events_delivered_total{@}~))", "{{agent}}/{{component}}"}),
		graph("Oldest event in a channel", "s", "How far the sinks are behind.",
			query{"max by (agent, component) (sluice_channel_oldest_event_age_seconds{@})", "{{agent}}/{{component}}"}),
		graph("Oldest uncommitted record", "s", "How far each Iceberg table is behind. It rises to the sink's commitInterval.",
			query{"max by (agent, component, table) (sluice_sink_table_oldest_uncommitted_age_seconds{@})", "{{agent}}/{{component}} {{table}}"}),
		graph("Failures", "cps", "Failed deliveries are retried.",
			query{"sum by (agent, component) (rate(sluice_sink_events_failed_total{@}~))", "sink {{agent}}/{{component}}"},
			query{"sum by (agent, component) (rate(sluice_source_failed_total{@}~))", "source {{agent}}/{{component}}"}),
		graph("Dead letters", "short", "Events that wait for sluice dlq redrive or purge.",
			query{"sum by (agent, component) (sluice_dead_letter_queue_events{@})", "{{agent}}/{{component}}"}),
		graph("Unread in files", "bytes", "sluice topology files lists them.",
			query{"sum by (agent, component) (sluice_source_unread_bytes{@})", "{{agent}}/{{component}}"}),
	}},
	// Every node reports the whole fleet, without a label for itself.
	{"Edge hosts", []panel{
		alarm("Silent hosts", "sluice fleet list names them.", `min(sluice_fleet_hosts{job="$job", state="silent"})`),
		alarm("Failing hosts", "sluice fleet list has the reasons.", `max(sluice_fleet_failing_hosts{job="$job"})`),
		alarm("Refused hosts", "sluice fleet list has the reasons.", `max(sluice_fleet_refused_hosts{job="$job"})`),
		alarm("Dead letters on hosts", "sluice fleet list --sort dead names the hosts.", `max(sluice_fleet_dead_letter_queue_events{job="$job"})`),
		alarm("Stranded events", "sluice fleet list --sort stranded names the hosts.", `sum(max by (cause) (sluice_fleet_stranded_events{job="$job"}))`),
		alarm("Skipped in rollouts", "Hosts that did not check the newest version.", `sum(max by (topology) (sluice_fleet_rollout_skipped_hosts{job="$job"}))`),
		graph("Hosts", "short", "A stopped host has announced its stop; a silent one has not.",
			query{`max by (state) (sluice_fleet_hosts{job="$job"})`, "{{state}}"},
			query{`max by (cause) (sluice_fleet_problem_hosts{job="$job"})`, "{{cause}}"}),
		graph("Events on hosts", "short", "As each host has last reported.",
			query{`max(sluice_fleet_held_events{job="$job"})`, "in channels"},
			query{`max(sluice_fleet_dead_letter_queue_events{job="$job"})`, "dead letters"},
			query{`max by (cause) (sluice_fleet_stranded_events{job="$job"})`, "stranded: {{cause}}"}),
		graph("Unread on hosts", "bytes", "sluice fleet list --sort unread names the hosts.",
			query{`max(sluice_fleet_unread_bytes{job="$job"})`, "all hosts"},
			query{`max(sluice_fleet_max_unread_bytes{job="$job"})`, "worst host"}),
		graph("Fullest channel and disk", "percentunit", "sluice fleet list --sort fill, or --sort disk, names the host.",
			query{`max(sluice_fleet_max_channel_fill_ratio{job="$job"})`, "channel"},
			query{`max(sluice_fleet_max_disk_used_ratio{job="$job"})`, "disk"}),
		graph("Oldest event on a host", "s", "sluice fleet list --sort age names the host.",
			query{`max(sluice_fleet_max_event_age_seconds{job="$job"})`, "age"}),
		graph("Events that may be lost", "short", "These counts never reset, so watch for increases.",
			query{`max(sluice_fleet_removed_events{job="$job"})`, "on removed hosts"},
			query{`max(sluice_fleet_unaccounted_events{job="$job"})`, "unaccounted"}),
	}},
	{"Topics and consumer groups", []panel{
		graph("Records in", "cps", "Records committed, for the 20 busiest topics.",
			query{"topk(20, sum by (topic) (rate(sluice_topic_in_records_total{@}~)))", "{{topic}}"}),
		graph("Bytes in and out", "Bps", "Without replication, for the 10 busiest topics each way.",
			query{"topk(10, sum by (topic) (rate(sluice_topic_in_bytes_total{@}~)))", "in {{topic}}"},
			query{"topk(10, sum by (topic) (rate(sluice_topic_out_bytes_total{@}~)))", "out {{topic}}"}),
		graph("Partitions short of replicas", "short", "Under the minimum ISR, acks=all is refused; at it, one more failure has that effect.",
			query{"sum(sluice_topic_under_min_isr_partitions{@})", "under minimum ISR"},
			query{"sum(sluice_topic_at_min_isr_partitions{@})", "at minimum ISR"}),
		graph("Lag in time", "s", "Age of the oldest record that a group has not committed, for the 20 furthest behind.",
			query{"topk(20, max by (group, topic) (sluice_group_lag_seconds{@}))", "{{group}} on {{topic}}"}),
		graph("Lag in records", "short", "Records that a group has not committed, for the 20 furthest behind.",
			query{"topk(20, sum by (group, topic) (max by (group, topic, partition) (sluice_group_lag_records{@})))", "{{group}} on {{topic}}"}),
		graph("Size on disk", "bytes", "All replicas together, for the 20 largest topics.",
			query{"topk(20, sum by (topic) (sluice_topic_size_bytes{@}))", "{{topic}}"}),
		graph("Requests", "reqps", "Kafka requests by API.",
			query{"sum by (api) (rate(sluice_kafka_request_duration_seconds_count{@}~))", "{{api}}"}),
		graph("Request errors", "cps", "Some are routine when leaders move or groups rebalance. The log names the clients that get the others.",
			query{"sum by (api, error) (rate(sluice_kafka_request_errors_total{@}~))", "{{api}} {{error}}"}),
		graph("Produce latency", "s", "From reading the request to writing the response, with fsync and replication.",
			query{`histogram_quantile(0.5, sum by (le) (rate(sluice_kafka_request_duration_seconds_bucket{@, api="Produce"}~)))`, "p50"},
			query{`histogram_quantile(0.99, sum by (le) (rate(sluice_kafka_request_duration_seconds_bucket{@, api="Produce"}~)))`, "p99"}),
	}},
	{"Nodes", []panel{
		graph("CPU", "short", "Cores in use.", query{`rate(process_cpu_seconds_total{job="$job"}~) * on (instance) group_left (node) (0 * sluice_ready{@} + 1)`, "{{node}}"}),
		graph("Resident memory", "bytes", "Includes mapped files.", query{`process_resident_memory_bytes{job="$job"} * on (instance) group_left (node) (0 * sluice_ready{@} + 1)`, "{{node}}"}),
		graph("Free disk space", "bytes", "On the main disk, and on each disk of a node that has several.", query{"sluice_store_free_bytes{@}", "{{node}}"},
			query{"sluice_disk_free_bytes{@} and on (instance) count by (instance) (sluice_disk_replicas{@}) > 1", "{{node}} {{dir}}"}),
		graph("Kafka connections", "short", "Open client connections.", query{"sluice_kafka_connections{@}", "{{node}}"}),
		graph("Memory budget in use", "percentunit", "Clients wait when a pool is used up.",
			query{"sluice_memory_used_bytes{@} / sluice_memory_budget_bytes{@}", "{{node}} {{pool}}"}),
		graph("Traffic between nodes", "Bps", "Bytes sent, mostly for replication.",
			query{"sum by (node, peer) (rate(sluice_peer_sent_bytes_total{@}~))", "{{node}} to {{peer}}"}),
		graph("Fetched bytes", "Bps", "TLS, encryption at rest and small batches are copied instead of sent by sendfile.",
			query{"sum(rate(sluice_kafka_fetch_bytes_total{@}~))", "all"},
			query{"sum(rate(sluice_kafka_fetch_zero_copy_bytes_total{@}~))", "zero-copy"}),
		graph("Tiered size", "bytes", "Bytes of each topic in the tier.", query{"sum by (topic) (sluice_topic_tiered_bytes{@})", "{{topic}}"}),
		graph("Tier upload lag", "bytes", "Bytes of each tiered topic that are only on the nodes' disks.", query{"sum by (topic) (sluice_topic_upload_lag_bytes{@})", "{{topic}}"}),
		graph("Scrub", "Bps", "Stored bytes verified in the background.", query{"rate(sluice_scrub_bytes_total{@}~)", "{{node}}"}),
		graph("Damaged ranges", "short", "Offset ranges that the scrub has found and that are still damaged.", query{"sluice_scrub_damaged_ranges{@}", "{{node}}"}),
	}},
	{"Actors", []panel{
		graph("Restarts", "short", "Restarts after a failure.", query{"sum by (kind) (increase(sluice_actor_restarts_total{@}~))", "{{kind}}"}),
		graph("Mailbox depth", "short", "Messages waiting.", query{"sum by (kind) (sluice_actor_mailbox_depth{@})", "{{kind}}"}),
		graph("Busy time", "short", "Seconds spent on messages per second.", query{"sum by (kind) (rate(sluice_actor_processing_seconds_sum{@}~))", "{{kind}}"}),
	}},
}
