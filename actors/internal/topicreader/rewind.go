package topicreader

import (
	"encoding/json"
	"iter"
	"strconv"
)

// Rewind returns the values to append to a state topic, in one batch, so that no position is past
// ends, which are by topic id and partition. A state that cannot be read is left for its channel to report.
// If the topic may end in a gap, records must end with its last offset and a nil value.
func Rewind(records iter.Seq2[int64, []byte], ends map[[16]byte][]int64) (values [][]byte) {
	state, set := journalState{values: map[string][]byte{}}, map[string][]byte{}
	for offset, value := range records {
		if value == nil {
			state.next = offset + 1 // where the claim will lie
		} else if state.apply(offset, value) != nil {
			return nil
		}
	}
	for topic, partitions := range ends {
		for partition, end := range partitions {
			key := source{topicPartition{partition: int32(partition)}, topic}.offsetKey()
			if at, err := strconv.ParseInt(string(state.values[key]), 10, 64); err == nil && at > end {
				set[key] = strconv.AppendInt(nil, end, 10)
			}
		}
	}
	if len(set) == 0 {
		return nil
	}
	for _, e := range []entry{{Version: entryVersion, Claim: true}, {Version: entryVersion, Epoch: state.next, Seq: 1, Set: set}} {
		value, _ := json.Marshal(e) // an entry always encodes
		values = append(values, value)
	}
	return values
}
