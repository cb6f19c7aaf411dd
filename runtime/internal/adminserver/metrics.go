package adminserver

import (
	"context"
	"log/slog"
	"net/http"
	"runtime"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/nodestats"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
)

// metrics serves the node's status in Prometheus' format, with the process' own.
func (s *Server) metrics() http.Handler {
	r := prometheus.NewRegistry()
	status := func() admin.Status { return s.o.showBrokerIDs(s.snapshot()).(admin.Status) }
	r.MustRegister(collector{status, s.o.Actors.ActorTree, s.o.Reporter.Traffic, s.o.Access, s.o.PartitionMetrics, newBrokerCollector(s.o.JMXExporterMetrics)},
		s.chaos, s.fleet(), linkAPI{s},
		collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	options := promhttp.HandlerOpts{ErrorLog: slog.NewLogLogger(s.o.Log.Handler(), slog.LevelWarn), ErrorHandling: promhttp.ContinueOnError}
	scrapes := make(chan struct{}, scrapesMax)
	return http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		select {
		case scrapes <- struct{}{}:
			defer func() { <-scrapes }()
			promhttp.HandlerFor(namesFor(w).Gatherer(r, otherTopics), options).ServeHTTP(w, request)
		default:
			http.Error(w, "too many scrapes at once; try again later", http.StatusServiceUnavailable)
		}
	})
}

// collector turns a Status into metrics when it is asked; nothing is counted
// twice.
type collector struct {
	status  func() admin.Status
	tree    func() admin.ActorNode
	traffic func(context.Context) nodestats.Traffic
	access  *httpauth.Guard

	partitions string // see Options.PartitionMetrics
	broker     *brokerCollector
}

const (
	trafficMax = 2 * time.Second // a scrape waits for other nodes
	scrapesMax = 4               // at once
)

var (
	onPart   = []string{"node", "agent", "component", "kind"}
	onReason = append(onPart[:4:4], "reason")
	onResult = append(onPart[:4:4], "result")

	buildInfo = desc("sluice_build_info", "Always 1; the labels hold the version.", "version", "goversion")
	up        = desc("sluice_ready", "1 when the node is ready: every deployed component runs.", "node")
	insecure  = desc("sluice_insecure", "1 when the node was started with --insecure-public, or KAFKA_* variables declare a public listener without protection.", "node")
	writable  = desc("sluice_store_writable", "0 when the store refuses writes.", "node")
	encrypted = desc("sluice_store_encrypted", "1 when the data directory is encrypted.", "node")
	freeBytes = desc("sluice_store_free_bytes", "Free space on the volume of the main disk.", "node")

	badgerTables    = desc("sluice_badger_tables", "Number of Badger SSTables.", "node")
	badgerMemtables = desc("sluice_badger_memtables", "Number of Badger memtable (write-ahead log) files.", "node")
	badgerBytes     = desc("sluice_badger_size_bytes", "Size of Badger's files, by part: table, memtable, value_log.", "node", "part")

	reloaded = desc("sluice_config_reload_success", "0 when the latest reload of a topology was rejected.", "node", "topology")

	partUp       = desc("sluice_component_up", "1 when the component runs.", onPart...)
	partRestarts = desc("sluice_component_restarts_total", "Restarts of the component after a failure.", onPart...)

	sourceReceived  = desc("sluice_source_events_received_total", "Events that the source received.", onPart...)
	sourceAccepted  = desc("sluice_source_events_accepted_total", "Events that every required channel took.", onPart...)
	sourceMalformed = desc("sluice_source_malformed_total", "Input that was refused or marked invalid.", onPart...)
	sourceRejected  = desc("sluice_source_events_rejected_total", "Events that an interceptor could not process, whether it kept them, dropped them or made dead letters.", onReason...)
	sourceRejecting = desc("sluice_source_rejecting", "1 while an interceptor of the source cannot process a quarter or more of its recent events.", onPart...)
	sourceTruncated = desc("sluice_source_truncated_total", "Input that was truncated to a limit.", onPart...)
	sourceLost      = desc("sluice_source_unacked_lost_total", "Events known to be lost by a source that cannot replay its input.", onPart...)
	sourceConns     = desc("sluice_source_connections", "Open client connections of the source.", onPart...)
	sourceFiles     = desc("sluice_source_files", "Files that a taildir source follows, or that wait in the directory of a spooldir source.", onPart...)
	sourceUnread    = desc("sluice_source_unread_bytes", "Bytes that the source has yet to read of its files; an estimate for journald.", onPart...)
	sourceFailed    = desc("sluice_source_failed_total", "Source failures, by reason: read, channel, processing.", onReason...)
	dropped         = desc("sluice_events_dropped_total", "Events dropped by a configured interceptor or selector.", onReason...)

	channelEvents   = desc("sluice_channel_events", "Events in the channel.", onPart...)
	channelCapacity = desc("sluice_channel_capacity_events", "Capacity of the channel in events.", onPart...)
	channelBytes    = desc("sluice_channel_bytes", "Bytes in the channel.", onPart...)
	channelFill     = desc("sluice_channel_fill_ratio", "Events in the channel divided by its capacity.", onPart...)
	channelPut      = desc("sluice_channel_put_total", "Events put (success), events tried (attempt), transactions refused (error).", onResult...)
	channelTake     = desc("sluice_channel_take_total", "Events taken and committed (success), events tried (attempt), transactions rolled back (error).", onResult...)
	channelOldest   = desc("sluice_channel_oldest_event_age_seconds", "Age of the oldest event in the channel.", onPart...)

	sinkDelivered = desc("sluice_sink_events_delivered_total", "Events delivered and committed.", onPart...)
	sinkAttempted = desc("sluice_sink_events_attempted_total", "Events whose delivery was attempted.", onPart...)
	sinkBytes     = desc("sluice_sink_bytes_total", "Bytes that the sink wrote.", onPart...)
	sinkUnknown   = desc("sluice_sink_unknown_fields_total", "Values that the Parquet schema has no column for, or holds only rounded.", onPart...)
	sinkTimeless  = desc("sluice_sink_timestamp_missing_total", "Events whose path needed a timestamp header that they lacked.", onPart...)
	sinkFailed    = desc("sluice_sink_events_failed_total", "Events of failed deliveries; they are retried.", onReason...)
	deadLetters   = desc("sluice_dead_letters_total", "Undeliverable or rejected events written to the dead-letter file.", onReason...)

	onPartition  = []string{"node", "topic", "partition"}
	topicHW      = desc("sluice_topic_partition_high_watermark_offset", "High watermark: the first offset that consumers cannot read yet.", onPartition...)
	topicStart   = desc("sluice_topic_partition_log_start_offset", "Log start offset: the oldest retained offset.", onPartition...)
	topicStable  = desc("sluice_topic_partition_last_stable_offset", "Last stable offset: the limit for read_committed consumers.", onPartition...)
	topicSize    = desc("sluice_topic_partition_size_bytes", "Bytes of a partition on this node's disk: its segment files, and its batches in Badger.", onPartition...)
	topicLeader  = desc("sluice_topic_partition_leader", "Broker id of the partition's leader; -1 without one.", onPartition...)
	topicEpoch   = desc("sluice_topic_partition_leader_epoch", "Leader epoch; it increases with each election.", onPartition...)
	topicServes  = desc("sluice_topic_partition_serves", "1 if the replica on this node can be read; 0 while there is no leader or the replica is catching up.", onPartition...)
	topicCopies  = desc("sluice_topic_partition_replicas", "Number of the partition's replicas.", onPartition...)
	topicInSync  = desc("sluice_topic_partition_in_sync_replicas", "Size of the partition's ISR.", onPartition...)
	kafkaClients = desc("sluice_kafka_connections", "Open Kafka client connections.", "node")
	kafkaTimes   = desc("sluice_kafka_request_duration_seconds", "Time from reading a request to writing its response, long polls included.", "node", "api")

	tlsExpiry   = desc("sluice_tls_certificate_expiry_timestamp_seconds", "Unix time at which the first certificate of a keystore or truststore expires, or a revocation list (crl) is due.", "node", "listener", "store")
	tlsReloaded = desc("sluice_tls_reload_success", "0 when a store's files have changed and cannot be used; the previous certificates stay in use.", "node", "listener", "store")
	tlsFailures = desc("sluice_tls_handshake_failures_total", "Failed TLS handshakes of Kafka clients, by reason.", "node", "listener", "reason")

	onGroup    = []string{"node", "group", "topic", "partition"}
	lagRecords = desc("sluice_group_lag_records", "Records that the group has not committed yet, or a share group has not finished; reported by the group's coordinator.", onGroup...)
	lagSeconds = desc("sluice_group_lag_seconds", "Age of the oldest record that the group has not committed.", onGroup...)

	onLane      = []string{"node", "peer", "lane"}
	peerUp      = desc("sluice_peer_up", "1 while heartbeats arrive from the peer.", "node", "peer")
	peerLine    = desc("sluice_peer_line", "1 when records go to the peer over a direct connection instead of through NATS servers.", "node", "peer")
	peerTrip    = desc("sluice_nats_route_rtt_seconds", "Round-trip time of the NATS route to the peer.", "node", "peer")
	peerLimited = desc("sluice_peer_throttled_bytes_total", "Bytes of records sent to the peer under a replication throttle.", "node", "peer")
	laneSent    = desc("sluice_peer_sent_bytes_total", "Bytes sent to the peer.", onLane...)
	laneTaken   = desc("sluice_peer_received_bytes_total", "Bytes received from the peer.", onLane...)
	laneDropped = desc("sluice_peer_dropped_total", "Frames dropped because the send window was full; Raft and requests retry.", onLane...)
	laneFlight  = desc("sluice_peer_in_flight_bytes", "Bytes sent to the peer and not yet acknowledged.", onLane...)
	refusals    = desc("sluice_peer_refused_total", "Frames and connections of other nodes that were refused.", "node", "reason")

	ledgerEvents  = desc("sluice_ledger_events", "An agent's events by account: received, copied, carried, delivered, held, dropped, dead_lettered.", "node", "agent", "account")
	unaccounted   = desc("sluice_ledger_unaccounted_events", "Must be 0: events that no account explains.", "node", "agent", "component")
	actorMailbox  = desc("sluice_actor_mailbox_depth", "Messages waiting, by kind of actor.", "node", "kind")
	actorTime     = desc("sluice_actor_processing_seconds", "Time spent processing messages, and their count, by kind of actor.", "node", "kind")
	actorRestarts = desc("sluice_actor_restarts_total", "Restarts after failures, by kind of actor. The kind goroutine counts panics outside any actor.", "node", "kind")
)

func desc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, labels, nil)
}

// Describe sends nothing: the labels depend on what is deployed.
func (collector) Describe(chan<- *prometheus.Desc) {}

// Collect sends everything.
func (c collector) Collect(to chan<- prometheus.Metric) {
	st := c.status()
	m := meter{to: to}
	m.gauge(buildInfo, 1, st.Version, runtime.Version())
	m.gauge(up, truth(st.Ready()), st.Node)
	m.problems(st.Node, st.Problems)
	m.gauge(insecure, truth(st.Insecure), st.Node)
	m.access(st.Node, c.access, st.Audit)
	m.gauge(writable, truth(st.Store.Writable), st.Node)
	m.gauge(encrypted, truth(st.Store.EncryptionKey != ""), st.Node)
	if st.Store.FreeBytes > 0 {
		m.gauge(freeBytes, float64(st.Store.FreeBytes), st.Node)
	}
	m.packing(st.Node, st.Store.Packing)
	b := st.Store.Badger
	m.gauge(badgerTables, float64(b.Tables), st.Node)
	m.gauge(badgerMemtables, float64(b.Memtables), st.Node)
	for part, bytes := range map[string]int64{"table": b.TableBytes, "memtable": b.MemtableBytes, "value_log": b.ValueLogBytes} {
		m.gauge(badgerBytes, float64(bytes), st.Node, part)
	}
	for _, d := range st.Deployed {
		m.gauge(reloaded, truth(d.ReloadError == ""), st.Node, d.Name)
	}
	for _, a := range st.Agents {
		m.agent(st.Node, a)
	}
	m.deadLetterQueues(st.DeadLetterQueues)
	labels := newTopicLabels(c.partitions, st.Kafka)
	if st.Kafka != nil {
		m.topics(st.Node, st.Kafka, labels)
		m.unreadyGroups(st.Node, st.Kafka.UnreadyGroups)
	}
	m.actors(st.Node, c.tree())
	ctx, cancel := context.WithTimeout(context.Background(), trafficMax)
	defer cancel()
	traffic := c.traffic(ctx)
	m.traffic(st.Node, traffic)
	m.lags(st.Node, traffic.Lags, labels)
	if traffic.Broker != nil {
		c.broker.collect(m, &st, traffic.Broker, labels)
	}
}

func (m meter) traffic(node string, t nodestats.Traffic) {
	m.memory(node, t.Memory)
	m.compaction(node, t.Compaction)
	m.scrub(node, t.Scrub)
	if t.Broker != nil {
		m.disks(disksOf(node, t.Broker.LogDirs))
	}
	m.tier(node, t.Tier)
	m.logins(node, t.Logins)
	m.denials(node, t.Denials)
	m.shareGroups(node, t.Shares)
	m.certificates(node, t.TLS)
	for _, r := range t.Requests {
		m.to <- prometheus.MustNewConstHistogram(kafkaTimes, r.Count, r.Seconds, r.Within, node, r.API)
	}
	for _, p := range t.Peers {
		m.gauge(peerUp, truth(p.Up), node, p.Node)
		m.gauge(peerLine, truth(p.Direct), node, p.Node)
		m.counter(peerLimited, p.ThrottledBytes, node, p.Node)
		if p.RoundTripSeconds > 0 {
			m.gauge(peerTrip, p.RoundTripSeconds, node, p.Node)
		}
		for _, l := range p.Lanes {
			on := []string{node, p.Node, l.Lane}
			m.counter(laneSent, int64(l.Sent), on...)
			m.counter(laneTaken, int64(l.Received), on...)
			m.counter(laneDropped, int64(l.Dropped), on...)
			m.gauge(laneFlight, float64(l.InFlight), on...)
		}
	}
	for reason, n := range t.Refused {
		m.counter(refusals, int64(n), node, reason)
	}
}

// meter sends metrics under the labels it was given.
type meter struct{ to chan<- prometheus.Metric }

func (m meter) gauge(d *prometheus.Desc, v float64, labels ...string) {
	m.to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
}

func (m meter) counter(d *prometheus.Desc, v int64, labels ...string) {
	m.to <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(v), labels...)
}

// actors adds up the tree by kind.
func (m meter) actors(node string, tree admin.ActorNode) {
	kinds := map[string]admin.ActorNode{}
	for _, sum := range tree.Ended {
		kinds[sum.Kind] = sum
	}
	tree.Walk(func(n admin.ActorNode, _ int) {
		sum := kinds[n.Kind]
		sum.Mailbox += n.Mailbox
		sum.Restarts += n.Restarts
		sum.Messages += n.Messages
		sum.BusySeconds += n.BusySeconds
		kinds[n.Kind] = sum
	})
	for kind, sum := range kinds {
		m.gauge(actorMailbox, float64(sum.Mailbox), node, kind)
		m.counter(actorRestarts, sum.Restarts, node, kind)
		m.to <- prometheus.MustNewConstSummary(actorTime, uint64(sum.Messages), sum.BusySeconds, nil, node, kind)
	}
	m.counter(actorRestarts, task.LoggedPanics(), node, "goroutine")
}

// byReason counts by reason. The usual ones are there from the start, with 0: a
// rate over a series that appears with its first count misses that one.
func (m meter) byReason(d *prometheus.Desc, counts map[string]int64, labels []string, usual ...string) {
	for _, reason := range usual {
		if _, ok := counts[reason]; !ok {
			m.counter(d, 0, append(labels[:len(labels):len(labels)], reason)...)
		}
	}
	for reason, n := range counts {
		m.counter(d, n, append(labels[:len(labels):len(labels)], reason)...)
	}
}

func (m meter) agent(node string, a agent.Status) {
	for _, s := range a.Sources {
		m.source([]string{node, a.Name, s.Name, s.Kind}, s)
	}
	for _, c := range a.Channels {
		m.channel([]string{node, a.Name, c.Name, c.Kind}, c)
	}
	for _, k := range a.Sinks {
		m.sink([]string{node, a.Name, k.Name, k.Kind}, k)
	}
	for account, n := range map[string]int64{
		"received": a.Ledger.Received, "copied": a.Ledger.Copied, "carried": a.Ledger.Carried,
		"delivered": a.Ledger.Delivered, "held": a.Ledger.Held, "dropped": a.Ledger.Dropped,
		"dead_lettered": a.Ledger.DeadLettered,
	} {
		m.gauge(ledgerEvents, float64(n), node, a.Name, account)
	}
	m.gauge(unaccounted, float64(a.Ledger.Unaccounted), node, a.Name, "")
	admin.EachPart(a, func(category string, p agent.Part) {
		on := []string{node, a.Name, p.Name, p.Kind}
		m.gauge(partUp, truth(!admin.Blocking(p.State) && p.State != agent.Stopped), on...)
		m.counter(partRestarts, p.Restarts, on...)
		m.gauge(unaccounted, float64(p.Ledger.Unaccounted), node, a.Name, category+"/"+p.Name)
	})
}

func (m meter) source(on []string, s agent.SourceStatus) {
	n := s.Counts
	m.java(on, s.JavaCounters)
	m.counter(sourceReceived, n.EventReceived, on...)
	m.counter(sourceAccepted, n.EventAccepted, on...)
	m.counter(sourceMalformed, n.Malformed, on...)
	m.counter(sourceTruncated, n.Truncated, on...)
	m.counter(sourceLost, n.Lost, on...)
	m.gauge(sourceConns, float64(n.OpenConnections), on...)
	if s.Files != nil {
		m.gauge(sourceFiles, float64(s.Files.Count), on...)
		m.gauge(sourceUnread, float64(s.Files.UnreadBytes), on...)
	}
	m.byReason(sourceFailed, map[string]int64{
		"read": n.EventReadFail, "channel": n.ChannelWriteFail, "processing": n.GenericProcessingFail,
	}, on)
	rejected := map[string]int64{}
	for _, r := range s.Rejections {
		rejected["interceptor "+r.Interceptor] = r.Rejected
	}
	m.byReason(sourceRejected, rejected, on)
	m.gauge(sourceRejecting, truth(s.IsRejecting()), on...)
	m.byReason(dropped, s.Dropped, on, "selector")
	m.byReason(deadLetters, s.DeadLetters, on)
}

func (m meter) channel(on []string, c agent.ChannelStatus) {
	m.java(on, c.JavaCounters)
	if c.Uncounted {
		return
	}
	m.gauge(channelEvents, float64(c.Size), on...)
	m.gauge(channelBytes, float64(c.Bytes), on...)
	if c.Capacity > 0 {
		m.gauge(channelCapacity, float64(c.Capacity), on...)
		m.gauge(channelFill, float64(c.Size)/float64(c.Capacity), on...)
	}
	m.byReason(channelPut, map[string]int64{"success": c.PutSuccess, "attempt": c.PutAttempt, "error": c.PutError}, on)
	m.byReason(channelTake, map[string]int64{"success": c.TakeSuccess, "attempt": c.TakeAttempt, "error": c.TakeError}, on)
	m.gauge(channelOldest, float64(c.OldestMs)/1000, on...)
}

func (m meter) sink(on []string, k agent.SinkStatus) {
	m.java(on, k.JavaCounters)
	m.counter(sinkDelivered, k.Counts.EventDrainSuccess, on...)
	m.counter(sinkAttempted, k.Counts.EventDrainAttempt, on...)
	m.counter(sinkBytes, k.Counts.BytesWrote, on...)
	m.counter(sinkUnknown, k.Counts.UnknownFields, on...)
	m.counter(sinkTimeless, k.Counts.TimestampMissing, on...)
	m.byReason(sinkFailed, k.Failed, on, "delivery")
	m.byReason(deadLetters, k.DeadLetters, on, "undeliverable")
	for _, t := range k.Tables {
		m.table(on, t)
	}
}

func truth(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
