// Package thirdvoter carries a partition's third voter in Kafka's Metadata, whose replica lists leave it out.
package thirdvoter

import (
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/kafka/kafkatag"
)

// Tag is a tagged field, far from the numbers that Kafka assigns. A request that has it gets it in
// each partition of two replicas. Others do not, since some clients refuse tags that they do not know.
const Tag = 0x5356

// Voter is the third voter of a partition.
type Voter struct {
	Broker int32 `json:"broker"`
	InSync bool  `json:"inSync"`
}

// Answer says in tags that the partition has v; nil is none.
func Answer(tags *kmsg.Tags, v *Voter) {
	text, _ := json.Marshal(v) // a number and a flag
	tags.Set(Tag, text)
}

// Answered is the third voter in tags, or nil. Apache Kafka does not tell, and needs none.
func Answered(tags *kmsg.Tags) (v *Voter, told bool) {
	text, found := kafkatag.Find(tags, Tag)
	told = found && json.Unmarshal(text, &v) == nil
	return v, told
}
