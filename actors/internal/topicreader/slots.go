package topicreader

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// slotsMax is how many partitions fit into a record's place: see place.
const slotsMax = 1 << (63 - offsetBits)

// slotPrefix begins the journal's keys that number the partitions of a pattern's topics.
const slotPrefix = "slot/"

type topicPartition struct {
	topic     string
	partition int32
}

// source is a partition that is read.
type source struct {
	topicPartition
	id kadm.TopicID
}

// key names the topic by its ID, so that a recreated topic counts as one never read.
func (s source) key() string { return fmt.Sprintf("%x/%d", s.id[:], s.partition) }

func (s source) offsetKey() string { return "offset/" + s.key() }

// slots numbers the partitions for positions and places. With one topic a slot is the
// partition's number. With a pattern it is stored in the journal, and never used again.
// A slots value does not change once a Session has published it.
type slots struct {
	sources map[int32]source
	byName  map[topicPartition]int32
}

// track gives slots to the partitions of topics that have none, and returns those.
func (s *Session) track(ctx context.Context, topics kadm.TopicDetails) (added map[int32]source, _ error) {
	old := s.slots.Load()
	var fresh []source
	for _, t := range topics.Sorted() {
		for _, p := range t.Partitions.Numbers() {
			if _, known := old.byName[topicPartition{t.Topic, p}]; !known {
				fresh = append(fresh, source{topicPartition{t.Topic, p}, t.ID})
			}
		}
	}
	if len(fresh) == 0 {
		return nil, nil
	}
	added, err := s.assign(ctx, fresh)
	if err != nil {
		return nil, err
	}
	next := &slots{maps.Clone(added), map[topicPartition]int32{}}
	maps.Copy(next.sources, old.sources)
	for slot, from := range next.sources {
		next.byName[from.topicPartition] = slot
	}
	s.slots.Store(next)
	return added, nil
}

func (s *Session) assign(ctx context.Context, fresh []source) (map[int32]source, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := context.Cause(s.ctx); err != nil {
		return nil, err
	}
	used := 0
	for key := range s.journal.values {
		if strings.HasPrefix(key, slotPrefix) {
			used++
		}
	}
	assigned, changes := map[int32]source{}, map[string][]byte{}
	for _, from := range fresh {
		slot, err := strconv.Atoi(string(s.journal.values[slotPrefix+from.key()]))
		if !s.reader.cfg.isPattern() {
			slot = int(from.partition)
		} else if err != nil {
			slot = used + len(changes)
			changes[slotPrefix+from.key()] = []byte(strconv.Itoa(slot))
		}
		if slot >= slotsMax {
			return nil, fmt.Errorf("with topic %s the channel has had more than %d partitions", from.topic, slotsMax)
		}
		assigned[int32(slot)] = from
	}
	if len(changes) == 0 {
		return assigned, nil
	}
	return assigned, s.write(ctx, changes)
}

// offsetKey also finds a slot whose topic is out of sight, to which a sink may have to go back. Under mu.
func (s *Session) offsetKey(slot int32) string {
	if from, ok := s.slots.Load().sources[slot]; ok {
		return from.offsetKey()
	}
	for key, value := range s.journal.values {
		if name, ok := strings.CutPrefix(key, slotPrefix); ok && s.reader.cfg.isPattern() && string(value) == strconv.Itoa(int(slot)) {
			return "offset/" + name
		}
	}
	return source{topicPartition{partition: slot}, s.topicID}.offsetKey()
}

// checkForm refuses a change between a name and a pattern while the sink's state has an
// Origin of the other form: its places would mean nothing, and lost uploads would stay lost.
func (s *Session) checkForm() error {
	anyOrigin, ofPattern := []byte(`"origin":"topic/`), fmt.Appendf(nil, `"origin":"topic/%032x/`, 0)
	for _, value := range s.journal.values {
		if bytes.Contains(value, anyOrigin) && bytes.Contains(value, ofPattern) != s.reader.cfg.isPattern() {
			return errors.New("the channel cannot change between a topic and a pattern while uploads are unfinished; run it as before until it stops cleanly")
		}
	}
	return nil
}

// offsets is a position as the client takes it.
func (s *slots) offsets(position Position) map[string]map[int32]kgo.Offset {
	all := map[string]map[int32]kgo.Offset{}
	for slot, offset := range position {
		from := s.sources[slot]
		if all[from.topic] == nil {
			all[from.topic] = map[int32]kgo.Offset{}
		}
		all[from.topic][from.partition] = kgo.NewOffset().At(offset)
	}
	return all
}

func (s *slots) of(r *kgo.Record) int32 { return s.byName[topicPartition{r.Topic, r.Partition}] }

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
