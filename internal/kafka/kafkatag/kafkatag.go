// Package kafkatag reads the tagged fields that sluice adds to Kafka's protocol.
// Their numbers are far from those that Kafka assigns.
package kafkatag

import (
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Find returns the value of a tag.
func Find(tags *kmsg.Tags, tag uint32) (value []byte, found bool) {
	tags.Each(func(key uint32, b []byte) {
		if key == tag {
			value, found = b, true
		}
	})
	return value, found
}

// Isolated, in a Metadata request, asks whether the broker is cut off from its cluster.
// If it is, its response has the tag too. Neither has a value.
const Isolated = 0x5349

// ThirdVoterTag carries the third voter, which Metadata's replica lists leave out. A request that has
// the tag gets it in each partition of two replicas. Others do not, since some clients refuse unknown tags.
const ThirdVoterTag = 0x5356

// ThirdVoter is the third voter of a partition.
type ThirdVoter struct {
	Broker int32 `json:"broker"`
	InSync bool  `json:"inSync"`
}

// SetThirdVoter says in tags that the partition has v; nil is none.
func SetThirdVoter(tags *kmsg.Tags, v *ThirdVoter) {
	text, _ := json.Marshal(v) // a number and a flag
	tags.Set(ThirdVoterTag, text)
}

// FindThirdVoter is the third voter in tags, or nil. Apache Kafka does not tell, and needs none.
func FindThirdVoter(tags *kmsg.Tags) (v *ThirdVoter, told bool) {
	text, found := Find(tags, ThirdVoterTag)
	told = found && json.Unmarshal(text, &v) == nil
	return v, told
}
