package controller

import (
	"encoding/json"

	"github.com/sluicehq/sluice/persistence/record"
)

// DeletedPartition is what the replicas of a deleted topic's partition have reported of their logs.
// Its keys are short, so that the largest topic fits in one object.
type DeletedPartition struct {
	Created record.Offset `json:"c"` // as in Partition
	// Term is that of the last entry of the most up-to-date log, in Raft's sense. The records of that
	// log end at End, and its offsets at Next.
	Term uint64        `json:"t,omitempty"`
	End  record.Offset `json:"e,omitempty"`
	Next record.Offset `json:"n,omitempty"`
	// Start is the highest log start.
	Start record.Offset `json:"s,omitempty"`
	// Nodes have reported a log with all that they had acknowledged.
	Nodes []int32 `json:"r,omitempty"`
}

// EndKnown reports whether a majority of a partition's replicas has reported its log, so that the
// most up-to-date one has every committed record.
func (d DeletedTopic) EndKnown(index int32) bool {
	return int(index) < len(d.Logs) && 2*len(d.Logs[index].Nodes) > int(d.Replicas)
}

// DeletedTopic returns the tombstone of a topic, and the version of its object; zero if there is none.
func (i *Image) DeletedTopic(id TopicID) (d DeletedTopic, version int64) {
	o, _ := i.Object(TierDeletedKind, id.Hex())
	_ = json.Unmarshal(o.Value, &d) // zero without one
	return d, o.Version
}
