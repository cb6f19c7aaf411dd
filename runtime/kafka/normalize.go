package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/kafka/nullable"
)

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
