package adminserver

import (
	"strconv"

	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/nodestats"
)

const (
	// autoPartitionsMax is up to how many partitions in the cluster each has its own series by default.
	autoPartitionsMax = 1000
	// namedTopicsMax is how many topics have their own series when partitions have none.
	namedTopicsMax = 500
	// otherTopics labels the sum over the rest. No topic can have this name.
	otherTopics = "(other)"
)

var (
	onTopic         = []string{"node", "topic"}
	topicPartitions = desc("sluice_topic_partitions", "Number of the topic's partitions.", onTopic...)
	topicOffline    = desc("sluice_topic_offline_partitions", "Partitions of the topic for which this node knows no leader.", onTopic...)
	topicBehind     = desc("sluice_topic_under_replicated_partitions", "Partitions of the topic with a replica that is not in the ISR.", onTopic...)
	topicLocal      = desc("sluice_topic_local_replicas", "Replicas of the topic on this node.", onTopic...)
	topicBytes      = desc("sluice_topic_size_bytes", "Bytes of the topic's replicas on this node's disk.", onTopic...)
	topicOffsets    = desc("sluice_topic_high_watermark_offsets", "Sum of the high watermarks of the topic's replicas on this node.", onTopic...)
)

// topicLabels decides how finely the series of topics are split.
type topicLabels struct {
	byPartition bool
	folded      map[string]bool // the topics that count as otherTopics
}

// newTopicLabels follows setting, which is Options.PartitionMetrics.
func newTopicLabels(setting string, k *admin.KafkaStatus) topicLabels {
	var topics []admin.TopicStatus
	if k != nil {
		topics = k.Topics
	}
	partitions := 0
	for _, t := range topics {
		partitions += len(t.Partitions)
	}
	if setting == "on" || setting != "off" && partitions <= autoPartitionsMax {
		return topicLabels{byPartition: true}
	}
	folded := map[string]bool{}
	for _, t := range topics[min(len(topics), namedTopicsMax):] {
		folded[t.Name] = true
	}
	return topicLabels{folded: folded}
}

func (l topicLabels) topic(name string) string {
	if l.folded[name] {
		return otherTopics
	}
	return name
}

type topicSums struct{ partitions, offline, behind, local, bytes, offsets, tiered, uploadLag float64 }

func (s *topicSums) add(p admin.PartitionStatus) {
	s.partitions++
	s.offline += truth(p.Leader < 0)
	s.behind += truth(p.InSync < p.Replicas)
	s.local += truth(p.Here)
	s.bytes += float64(p.Size)
	s.tiered += float64(p.TieredBytes)
	s.uploadLag += float64(p.UploadLagBytes)
	s.offsets += float64(p.HighWatermark)
}

func (m meter) topics(node string, k *admin.KafkaStatus, labels topicLabels) {
	m.gauge(kafkaClients, float64(k.Connections), node)
	sums := map[string]topicSums{}
	for _, t := range k.Topics {
		label := labels.topic(t.Name)
		sum := sums[label]
		for _, p := range t.Partitions {
			if sum.add(p); labels.byPartition {
				m.partition([]string{node, t.Name, strconv.Itoa(int(p.Index))}, p)
			}
		}
		sums[label] = sum
	}
	for topic, sum := range sums {
		m.gauge(topicPartitions, sum.partitions, node, topic)
		m.gauge(topicOffline, sum.offline, node, topic)
		m.gauge(topicBehind, sum.behind, node, topic)
		m.gauge(topicLocal, sum.local, node, topic)
		m.gauge(topicBytes, sum.bytes, node, topic)
		m.gauge(topicOffsets, sum.offsets, node, topic)
		if sum.tiered+sum.uploadLag > 0 {
			m.gauge(topicTiered, sum.tiered, node, topic)
			m.gauge(topicUploadLag, sum.uploadLag, node, topic)
		}
	}
}

func (m meter) partition(on []string, p admin.PartitionStatus) {
	m.gauge(topicHW, float64(p.HighWatermark), on...)
	m.gauge(topicStart, float64(p.LogStart), on...)
	m.gauge(topicStable, float64(p.LastStable), on...)
	m.gauge(topicSize, float64(p.Size), on...)
	m.gauge(topicLeader, float64(p.Leader), on...)
	m.gauge(topicEpoch, float64(p.LeaderEpoch), on...)
	m.gauge(topicCopies, float64(p.Replicas), on...)
	m.gauge(topicInSync, float64(p.InSync), on...)
	if p.Here {
		m.gauge(topicServes, truth(p.Serves), on...)
	}
}

// lags keeps its metrics' names without series by partition, so queries by group and topic work either way.
func (m meter) lags(node string, lags []nodestats.GroupLag, labels topicLabels) {
	type series struct{ group, topic, partition string }
	sums := map[series]nodestats.GroupLag{}
	for _, l := range lags {
		on := series{group: admin.GroupLabel(l.Group), topic: labels.topic(l.Topic)}
		if labels.byPartition {
			on.partition = strconv.Itoa(int(l.Partition))
		}
		sums[on] = nodestats.GroupLag{Records: sums[on].Records + l.Records, Seconds: max(sums[on].Seconds, l.Seconds)}
	}
	for on, sum := range sums {
		m.gauge(lagRecords, float64(sum.Records), node, on.group, on.topic, on.partition)
		m.gauge(lagSeconds, sum.Seconds, node, on.group, on.topic, on.partition)
	}
}
