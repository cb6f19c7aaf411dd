// Package kafkatag reads the tagged fields that sluice adds to Kafka's protocol.
package kafkatag

import "github.com/twmb/franz-go/pkg/kmsg"

// Find returns the value of a tag.
func Find(tags *kmsg.Tags, tag uint32) (value []byte, found bool) {
	tags.Each(func(key uint32, b []byte) {
		if key == tag {
			value, found = b, true
		}
	})
	return value, found
}
