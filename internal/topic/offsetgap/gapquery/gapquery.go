// Package gapquery asks partition leaders for their offset gaps, over Kafka's protocol.
package gapquery

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/kafka/kafkatag"
	"github.com/sluicehq/sluice/internal/topic/offsetgap"
)

// Tag is a tagged field of a partition in ListOffsets, far from the numbers that Kafka assigns. In a
// request it has a Query, and in the response an offsetgap.List. Apache Kafka
// ignores it, and so has no gaps.
const Tag = 0x5347

const timeout = 10 * time.Second

// Query asks for the gaps of a partition from an offset on.
type Query struct {
	From int64
	// LastMarkers counts the transaction markers at the log's end as a gap, as they would be before one.
	LastMarkers bool
}

// Tags returns the tagged fields of a request for q.
func (q Query) Tags() (tags kmsg.Tags) {
	value, _ := binary.Append(nil, binary.BigEndian, q) // its size is fixed
	tags.Set(Tag, value)
	return tags
}

// Requested reads what Query.Tags wrote.
func Requested(tags *kmsg.Tags) (Query, bool) {
	value := valueIn(tags)
	if value == nil {
		return Query{}, false
	}
	var q Query
	_, err := binary.Decode(value, binary.BigEndian, &q)
	return q, err == nil
}

// Answered returns the gaps in the tagged fields of a response.
func Answered(tags *kmsg.Tags) offsetgap.List {
	gaps, _ := offsetgap.Parse(valueIn(tags)) // another server may mean something else by the tag
	return gaps
}

func valueIn(tags *kmsg.Tags) []byte {
	value, _ := kafkatag.Find(tags, Tag)
	return value
}

// Gaps are by topic and partition. It has only those with a gap.
type Gaps map[string]map[int32]offsetgap.List

// All returns the gaps of the partitions whose end is listed.
func All(ctx context.Context, client kmsg.Requestor, ends kadm.ListedOffsets) (Gaps, error) {
	var from kadm.Offsets
	ends.Each(func(end kadm.ListedOffset) {
		if end.Err == nil && end.Offset > 0 {
			from.AddOffset(end.Topic, end.Partition, 0, -1)
		}
	})
	return From(ctx, client, from)
}

// From returns the gaps of partitions, each from an offset on. With an error they may not be all.
func From(ctx context.Context, client kmsg.Requestor, from kadm.Offsets) (Gaps, error) {
	return ask(ctx, client, listOffsets(from, false))
}

// WithLastMarkers is From with Query.LastMarkers.
func WithLastMarkers(ctx context.Context, client kmsg.Requestor, from kadm.Offsets) (Gaps, error) {
	return ask(ctx, client, listOffsets(from, true))
}

func ask(ctx context.Context, client kmsg.Requestor, req *kmsg.ListOffsetsRequest) (Gaps, error) {
	if len(req.Topics) == 0 {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	resp, err := req.RequestWith(ctx, client)
	if resp == nil {
		return nil, err
	}
	all := Gaps{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if refused := kerr.ErrorForCode(p.ErrorCode); refused != nil {
				err = cmp.Or(err, fmt.Errorf("%s-%d: %w", t.Topic, p.Partition, refused))
			}
			all.add(t.Topic, p.Partition, Answered(&p.UnknownTags))
		}
	}
	return all, err
}

func (all Gaps) add(topic string, partition int32, gaps offsetgap.List) {
	if len(gaps) == 0 {
		return
	}
	if all[topic] == nil {
		all[topic] = map[int32]offsetgap.List{}
	}
	all[topic][partition] = gaps
}

func listOffsets(from kadm.Offsets, lastMarkers bool) *kmsg.ListOffsetsRequest {
	const latest = -1
	req := kmsg.NewPtrListOffsetsRequest()
	for name, partitions := range from {
		topic := kmsg.ListOffsetsRequestTopic{Topic: name}
		for index, o := range partitions {
			topic.Partitions = append(topic.Partitions, kmsg.ListOffsetsRequestTopicPartition{
				Partition: index, CurrentLeaderEpoch: -1, Timestamp: latest, MaxNumOffsets: 1, UnknownTags: Query{o.At, lastMarkers}.Tags(),
			})
		}
		req.Topics = append(req.Topics, topic)
	}
	return req
}

// CleanedTag is a tagged field like Tag. In a request it has one byte of any value. In the response it has an
// offset from which on compaction has removed no tombstone, as 8 bytes, or nothing if that is unknown now.
const CleanedTag = 0x5343

// CleanedEnds returns that offset for each of the partitions whose leader answers. It is 0 if the leader does not know the tag.
func CleanedEnds(ctx context.Context, client kmsg.Requestor, partitions kadm.Offsets) (ends kadm.Offsets) {
	req := listOffsets(partitions, false)
	for _, t := range req.Topics {
		for i := range t.Partitions {
			t.Partitions[i].UnknownTags = kmsg.Tags{}
			t.Partitions[i].UnknownTags.Set(CleanedTag, []byte{1})
		}
	}
	if len(req.Topics) == 0 {
		return nil
	}
	resp, _ := req.RequestWith(ctx, client) // it has the answers of the other leaders
	if resp == nil {
		return nil
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			value, knows := kafkatag.Find(&p.UnknownTags, CleanedTag)
			switch {
			case p.ErrorCode != 0:
			case !knows:
				ends.AddOffset(t.Topic, p.Partition, 0, -1)
			case len(value) == 8:
				ends.AddOffset(t.Topic, p.Partition, int64(binary.BigEndian.Uint64(value)), -1)
			}
		}
	}
	return ends
}
