package adminserver

import (
	"github.com/sluicehq/sluice/actors/share"
	"github.com/sluicehq/sluice/internal/topic/topicstats"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/brokermetrics"
	"github.com/sluicehq/sluice/runtime/internal/nodestats"
	"github.com/sluicehq/sluice/runtime/internal/requeststats"
)

var (
	kafkaRequests = desc("sluice_kafka_requests_total", "Kafka requests received, including those of sluice's own agents and console.", "node", "api")
	kafkaErrors   = desc("sluice_kafka_request_errors_total", "Error codes in responses, by Kafka's name; each partition counts. So do refusals that only close the connection, as with acks=0.", "node", "api", "error")

	topicBytesIn    = desc("sluice_topic_in_bytes_total", "Bytes of batches committed with this node as leader, as stored: from producers, sinks, links and coordinators.", onTopic...)
	topicRecordsIn  = desc("sluice_topic_in_records_total", "Records committed with this node as leader, including transaction markers.", onTopic...)
	topicBytesOut   = desc("sluice_topic_out_bytes_total", "Bytes of batches in Fetch and ShareFetch responses, from the disk or the tier. Replication does not count.", onTopic...)
	topicRecordsOut = desc("sluice_topic_out_records_total", "Records in the batches of Fetch and ShareFetch responses.", onTopic...)
	topicRefused    = desc("sluice_topic_refused_batches_total", "Produced batches that were refused, except for routine errors such as a moved leader.", onTopic...)
	topicUnderMin   = desc("sluice_topic_under_min_isr_partitions", "Partitions with fewer replicas in sync than min.insync.replicas or than a majority. One node reports each, so sum over the nodes.", onTopic...)
	topicAtMin      = desc("sluice_topic_at_min_isr_partitions", "Partitions that refuse acks=all if one more replica fails. One node reports each, so sum over the nodes.", onTopic...)
)

// brokerCollector has what the broker's metrics keep between scrapes.
type brokerCollector struct {
	reporter brokermetrics.Reporter
	jmx      *brokermetrics.JMXExporter // nil without Options.JMXExporterMetrics
}

func newBrokerCollector(withJMX bool) *brokerCollector {
	if withJMX {
		return &brokerCollector{jmx: brokermetrics.NewJMXExporter()}
	}
	return &brokerCollector{}
}

func (c *brokerCollector) collect(m meter, st *admin.Status, snapshot *brokermetrics.Snapshot, labels topicLabels) {
	report := c.reporter.Report(snapshot, brokermetrics.Labels{ByPartition: labels.byPartition, Topic: labels.topic})
	for _, counts := range report.Requests {
		m.requests(st.Node, counts)
	}
	for topic, sums := range report.ByTopic {
		m.counter(topicBytesIn, sums.Traffic[topicstats.BytesIn], st.Node, topic)
		m.counter(topicRecordsIn, sums.Traffic[topicstats.RecordsIn], st.Node, topic)
		m.counter(topicBytesOut, sums.Traffic[topicstats.BytesOut], st.Node, topic)
		m.counter(topicRecordsOut, sums.Traffic[topicstats.RecordsOut], st.Node, topic)
		m.counter(topicRefused, sums.Traffic[topicstats.FailedProduces], st.Node, topic)
		m.gauge(topicUnderMin, float64(sums.UnderMinISR), st.Node, topic)
		m.gauge(topicAtMin, float64(sums.AtMinISR), st.Node, topic)
	}
	if c.jmx != nil {
		c.jmx.Collect(m.to, report, st.Store.Writable)
	}
}

func (m meter) requests(node string, counts requeststats.Counts) {
	var total int64
	for _, n := range counts.Requests {
		total += n
	}
	m.counter(kafkaRequests, total, node, counts.API)
	for name, n := range counts.Errors {
		if name != requeststats.NoError {
			m.counter(kafkaErrors, n, node, counts.API, name)
		}
	}
}

var (
	memoryLimit     = desc("sluice_memory_budget_bytes", "Size of a pool of the memory budget.", "node", "pool")
	memoryUsed      = desc("sluice_memory_used_bytes", "Bytes of the pool in use.", "node", "pool")
	memoryWaiting   = desc("sluice_memory_waiting", "Requests that wait for the pool now.", "node", "pool")
	memoryWaits     = desc("sluice_memory_waits_total", "Requests that have had to wait for the pool.", "node", "pool")
	memoryRefusals  = desc("sluice_memory_refusals_total", "Requests refused because the pool had no room for a producer, group, member, offset or transactional id.", "node", "pool")
	memorySpills    = desc("sluice_memory_spills_total", "Responses to slow consumers whose records were dropped from memory, to be read again.", "node")
	memoryEvictions = desc("sluice_memory_evictions_total", "Connections closed for stalling while others waited for their memory.", "node")
	invalidBatches  = desc("sluice_kafka_invalid_batches_total", "Produced batches that validation refused.", "node")
	fetchedBytes    = desc("sluice_kafka_fetch_bytes_total", "Bytes of batches in Fetch responses.", "node")
	zeroCopyBytes   = desc("sluice_kafka_fetch_zero_copy_bytes_total", "Bytes of batches that sendfile sent from the page cache.", "node")
	verifiedBytes   = desc("sluice_kafka_fetch_zero_copy_verified_bytes_total", "Bytes checksummed before sendfile because they were not recently written or verified.", "node")
)

func (m meter) memory(node string, use *nodestats.MemoryUse) {
	if use == nil {
		return
	}
	for name, p := range use.Pools {
		m.gauge(memoryLimit, float64(p.Limit), node, name)
		m.gauge(memoryUsed, float64(p.Used), node, name)
		m.gauge(memoryWaiting, float64(p.Waiting), node, name)
		m.counter(memoryWaits, p.Waits, node, name)
		m.counter(memoryRefusals, p.Refusals, node, name)
	}
	m.counter(memorySpills, use.Spills, node)
	m.counter(memoryEvictions, use.Evictions, node)
	m.counter(invalidBatches, use.InvalidBatches, node)
	m.counter(fetchedBytes, use.FetchedBytes, node)
	m.counter(zeroCopyBytes, use.ZeroCopyBytes, node)
	m.counter(verifiedBytes, use.VerifiedBytes, node)
}

var (
	saslLogins  = desc("sluice_sasl_logins_total", "SASL logins, re-authentications included, by result: ok or failed.", "node", "result")
	saslReauth  = desc("sluice_sasl_reauthentications_total", "Successful re-authentications.", "node")
	saslExpired = desc("sluice_sasl_expired_sessions_total", "Connections closed because their session had expired, or their password or token was withdrawn.", "node")
	saslDropped = desc("sluice_sasl_dropped_connections_total", "Connections closed for not logging in in time, or because too many had not.", "node")
	saslPending = desc("sluice_sasl_pending_connections", "Open connections that have not logged in yet.", "node")
)

func (m meter) logins(node string, l *nodestats.Logins) {
	if l == nil {
		return
	}
	m.counter(saslLogins, l.Succeeded, node, "ok")
	m.counter(saslLogins, l.Failed, node, "failed")
	m.counter(saslReauth, l.Reauthenticated, node)
	m.counter(saslExpired, l.Expired, node)
	m.counter(saslDropped, l.Dropped, node)
	m.gauge(saslPending, float64(l.Pending), node)
}

func (m meter) certificates(node string, listeners []nodestats.TLSStatus) {
	for _, l := range listeners {
		for _, s := range l.Stores {
			m.gauge(tlsExpiry, float64(s.Expires.Unix()), node, l.Listener, s.Kind)
			m.gauge(tlsReloaded, truth(s.ReloadError == ""), node, l.Listener, s.Kind)
		}
		for reason, n := range l.Failures {
			m.counter(tlsFailures, n, node, l.Listener, reason)
		}
	}
}

var (
	shareArchived = desc("sluice_share_archived_records_total",
		"Records that a [share group](../kafka/share-groups.md) has archived, by reason: `delivery_limit`, `rejected` or `unreadable`. Reported by the partitions' leaders.",
		"node", "group", "topic", "reason")
	shareLetters        = desc("sluice_share_dead_letters_total", "Records of the topic that have been written to the share group's dead-letter topic.", "node", "group", "topic")
	shareLettersPending = desc("sluice_share_dead_letters_pending", "Records of the topic that wait for their dead letter to be written.", "node", "group", "topic")
)

func (m meter) shareGroups(node string, stats []share.ArchiveStats) {
	for _, s := range stats {
		group := admin.GroupLabel(s.Group)
		m.counter(shareArchived, s.DeliveryLimit, node, group, s.Topic, "delivery_limit")
		m.counter(shareArchived, s.Rejected, node, group, s.Topic, "rejected")
		m.counter(shareArchived, s.Unreadable, node, group, s.Topic, "unreadable")
		m.counter(shareLetters, s.DeadLetters, node, group, s.Topic)
		m.gauge(shareLettersPending, float64(s.Pending), node, group, s.Topic)
	}
}

var groupNotReady = desc("sluice_streams_group_not_ready", "1 for a streams group that has had this cause for 15 s: missing_source_topics, incorrectly_partitioned_topics, missing_internal_topics, stale_topology; reported by the group's coordinator.", "node", "group", "cause")

func (m meter) unreadyGroups(node string, groups []admin.UnreadyGroup) {
	for _, g := range groups {
		m.gauge(groupNotReady, 1, node, admin.GroupLabel(g.Group), g.Cause)
	}
}
