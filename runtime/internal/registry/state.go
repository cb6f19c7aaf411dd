// Package registry is the logic of a schema registry with Confluent's API, without I/O.
// State.Serve answers a request and returns the records that must be committed first;
// State.Apply takes committed records. Package hosted connects both to a topic.
package registry

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/schema"
)

// maxStateBytes bounds what every node holds in memory: each version with entryBytes more.
const maxStateBytes, entryBytes = 256 << 20, 512

// State is the result of applying the records of the topic in order. It is safe for concurrent use.
type State struct {
	mu       sync.RWMutex
	subjects map[string][]*entry // by ascending version, with the soft-deleted
	byID     map[schema.ContextID][]*entry
	byGUID   map[string][]*entry
	configs  map[string]config // by subject; ":.C:" is a context and "" the registry
	modes    map[string]string
	contexts map[string]bool
	ids      idMarks
	bytes    int // about what the entries take
}

// NewState returns an empty registry.
func NewState() *State {
	return &State{
		subjects: map[string][]*entry{}, byID: map[schema.ContextID][]*entry{}, byGUID: map[string][]*entry{},
		configs: map[string]config{}, modes: map[string]string{}, contexts: map[string]bool{}, ids: idMarks{Highest: map[string]int{}},
	}
}

// Apply takes the next record. After an error the record has had no effect.
func (s *State) Apply(r Record) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	var k key
	if err := json.Unmarshal(r.Key, &k); err != nil {
		return fmt.Errorf("its key is not a registry's: %w", err)
	}
	if len(r.Value) == 0 {
		s.applyTombstone(k)
		return nil
	}
	switch k.Type {
	case schemaKey:
		return s.applySchema(k, r)
	case noopKey:
		return s.ids.apply(r.Value)
	}
	var value config
	if err := json.Unmarshal(r.Value, &value); err != nil {
		return err
	}
	switch k.Type {
	case configKey:
		delete(value, "subject")
		maps.DeleteFunc(value, func(_ string, v any) bool { return v == nil })
		s.configs[k.Subject] = value
	case modeKey:
		s.modes[k.Subject] = value.text("mode")
	case contextKey:
		s.contexts[k.Context] = true
	case deleteSubjectKey:
		upTo, _ := value["version"].(float64)
		for _, e := range s.subjects[k.Subject] {
			e.Deleted = e.Deleted || e.Version <= int(upTo)
		}
	case clearSubjectKey:
		for _, e := range s.within(k.Subject) {
			if e.Deleted {
				s.remove(e)
			}
		}
	}
	return nil
}

func (s *State) applyTombstone(k key) {
	switch k.Type {
	case schemaKey:
		s.remove(s.find(k.Subject, k.Version))
	case configKey:
		delete(s.configs, k.Subject)
	case modeKey:
		delete(s.modes, k.Subject)
	case contextKey:
		delete(s.contexts, k.Context)
	}
}

// applySchema neither parses nor reprints the schema: another registry may have written it.
func (s *State) applySchema(k key, r Record) error {
	e := &entry{Timestamp: r.Timestamp, bytes: len(r.Value) + entryBytes, prints: new(sync.Map)}
	if err := json.Unmarshal(r.Value, e); err != nil {
		return err
	}
	e.Subject, e.Version, e.Type, e.hash = k.Subject, k.Version, e.Format(), e.guid()
	e.GUID = cmp.Or(e.GUID, e.hash)
	id := e.contextID()
	if holders := s.byID[id]; len(holders) > 0 && holders[0].Text != e.Text {
		if len(live(holders)) > 0 {
			return fmt.Errorf("version %d of %s has id %d, which names another schema", e.Version, e.Subject, e.ID)
		}
		for _, cleared := range slices.Clone(holders) { // compaction has removed their CLEAR_SUBJECT
			s.remove(cleared)
		}
	}
	s.remove(s.find(e.Subject, e.Version))
	at, _ := position(s.subjects[e.Subject], e.Version)
	s.subjects[e.Subject] = slices.Insert(s.subjects[e.Subject], at, e)
	s.bytes += e.bytes
	s.byID[id] = append(s.byID[id], e)
	for _, guid := range slices.Compact([]string{e.hash, e.GUID}) {
		s.byGUID[guid] = append(s.byGUID[guid], e)
	}
	s.ids.Highest[id.Context] = max(s.ids.Highest[id.Context], e.ID)
	return nil
}

func (s *State) remove(e *entry) {
	if e != nil {
		s.bytes -= e.bytes
		unlist(s.subjects, e.Subject, e)
		unlist(s.byID, e.contextID(), e)
		unlist(s.byGUID, e.hash, e)
		unlist(s.byGUID, e.GUID, e)
	}
}

func unlist[K comparable](index map[K][]*entry, k K, e *entry) {
	if index[k] = slices.DeleteFunc(index[k], func(other *entry) bool { return other == e }); len(index[k]) == 0 {
		delete(index, k)
	}
}

func position(versions []*entry, version int) (int, bool) {
	return slices.BinarySearchFunc(versions, version, func(e *entry, v int) int { return cmp.Compare(e.Version, v) })
}

// find returns a version, deleted or not, or nil.
func (s *State) find(subject string, version int) *entry {
	if at, ok := position(s.subjects[subject], version); ok {
		return s.subjects[subject][at]
	}
	return nil
}

// within returns the versions of a subject, or of all subjects of a context.
func (s *State) within(scope string) (all []*entry) {
	context, name := schema.SplitSubject(scope)
	if name != "" {
		return slices.Clone(s.subjects[scope])
	}
	for subject, versions := range s.subjects {
		if schema.ContextOf(subject) == context {
			all = append(all, versions...)
		}
	}
	return all
}

// referrers returns the ids of the schemas that reference e.
func (s *State) referrers(e *entry, deletedToo bool) []int {
	ids := []int{}
	for subject, versions := range s.subjects {
		for _, from := range versions {
			if (deletedToo || !from.Deleted) && slices.ContainsFunc(from.References, func(r schema.Reference) bool {
				return r.Version == e.Version && schema.Qualify(schema.ContextOf(subject), r.Subject) == e.Subject
			}) {
				ids = append(ids, from.ID)
			}
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

func where(entries []*entry, keep func(*entry) bool) []*entry {
	return slices.DeleteFunc(slices.Clone(entries), func(e *entry) bool { return !keep(e) })
}

func live(entries []*entry) []*entry {
	return where(entries, func(e *entry) bool { return !e.Deleted })
}

func last(entries []*entry) *entry {
	if len(entries) == 0 {
		return nil
	}
	return entries[len(entries)-1]
}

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
