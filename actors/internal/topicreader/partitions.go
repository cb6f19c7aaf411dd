package topicreader

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
)

// reusedPrefix begins the journal's keys that change whenever a recovery may have made a partition reuse offsets.
const reusedPrefix = "reused/"

// partitionIDs returns the PartitionID of each source, by the journal's values.
func partitionIDs(values map[string][]byte, sources map[int32]source) map[int32]string {
	ids, byTopic := make(map[int32]string, len(sources)), map[string][]int64{}
	for slot, from := range sources {
		added, decoded := byTopic[from.topic]
		if !decoded {
			_ = json.Unmarshal(values[addedKey(from.id)], &added) // it may be missing
			byTopic[from.topic] = added
		}
		id := from.key()
		if int(from.partition) < len(added) && added[from.partition] != 0 {
			id += "@" + strconv.FormatInt(added[from.partition], 10)
		}
		if reused := values[reusedPrefix+from.key()]; reused != nil {
			id += "@" + string(reused)
		}
		ids[slot] = id
	}
	return ids
}

// PartitionID names the partition of a slot that is fetched, so that with an offset it names one record.
// It is the PartitionKey, and suffixes that change when the partition's offsets are used again.
func (s *Session) PartitionID(slot int32) (id string) {
	s.progress.change(slot, func(o *offsets) { id = o.partitionID })
	return id
}

// PartitionKey is "TOPICID/PARTITION" for a slot of any Origin that the channel has had.
func (s *Session) PartitionKey(origin string, slot int32) string {
	if !SameSlots(origin, s.Origin()) {
		topic, _, _ := strings.Cut(strings.TrimPrefix(origin, "topic/"), "/")
		return fmt.Sprint(topic, "/", slot)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return strings.TrimPrefix(s.offsetKey(slot), "offset/")
}

// KeyOf returns the PartitionKey in a PartitionID.
func KeyOf(partitionID string) string {
	key, _, _ := strings.Cut(partitionID, "@")
	return key
}

// Committed returns the positions in the partitions that are read, by PartitionID.
func (s *Session) Committed() map[string]int64 {
	bySlot, byID := s.progress.position(func(o *offsets) int64 { return o.committed }), map[string]int64{}
	s.mu.Lock()
	defer s.mu.Unlock()
	for slot, id := range partitionIDs(s.journal.values, s.slots.Load().sources) {
		byID[id] = bySlot[slot]
	}
	return byID
}

// MarkersBefore counts the transaction markers that directly precede a record of the last Batch.
func (s *Session) MarkersBefore(slot int32, offset int64) (count int64) {
	s.progress.change(slot, func(o *offsets) { count = o.markersBefore(offset) })
	return count
}
