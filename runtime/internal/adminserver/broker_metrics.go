package adminserver

import (
	"github.com/sluicehq/sluice/internal/topic/topicstats"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/brokermetrics"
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
