package kafka

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/kafka/nullable"
)

// syncNamesProtocol is the first version of SyncGroup that must name the group's protocol.
const syncNamesProtocol = 5

// refuseInvalid returns the response to a request that Kafka refuses as a whole before it
// looks at ACLs, or nil.
func refuseInvalid(body kmsg.Request) kmsg.Response {
	switch b := body.(type) {
	case *kmsg.MetadataRequest:
		return refuseEarlyTopicIDs(b)
	case *kmsg.DescribeTopicPartitionsRequest:
		return refuseStrayCursor(b)
	case *kmsg.SyncGroupRequest:
		if b.Version >= syncNamesProtocol && (b.ProtocolType == nil || b.Protocol == nil) {
			return refusal(b, kerr.InconsistentGroupProtocol.Code)
		}
	}
	return nil
}

// refuseEarlyTopicIDs refuses a lookup by id in a version that cannot answer for an unknown id.
func refuseEarlyTopicIDs(b *kmsg.MetadataRequest) kmsg.Response {
	byID := func(q kmsg.MetadataRequestTopic) bool { return q.Topic == nil || q.TopicID != [16]byte{} }
	if b.Version >= metadataByID || !slices.ContainsFunc(b.Topics, byID) {
		return nil
	}
	resp := kmsg.NewPtrMetadataResponse()
	resp.Topics = mapped(b.Topics, func(q kmsg.MetadataRequestTopic) kmsg.MetadataResponseTopic {
		return kmsg.MetadataResponseTopic{
			Topic: new(nullable.OrEmpty(q.Topic)), TopicID: q.TopicID, ErrorCode: kerr.InvalidRequest.Code, AuthorizedOperations: operationsOmitted,
		}
	})
	return resp
}

// refuseStrayCursor refuses a cursor that no earlier response to the same topics can have had.
func refuseStrayCursor(b *kmsg.DescribeTopicPartitionsRequest) kmsg.Response {
	type topic = kmsg.DescribeTopicPartitionsRequestTopic
	type result = kmsg.DescribeTopicPartitionsResponseTopic
	c := b.Cursor
	if c == nil {
		return nil
	}
	named := len(b.Topics) == 0 || slices.ContainsFunc(b.Topics, func(q topic) bool { return q.Topic == c.Topic })
	if named && c.Partition >= 0 {
		return nil
	}
	return &kmsg.DescribeTopicPartitionsResponse{Topics: mapped(b.Topics, func(q topic) result {
		return result{Topic: &q.Topic, ErrorCode: kerr.InvalidRequest.Code, AuthorizedOperations: operationsOmitted}
	})}
}

// metadataByID is the first version in which Metadata takes topic ids. The two before have
// the field, but Kafka refuses it there.
const metadataByID = 12

// normalize gives one form to what clients spell in several ways, so that ACL checks,
// audit, memory limits and handlers all read a request alike.
func normalize(body kmsg.Request) {
	switch b := body.(type) {
	case *kmsg.MetadataRequest:
		normalizeMetadata(b)
	case *kmsg.DeleteGroupsRequest:
		b.Groups = atMost(1, b.Groups, itself)
	}
}

// normalizeMetadata lets a topic's id win over its name, and keeps each topic once. With
// an id, Java sends an empty name and other clients a null one.
func normalizeMetadata(b *kmsg.MetadataRequest) {
	for i := range b.Topics {
		if t := &b.Topics[i]; b.Version >= metadataByID && t.TopicID != [16]byte{} {
			t.Topic = nil
		}
	}
	b.Topics = atMost(1, b.Topics, func(t kmsg.MetadataRequestTopic) topicKey {
		return topicKey{nullable.OrEmpty(t.Topic), t.TopicID}
	})
}
