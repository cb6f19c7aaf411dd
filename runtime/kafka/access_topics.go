package kafka

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/runtime/internal/security/acl"
)

// eachTopic checks op on each topic that a request names. A denied topic gets
// TOPIC_AUTHORIZATION_FAILED whether or not it exists, and the others are served.
func eachTopic(op acl.Operation) check {
	return check{op: op, on: acl.Topic, enforce: func(r *request, op acl.Operation) kmsg.Response {
		switch b := r.body.(type) {
		case *kmsg.MetadataRequest:
			return r.checkMetadata(b, op)
		case *kmsg.DescribeTopicPartitionsRequest:
			return r.checkDescribeTopicPartitions(b, op)
		case *kmsg.ListOffsetsRequest:
			return r.checkListOffsets(b, op)
		case *kmsg.OffsetForLeaderEpochRequest:
			return r.checkOffsetForLeaderEpoch(b, op)
		case *kmsg.DescribeProducersRequest:
			return r.checkDescribeProducers(b, op)
		case *kmsg.DeleteRecordsRequest:
			return r.checkDeleteRecords(b, op)
		case *kmsg.CreateTopicsRequest:
			return r.checkCreateTopics(b, op)
		case *kmsg.CreatePartitionsRequest:
			return r.checkCreatePartitions(b, op)
		case *kmsg.DeleteTopicsRequest:
			return r.checkDeleteTopics(b, op)
		case *kmsg.AddPartitionsToTxnRequest:
			return r.checkAddPartitions(b, op)
		}
		return r.checkGroupTopics(op)
	}}
}

func (r *request) checkListOffsets(b *kmsg.ListOffsetsRequest, op acl.Operation) kmsg.Response {
	type result = kmsg.ListOffsetsResponseTopic
	return partial(r, &b.Topics,
		func(q *kmsg.ListOffsetsRequestTopic) int16 { return r.require(op, acl.Topic, q.Topic) },
		func(q *kmsg.ListOffsetsRequestTopic, code int16) result {
			return result{Topic: q.Topic, Partitions: mapped(q.Partitions, func(p kmsg.ListOffsetsRequestTopicPartition) kmsg.ListOffsetsResponseTopicPartition {
				return kmsg.ListOffsetsResponseTopicPartition{Partition: p.Partition, ErrorCode: code, Timestamp: -1, Offset: -1, LeaderEpoch: -1}
			})}
		},
		func(resp *kmsg.ListOffsetsResponse) *[]result { return &resp.Topics })
}

func (r *request) checkOffsetForLeaderEpoch(b *kmsg.OffsetForLeaderEpochRequest, op acl.Operation) kmsg.Response {
	type result = kmsg.OffsetForLeaderEpochResponseTopic
	return partial(r, &b.Topics,
		func(q *kmsg.OffsetForLeaderEpochRequestTopic) int16 { return r.require(op, acl.Topic, q.Topic) },
		refusedEpochs,
		func(resp *kmsg.OffsetForLeaderEpochResponse) *[]result { return &resp.Topics })
}

func (r *request) checkDescribeProducers(b *kmsg.DescribeProducersRequest, op acl.Operation) kmsg.Response {
	type result = kmsg.DescribeProducersResponseTopic
	return partial(r, &b.Topics,
		func(q *kmsg.DescribeProducersRequestTopic) int16 { return r.require(op, acl.Topic, q.Topic) },
		func(q *kmsg.DescribeProducersRequestTopic, code int16) result {
			return result{Topic: q.Topic, Partitions: mapped(q.Partitions, func(p int32) kmsg.DescribeProducersResponseTopicPartition {
				return kmsg.DescribeProducersResponseTopicPartition{Partition: p, ErrorCode: code, ErrorMessage: errorText(code)}
			})}
		},
		func(resp *kmsg.DescribeProducersResponse) *[]result { return &resp.Topics })
}

func (r *request) checkDeleteRecords(b *kmsg.DeleteRecordsRequest, op acl.Operation) kmsg.Response {
	type result = kmsg.DeleteRecordsResponseTopic
	return partial(r, &b.Topics,
		func(q *kmsg.DeleteRecordsRequestTopic) int16 { return r.require(op, acl.Topic, q.Topic) },
		func(q *kmsg.DeleteRecordsRequestTopic, code int16) result {
			return result{Topic: q.Topic, Partitions: mapped(q.Partitions, func(p kmsg.DeleteRecordsRequestTopicPartition) kmsg.DeleteRecordsResponseTopicPartition {
				return kmsg.DeleteRecordsResponseTopicPartition{Partition: p.Partition, ErrorCode: code, LowWatermark: -1}
			})}
		},
		func(resp *kmsg.DeleteRecordsResponse) *[]result { return &resp.Topics })
}

func (r *request) checkCreateTopics(b *kmsg.CreateTopicsRequest, op acl.Operation) kmsg.Response {
	type result = kmsg.CreateTopicsResponseTopic
	return partial(r, &b.Topics,
		func(q *kmsg.CreateTopicsRequestTopic) int16 { return r.require(op, acl.Topic, q.Topic) },
		func(q *kmsg.CreateTopicsRequestTopic, code int16) result {
			return result{Topic: q.Topic, ErrorCode: code, ErrorMessage: errorText(code), NumPartitions: -1, ReplicationFactor: -1}
		},
		func(resp *kmsg.CreateTopicsResponse) *[]result { return &resp.Topics })
}

// createdConfigs hides the settings of a new topic from a client without op on it.
func createdConfigs(op acl.Operation) check {
	return check{op, acl.Topic, "only to see the new topic's configs", func(r *request, op acl.Operation) kmsg.Response {
		amend(r, func(resp *kmsg.CreateTopicsResponse) {
			for i := range resp.Topics {
				if t := &resp.Topics[i]; t.ErrorCode == 0 && !r.may(op, acl.Topic, t.Topic) {
					t.ConfigErrorCode, t.Configs, t.NumPartitions, t.ReplicationFactor = kerr.TopicAuthorizationFailed.Code, nil, -1, -1
				}
			}
		})
		return nil
	}}
}

func (r *request) checkCreatePartitions(b *kmsg.CreatePartitionsRequest, op acl.Operation) kmsg.Response {
	type result = kmsg.CreatePartitionsResponseTopic
	return partial(r, &b.Topics,
		func(q *kmsg.CreatePartitionsRequestTopic) int16 { return r.require(op, acl.Topic, q.Topic) },
		func(q *kmsg.CreatePartitionsRequestTopic, code int16) result {
			return result{Topic: q.Topic, ErrorCode: code, ErrorMessage: errorText(code)}
		},
		func(resp *kmsg.CreatePartitionsResponse) *[]result { return &resp.Topics })
}

// checkDeleteTopics tells a client that may describe a topic whether it exists, and what
// its id stands for.
func (r *request) checkDeleteTopics(b *kmsg.DeleteTopicsRequest, op acl.Operation) kmsg.Response {
	type result = kmsg.DeleteTopicsResponseTopic
	image := r.conn.authorizer.cluster.image()
	byName := func(name *string) int16 {
		if !r.may(acl.Describe, acl.Topic, *name) {
			return r.deny(op, acl.Topic, *name)
		}
		if _, ok := image.Topic(*name); !ok && !r.may(op, acl.Topic, *name) {
			return kerr.UnknownTopicOrPartition.Code
		}
		return r.require(op, acl.Topic, *name)
	}
	results := func(resp *kmsg.DeleteTopicsResponse) *[]result { return &resp.Topics }
	if r.version < 6 {
		return partial(r, &b.TopicNames, byName, func(name *string, code int16) result {
			return result{Topic: name, ErrorCode: code, ErrorMessage: errorText(code)}
		}, results)
	}
	return partial(r, &b.Topics,
		func(q *kmsg.DeleteTopicsRequestTopic) int16 {
			switch hasID := q.TopicID != [16]byte{}; {
			case hasID == (q.Topic != nil):
				return kerr.InvalidRequest.Code
			case hasID:
				return r.requireTopic(op, "", q.TopicID)
			}
			return byName(q.Topic)
		},
		func(q *kmsg.DeleteTopicsRequestTopic, code int16) result {
			refused := result{Topic: q.Topic, TopicID: q.TopicID, ErrorCode: code, ErrorMessage: errorText(code)}
			if t, ok := image.TopicByID(q.TopicID); ok && q.Topic == nil && r.may(acl.Describe, acl.Topic, t.Name) {
				refused.Topic = &t.Name
			}
			return refused
		}, results)
}

func (r *request) checkMetadata(b *kmsg.MetadataRequest, op acl.Operation) kmsg.Response {
	r.withholdMetadata(b, func(q *kmsg.MetadataRequestTopic) int16 {
		if q.Topic == nil {
			return r.requireTopic(op, "", q.TopicID)
		}
		return r.require(op, acl.Topic, *q.Topic)
	})
	listing := b.Topics == nil || r.version == 0 && len(b.Topics) == 0
	amend(r, func(resp *kmsg.MetadataResponse) {
		if listing {
			resp.Topics = visible(r, resp.Topics, op, acl.Topic, func(t *kmsg.MetadataResponseTopic) string { return *t.Topic })
		}
		for i := range resp.Topics {
			if t := &resp.Topics[i]; t.Topic != nil {
				r.restrictOperations(&t.AuthorizedOperations, acl.Topic, *t.Topic)
			}
		}
	})
	return nil
}

// withholdMetadata is partial for Metadata, whose handler always runs: it lists the brokers.
func (r *request) withholdMetadata(b *kmsg.MetadataRequest, code func(*kmsg.MetadataRequestTopic) int16) {
	refused := withhold(&b.Topics, code, func(q *kmsg.MetadataRequestTopic, code int16) kmsg.MetadataResponseTopic {
		t := kmsg.NewMetadataResponseTopic()
		if t.Topic, t.ErrorCode = q.Topic, code; q.Topic == nil {
			t.TopicID = q.TopicID
		}
		return t
	})
	if len(refused) == 0 {
		return
	}
	none := len(b.Topics) == 0 // which version 0 takes for all
	amend(r, func(resp *kmsg.MetadataResponse) {
		if none {
			resp.Topics = nil
		}
		resp.Topics = append(resp.Topics, refused...)
	})
}

// autoCreation checks op on the topics that a Metadata request would create.
func autoCreation(op acl.Operation) check {
	return check{op, acl.Topic, "only to create a missing topic", func(r *request, op acl.Operation) kmsg.Response {
		b := r.body.(*kmsg.MetadataRequest)
		missing := map[string]bool{}
		for _, name := range r.conn.authorizer.toCreate(b, r.version) {
			missing[name] = true
		}
		r.withholdMetadata(b, func(q *kmsg.MetadataRequestTopic) int16 {
			if q.Topic == nil || !missing[*q.Topic] {
				return 0
			}
			return r.require(op, acl.Topic, *q.Topic)
		})
		return nil
	}}
}

// creatable drops the names that the client may not create: those of topics that were
// deleted after autoCreation had seen them.
func (r *request) creatable(names []string) []string {
	if len(names) == 0 || r.mayOnCluster(acl.Create) {
		return names
	}
	return visible(r, names, acl.Create, acl.Topic, func(name *string) string { return *name })
}

// checkDescribeTopicPartitions turns a listing into a request for the visible topics, so
// that neither the pages nor the cursor give the others away.
func (r *request) checkDescribeTopicPartitions(b *kmsg.DescribeTopicPartitionsRequest, op acl.Operation) kmsg.Response {
	type result = kmsg.DescribeTopicPartitionsResponseTopic
	listing := len(b.Topics) == 0
	if listing {
		for _, t := range r.conn.authorizer.cluster.image().Topics() {
			if r.may(op, acl.Topic, t.Name) {
				b.Topics = append(b.Topics, kmsg.DescribeTopicPartitionsRequestTopic{Topic: t.Name})
			}
		}
		if len(b.Topics) == 0 {
			return b.ResponseKind()
		}
	} else if resp := partial(r, &b.Topics,
		func(q *kmsg.DescribeTopicPartitionsRequestTopic) int16 { return r.require(op, acl.Topic, q.Topic) },
		func(q *kmsg.DescribeTopicPartitionsRequestTopic, code int16) result {
			return result{Topic: &q.Topic, ErrorCode: code, AuthorizedOperations: operationsOmitted}
		},
		func(resp *kmsg.DescribeTopicPartitionsResponse) *[]result { return &resp.Topics }); resp != nil {
		return resp
	}
	amend(r, func(resp *kmsg.DescribeTopicPartitionsResponse) {
		resp.Topics = slices.DeleteFunc(resp.Topics, func(t result) bool { return listing && t.ErrorCode != 0 }) // deleted meanwhile
		for i := range resp.Topics {
			r.restrictOperations(&resp.Topics[i].AuthorizedOperations, acl.Topic, *resp.Topics[i].Topic)
		}
	})
	return nil
}
