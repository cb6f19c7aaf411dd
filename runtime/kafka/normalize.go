package kafka

import "github.com/twmb/franz-go/pkg/kmsg"

// normalize gives one form to what clients spell in several ways, so that ACL checks,
// audit, memory limits and handlers all read a request alike.
func normalize(body kmsg.Request) {
	if b, ok := body.(*kmsg.MetadataRequest); ok {
		normalizeMetadata(b)
	}
}

// normalizeMetadata lets a topic's id win over its name. With an id, Java sends an empty
// name and other clients a null one.
func normalizeMetadata(b *kmsg.MetadataRequest) {
	for i := range b.Topics {
		if t := &b.Topics[i]; b.Version >= 12 && t.TopicID != [16]byte{} {
			t.Topic = nil
		}
	}
}
