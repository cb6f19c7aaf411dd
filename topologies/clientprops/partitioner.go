package clientprops

import "github.com/twmb/franz-go/pkg/kgo"

// AnyPartition marks a record that names no partition: the partitioner decides.
const AnyPartition = -1

// Spread says how records that name no partition are spread over a topic.
type Spread int

// ByKey has the key decide, where there is one. The others do not look at it.
const (
	ByKey Spread = iota
	Sticky
	RoundRobin
)

func (s Spread) partitioner() kgo.Partitioner {
	switch s {
	case Sticky:
		return kgo.StickyPartitioner()
	case RoundRobin:
		return kgo.RoundRobinPartitioner()
	}
	return kgo.StickyKeyPartitioner(nil)
}

func (c *Client) spread(s Spread) {
	c.Spread = s
	c.Options = append(c.Options, kgo.RecordPartitioner(s.partitioner()))
}

// Partitioner sends a record to the partition that stands in it, and else where
// the settings say: by its key, as a Java client would, unless they say otherwise.
func (c *Client) Partitioner() kgo.Partitioner { return partitioner{c.Spread.partitioner()} }

type partitioner struct{ others kgo.Partitioner }

// ForTopic keeps OnNewBatch where there is one: without it a sticky partitioner
// never leaves its first partition, and with it round robin leaves out every other.
func (p partitioner) ForTopic(topic string) kgo.TopicPartitioner {
	others := p.others.ForTopic(topic)
	if sticky, ok := others.(kgo.TopicPartitionerOnNewBatch); ok {
		return struct {
			*topicPartitioner
			kgo.TopicPartitionerOnNewBatch
		}{&topicPartitioner{TopicPartitioner: others}, sticky}
	}
	return &topicPartitioner{TopicPartitioner: others}
}

// topicPartitioner is asked about one record at a time: first RequiresConsistency, then
// Partition, and that again if the record would begin a batch. By then the client has
// written the first choice into the record, so that it seems to name a partition.
type topicPartitioner struct {
	kgo.TopicPartitioner
	named bool // the record came with its partition
}

func (p *topicPartitioner) RequiresConsistency(r *kgo.Record) bool {
	p.named = r.Partition != AnyPartition
	return p.named || p.TopicPartitioner.RequiresConsistency(r)
}

func (p *topicPartitioner) Partition(r *kgo.Record, n int) int {
	if p.named {
		return int(r.Partition) // out of range: the client refuses it
	}
	return p.TopicPartitioner.Partition(r, n)
}
