package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/runtime/internal/security/acl"
)

// offsetFetchBatched is the first version of OffsetFetch with several groups.
const offsetFetchBatched = 8

// checkGroupTopics is eachTopic for the requests about a group's offsets.
func (r *request) checkGroupTopics(op acl.Operation) kmsg.Response {
	switch b := r.body.(type) {
	case *kmsg.OffsetCommitRequest:
		type result = kmsg.OffsetCommitResponseTopic
		return partial(r, &b.Topics,
			func(q *kmsg.OffsetCommitRequestTopic) int16 { return r.requireTopic(op, q.Topic, q.TopicID) },
			func(q *kmsg.OffsetCommitRequestTopic, code int16) result {
				return result{Topic: q.Topic, TopicID: q.TopicID, Partitions: mapped(q.Partitions, func(p kmsg.OffsetCommitRequestTopicPartition) kmsg.OffsetCommitResponseTopicPartition {
					return kmsg.OffsetCommitResponseTopicPartition{Partition: p.Partition, ErrorCode: code}
				})}
			},
			func(resp *kmsg.OffsetCommitResponse) *[]result { return &resp.Topics })
	case *kmsg.TxnOffsetCommitRequest:
		type result = kmsg.TxnOffsetCommitResponseTopic
		return partial(r, &b.Topics,
			func(q *kmsg.TxnOffsetCommitRequestTopic) int16 { return r.requireTopic(op, q.Topic, q.TopicID) },
			func(q *kmsg.TxnOffsetCommitRequestTopic, code int16) result {
				return result{Topic: q.Topic, TopicID: q.TopicID, Partitions: mapped(q.Partitions, func(p kmsg.TxnOffsetCommitRequestTopicPartition) kmsg.TxnOffsetCommitResponseTopicPartition {
					return kmsg.TxnOffsetCommitResponseTopicPartition{Partition: p.Partition, ErrorCode: code}
				})}
			},
			func(resp *kmsg.TxnOffsetCommitResponse) *[]result { return &resp.Topics })
	case *kmsg.OffsetDeleteRequest:
		type result = kmsg.OffsetDeleteResponseTopic
		return partial(r, &b.Topics,
			func(q *kmsg.OffsetDeleteRequestTopic) int16 { return r.require(op, acl.Topic, q.Topic) },
			func(q *kmsg.OffsetDeleteRequestTopic, code int16) result {
				return result{Topic: q.Topic, Partitions: mapped(q.Partitions, func(p kmsg.OffsetDeleteRequestTopicPartition) kmsg.OffsetDeleteResponseTopicPartition {
					return kmsg.OffsetDeleteResponseTopicPartition{Partition: p.Partition, ErrorCode: code}
				})}
			},
			func(resp *kmsg.OffsetDeleteResponse) *[]result { return &resp.Topics })
	case *kmsg.AlterShareGroupOffsetsRequest:
		type result = kmsg.AlterShareGroupOffsetsResponseTopic
		return partial(r, &b.Topics,
			func(q *kmsg.AlterShareGroupOffsetsRequestTopic) int16 { return r.require(op, acl.Topic, q.Topic) },
			func(q *kmsg.AlterShareGroupOffsetsRequestTopic, code int16) result {
				return result{Topic: q.Topic, Partitions: mapped(q.Partitions, func(p kmsg.AlterShareGroupOffsetsRequestTopicPartition) kmsg.AlterShareGroupOffsetsResponseTopicPartition {
					return kmsg.AlterShareGroupOffsetsResponseTopicPartition{Partition: p.Partition, ErrorCode: code, ErrorMessage: errorText(code)}
				})}
			},
			func(resp *kmsg.AlterShareGroupOffsetsResponse) *[]result { return &resp.Topics })
	case *kmsg.DeleteShareGroupOffsetsRequest:
		type result = kmsg.DeleteShareGroupOffsetsResponseTopic
		return partial(r, &b.Topics,
			func(q *kmsg.DeleteShareGroupOffsetsRequestTopic) int16 { return r.require(op, acl.Topic, q.Topic) },
			func(q *kmsg.DeleteShareGroupOffsetsRequestTopic, code int16) result {
				return result{Topic: q.Topic, ErrorCode: code, ErrorMessage: errorText(code)}
			},
			func(resp *kmsg.DeleteShareGroupOffsetsResponse) *[]result { return &resp.Topics })
	case *kmsg.OffsetFetchRequest:
		if r.version < offsetFetchBatched {
			r.checkOffsetFetch(b, op)
		} else {
			r.checkBatchedOffsetFetch(b, op)
		}
	case *kmsg.DescribeShareGroupOffsetsRequest:
		r.checkDescribeShareOffsets(b, op)
	default:
		panic(unchecked(r.body))
	}
	return nil
}

// checkOffsetFetch refuses the topics that are asked for, and filters an answer about all.
func (r *request) checkOffsetFetch(b *kmsg.OffsetFetchRequest, op acl.Operation) {
	type result = kmsg.OffsetFetchResponseTopic
	refused := withhold(&b.Topics,
		func(q *kmsg.OffsetFetchRequestTopic) int16 { return r.require(op, acl.Topic, q.Topic) },
		func(q *kmsg.OffsetFetchRequestTopic, code int16) result {
			return result{Topic: q.Topic, Partitions: mapped(q.Partitions, func(p int32) kmsg.OffsetFetchResponseTopicPartition {
				return kmsg.OffsetFetchResponseTopicPartition{Partition: p, Offset: -1, LeaderEpoch: -1, Metadata: new(string), ErrorCode: code}
			})}
		})
	amend(r, func(resp *kmsg.OffsetFetchResponse) {
		if b.Topics == nil {
			resp.Topics = visible(r, resp.Topics, op, acl.Topic, func(t *result) string { return t.Topic })
		}
		resp.Topics = append(resp.Topics, refused...)
	})
}

func (r *request) checkBatchedOffsetFetch(b *kmsg.OffsetFetchRequest, op acl.Operation) {
	type result = kmsg.OffsetFetchResponseGroupTopic
	refused := make([][]result, len(b.Groups))
	for i := range b.Groups {
		refused[i] = withhold(&b.Groups[i].Topics,
			func(q *kmsg.OffsetFetchRequestGroupTopic) int16 { return r.requireTopic(op, q.Topic, q.TopicID) },
			func(q *kmsg.OffsetFetchRequestGroupTopic, code int16) result {
				return result{Topic: q.Topic, TopicID: q.TopicID, Partitions: mapped(q.Partitions, func(p int32) kmsg.OffsetFetchResponseGroupTopicPartition {
					return kmsg.OffsetFetchResponseGroupTopicPartition{Partition: p, Offset: -1, LeaderEpoch: -1, Metadata: new(string), ErrorCode: code}
				})}
			})
	}
	amend(r, func(resp *kmsg.OffsetFetchResponse) {
		for i := range resp.Groups {
			switch g := &resp.Groups[i]; {
			case b.Groups[i].Topics == nil:
				g.Topics = visible(r, g.Topics, op, acl.Topic, func(t *result) string { return t.Topic })
			case g.ErrorCode == 0:
				g.Topics = append(g.Topics, refused[i]...)
			}
		}
	})
}

func (r *request) checkDescribeShareOffsets(b *kmsg.DescribeShareGroupOffsetsRequest, op acl.Operation) {
	type result = kmsg.DescribeShareGroupOffsetsResponseGroupTopic
	refused := make([][]result, len(b.Groups))
	for i := range b.Groups {
		refused[i] = withhold(&b.Groups[i].Topics,
			func(q *kmsg.DescribeShareGroupOffsetsRequestGroupTopic) int16 {
				return r.require(op, acl.Topic, q.Topic)
			},
			func(q *kmsg.DescribeShareGroupOffsetsRequestGroupTopic, code int16) result {
				return result{Topic: q.Topic, Partitions: mapped(q.Partitions, func(p int32) kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition {
					return kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition{Partition: p, StartOffset: -1, Lag: -1, ErrorCode: code, ErrorMessage: errorText(code)}
				})}
			})
	}
	amend(r, func(resp *kmsg.DescribeShareGroupOffsetsResponse) {
		for i := range resp.Groups {
			switch g := &resp.Groups[i]; {
			case b.Groups[i].Topics == nil:
				g.Topics = visible(r, g.Topics, op, acl.Topic, func(t *result) string { return t.Topic })
			case g.ErrorCode == 0:
				g.Topics = append(g.Topics, refused[i]...)
			}
		}
	})
}
