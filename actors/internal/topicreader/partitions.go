package topicreader

import "strings"

// Partition describes one that a Session reads.
type Partition struct {
	Topic     string
	Number    int32
	Committed int64
}

// PartitionID is "TOPICID/PARTITION" for a slot. A recreated topic has other ones.
func (s *Session) PartitionID(slot int32) string { return s.slots.Load().sources[slot].key() }

// Partitions returns those that are read, by PartitionID, and whether the channel has ever read others.
func (s *Session) Partitions() (all map[string]Partition, others bool) {
	committed := s.progress.position(func(o *offsets) int64 { return o.committed })
	all = map[string]Partition{}
	for slot, from := range s.slots.Load().sources {
		all[from.key()] = Partition{from.topic, from.partition, committed[slot]}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for key := range s.journal.values {
		if id, ok := strings.CutPrefix(key, "offset/"); ok && all[id].Topic == "" {
			return all, true
		}
	}
	return all, false
}
