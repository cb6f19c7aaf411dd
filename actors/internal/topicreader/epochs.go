package topicreader

import (
	"context"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// A lake's writer may have read beyond the offset gap of a later generation, whose new records would
// then be skipped. So positions are validated by their leader epochs, as those of Kafka's consumers are.

// epochPrefix begins the journal's keys epoch/offset/…, the leader epoch of the last record read.
const epochPrefix = "epoch/"

// epochIn is -1 for a position without one.
func epochIn(values map[string][]byte, offsetKey string) int32 {
	if values[epochPrefix+offsetKey] == nil {
		return -1
	}
	return int32(offsetIn(values, epochPrefix+offsetKey))
}

func setEpoch(values map[string][]byte, offsetKey string, epoch int32) {
	values[epochPrefix+offsetKey] = strconv.AppendInt(nil, int64(epoch), 10)
}

// noteEpochs adds to changes the epochs that are new. Under mu.
func (s *Session) noteEpochs(changes map[string][]byte, position Position) {
	for slot := range position {
		key := s.offsetKey(slot)
		s.progress.change(slot, func(o *offsets) {
			if o.epoch >= 0 && o.epoch != epochIn(s.journal.values, key) {
				setEpoch(changes, key, o.epoch)
			}
		})
	}
}

// validate returns, by offset key, how far each position in values holds here: up to the first record
// of a later epoch than its own, or the log's end. It leaves out those whose epoch tells nothing,
// and gives the others the last epoch that both logs have.
func (s *Session) validate(ctx context.Context, topics kadm.TopicDetails, values map[string][]byte) (map[string]int64, error) {
	var asked kadm.OffsetForLeaderEpochRequest
	topics.EachPartition(func(p kadm.PartitionDetail) {
		if epoch := epochIn(values, sourceIn(topics, p.Topic, p.Partition).offsetKey()); epoch >= 0 {
			asked.Add(p.Topic, p.Partition, epoch)
		}
	})
	valid := map[string]int64{}
	if len(asked) == 0 {
		return valid, nil
	}
	listing, cancel := context.WithTimeoutCause(ctx, requestTimeout, errTimeout)
	defer cancel()
	answers, err := kadm.NewClient(s.client).OffsetForLeaderEpoch(listing, asked)
	if err != nil {
		return nil, err
	}
	for topic, partitions := range answers {
		for partition, shared := range partitions {
			if shared.Err != nil {
				return nil, shared.Err
			}
			if shared.EndOffset < 0 {
				continue
			}
			log := partitionLog{sourceIn(topics, topic, partition), s.client.Broker(int(shared.NodeID))}
			key := log.offsetKey()
			if valid[key], err = log.firstRecord(ctx, shared.EndOffset, offsetIn(values, key)); err != nil {
				return nil, err
			}
			setEpoch(values, key, shared.LeaderEpoch)
		}
	}
	return valid, nil
}

func sourceIn(topics kadm.TopicDetails, topic string, partition int32) source {
	return source{topicPartition{topic, partition}, topics[topic].ID}
}

// firstRecord returns the offset of the first committed record in [from, end), or else how far the
// range is known to have none.
func (l partitionLog) firstRecord(ctx context.Context, from, end int64) (int64, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, requestTimeout, errTimeout)
	defer cancel()
	first, err := l.scanTo(ctx, from, end, func(*kgo.Record) bool { return false })
	return min(first, end), err
}
