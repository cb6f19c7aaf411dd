package registry

import (
	"encoding/json"
	"time"
)

// idMarks keep ids from being used again when the schemas that had them are gone from the
// topic. They are the value of Confluent's NOOP key, which has none otherwise.
type idMarks struct {
	Highest map[string]int `json:"highest"`         // by context
	Floor   int            `json:"floor,omitempty"` // new ids of all contexts are above it
	Origin
}

// Origin tells a writer whether the topic may lack ids that were given out.
type Origin struct {
	// TopicID includes the cluster's id, so it differs after a link has copied the topic.
	TopicID string `json:"topic"`
	// RestoredMicros is when the writer's store was restored from a backup, or 0.
	RestoredMicros int64 `json:"restored,omitempty"`
}

// idGap is how many ids a backup or a mirror is assumed to lack at most.
const idGap = 10_000

// idEpoch begins the seconds that ids jump to after a restore, so that two restores of one
// backup do not continue with the same id.
var idEpoch = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

func (m *idMarks) apply(value []byte) error {
	var stored idMarks
	if err := json.Unmarshal(value, &stored); err != nil {
		return err
	}
	for context, id := range stored.Highest {
		m.Highest[context] = max(m.Highest[context], id)
	}
	m.Floor, m.Origin = max(m.Floor, stored.Floor), stored.Origin
	return nil
}

func (m *idMarks) record() Record { return key{Type: noopKey}.with(m) }

func (m *idMarks) next(context string) int { return max(m.Highest[context], m.Floor) + 1 }

// TakeOver returns what a writer of origin must commit before it gives out an id; mostly nothing.
func (s *State) TakeOver(origin Origin) []Record {
	s.mu.RLock()
	defer s.mu.RUnlock()
	marks := s.ids
	restored := origin.RestoredMicros > marks.RestoredMicros
	if !restored && origin.TopicID == marks.TopicID {
		return nil
	}
	for _, id := range marks.Highest {
		marks.Floor = max(marks.Floor, id)
	}
	if marks.TopicID = origin.TopicID; marks.Floor > 0 || restored {
		marks.Floor += idGap
	}
	if restored {
		marks.RestoredMicros = origin.RestoredMicros
		marks.Floor = max(marks.Floor, int(time.UnixMicro(origin.RestoredMicros).Sub(idEpoch)/time.Second))
	}
	return []Record{marks.record()}
}
