// Package rewrite lets a sink behind a topic channel write the records of a lost file again,
// and no others. The sink marks the file's Span as lost in its state. The next run moves the
// position back to the start of the span, together with a Plan by which the sink skips what
// is in other files. The JSON of both is stored state: persistence/FORMAT.md describes it.
package rewrite

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/actors/internal/topicreader"
	"github.com/sluicehq/sluice/actors/sink/internal/landed"
	"github.com/sluicehq/sluice/persistence/record"
)

const (
	lostPrefix = "lost/"
	planKey    = "rewrite"
)

// LettersOrigin and a partition are the origin of redriven dead letters. Their places are offsets.
const LettersOrigin = "letters/"

// Span describes the records of one file: those in its Ranges that belong to its Bucket.
type Span struct {
	Origin string `json:"origin"` // see api.Batch
	// Ranges are sorted, and each is a partition, its first offset and the one after its last.
	Ranges [][3]int64 `json:"ranges"`
	// Bucket is the directory and prefix that the records were sorted into, by settings whose
	// checksum is Rule. WallMs is the time that was used, if it was not the record's.
	Bucket []byte `json:"bucket"`
	Rule   uint32 `json:"rule"`
	WallMs int64  `json:"wall,omitempty"`
	// Letters are the offsets of its redriven dead letters, by partition. They are not in Ranges:
	// their queue keeps them until the file is published.
	Letters map[string][]int64 `json:"letters,omitempty"`
}

// AddFrom extends s by an event of any origin, and says whether that takes more room.
func (s *Span) AddFrom(origin string, place record.Offset) (grown bool) {
	partition, redriven := strings.CutPrefix(origin, LettersOrigin)
	if !redriven {
		s.Origin = origin
		return s.Add(place)
	}
	if s.Letters == nil {
		s.Letters = map[string][]int64{}
	}
	s.Letters[partition] = append(s.Letters[partition], int64(place))
	return true
}

func (s *Span) find(partition int32) (int, bool) {
	return slices.BinarySearchFunc(s.Ranges, int64(partition), func(r [3]int64, p int64) int { return cmp.Compare(r[0], p) })
}

// Add extends s by a record, and says whether it is the first of its partition.
func (s *Span) Add(place record.Offset) (first bool) {
	partition, offset := topicreader.Locate(place)
	i, found := s.find(partition)
	if !found {
		s.Ranges = slices.Insert(s.Ranges, i, [3]int64{int64(partition), offset})
	}
	s.Ranges[i][2] = offset + 1
	return !found
}

// Plan says which records before Until are not in a published file.
type Plan struct {
	Origin string               `json:"origin"`
	Until  topicreader.Position `json:"until"`
	Spans  []*Span              `json:"spans"`
}

// Load returns the plan in a sink's state, or nil.
func Load(state map[string][]byte) (plan *Plan, err error) {
	if value := state[planKey]; value != nil {
		if err := json.Unmarshal(value, &plan); err != nil {
			return nil, fmt.Errorf("state %s of the sink: %w", planKey, err)
		}
	}
	return plan, nil
}

// Wants says whether the record at place is to be written. inBucket is asked for the spans
// whose ranges include it.
func (p *Plan) Wants(origin string, place record.Offset, inBucket func(*Span) bool) bool {
	partition, offset := topicreader.Locate(place)
	return origin != p.Origin || offset >= p.Until[partition] || slices.ContainsFunc(p.Spans, func(s *Span) bool {
		i, found := s.find(partition)
		return found && s.Ranges[i][1] <= offset && offset < s.Ranges[i][2] && inBucket(s)
	})
}

// pending reports whether records before Until have yet to be read from at on.
func (p *Plan) pending(at topicreader.Position) bool {
	for partition, until := range p.Until {
		if at[partition] < until {
			return true
		}
	}
	return false
}

// Outdated reports whether state has an unfinished plan for an earlier copy of a topic. Rewind
// drops it, so the published records that it would have skipped repeat.
func Outdated(state map[string][]byte, origin string, at topicreader.Position) bool {
	plan, _ := Load(state) // Rewind reports that
	return plan != nil && plan.Origin != origin && topicreader.SameSlots(plan.Origin, origin) && plan.pending(at)
}

// MarkLost adds the span of a lost file to changes of a sink's state.
func MarkLost(changes map[string][]byte, id string, span *Span) {
	changes[lostPrefix+id] = encode(span)
}

// IsLost says whether key is that of a lost file's span.
func IsLost(key string) bool { return strings.HasPrefix(key, lostPrefix) }

// AnyLost says whether state has the span of a lost file.
func AnyLost(state map[string][]byte) bool {
	for key, value := range state {
		if value != nil && IsLost(key) {
			return true
		}
	}
	return false
}

// Rewind turns the lost spans in state into a plan, given the committed position. It returns
// the changes of the state, none if there is nothing to do, and the position to commit with
// them. A plan that is carried out is removed.
func Rewind(state map[string][]byte, origin string, at topicreader.Position) (changes map[string][]byte, to topicreader.Position, err error) {
	old, err := Load(state)
	if err != nil {
		return nil, nil, err
	}
	plan := &Plan{Origin: origin, Until: topicreader.Position{}}
	if old != nil && old.Origin == origin {
		plan = old
	}
	changes, to = map[string][]byte{}, topicreader.Position{}
	pending := plan.pending(at)
	plan.Spans = slices.DeleteFunc(plan.Spans, func(s *Span) bool { return !s.dropBefore(at) })
	for key, value := range state {
		if !IsLost(key) {
			continue
		}
		span := new(Span)
		if err := json.Unmarshal(value, span); err != nil {
			return nil, nil, fmt.Errorf("state %s of the sink: %w", key, err)
		}
		span.Letters = nil
		if changes[key] = nil; span.Origin != origin { // the topic was deleted, with its records
			continue
		}
		plan.Spans = append(plan.Spans, span)
		for _, r := range span.Ranges {
			partition := int32(r[0])
			if from, ok := to[partition]; !ok || r[1] < from {
				to[partition] = r[1]
			}
			plan.Until[partition] = max(plan.Until[partition], at[partition])
		}
	}
	switch {
	case len(to) > 0:
		changes[planKey] = encode(plan)
	case old != nil && !pending:
		changes[planKey] = nil
	}
	return changes, to, nil
}

// RewindCopied takes the place of Rewind if a lost file has records of an earlier copy of a topic; else
// it returns nil. Their offsets have changed, so no plan can pick them, and all records from floor on repeat.
func RewindCopied(state map[string][]byte, origin string, at topicreader.Position, floor func(slot int32, offset int64) int64) (changes map[string][]byte, to topicreader.Position) {
	changes, to = map[string][]byte{planKey: nil}, topicreader.Position{}
	copied := false
	for key, value := range state {
		var span Span
		if !IsLost(key) || json.Unmarshal(value, &span) != nil { // Rewind reports that
			continue
		}
		changes[key] = nil
		if !topicreader.SameSlots(span.Origin, origin) {
			continue
		}
		for _, r := range span.Ranges {
			slot, from := int32(r[0]), r[1]
			if span.Origin != origin {
				copied, from = true, floor(slot, from)
			}
			for _, known := range []topicreader.Position{at, to} {
				if offset, ok := known[slot]; ok {
					from = min(from, offset)
				}
			}
			to[slot] = from
		}
	}
	if !copied {
		return nil, nil
	}
	return changes, to
}

// dropBefore removes what has been written again already, and says whether anything is left.
func (s *Span) dropBefore(at topicreader.Position) bool {
	for i, r := range s.Ranges {
		s.Ranges[i][1] = max(r[1], at[int32(r[0])])
	}
	s.Ranges = slices.DeleteFunc(s.Ranges, func(r [3]int64) bool { return r[1] >= r[2] })
	return len(s.Ranges) > 0
}

func encode(v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		panic(err) // strings and numbers only
	}
	return b
}

// ForgetLost returns the changes to state after which nothing of a lost file counts as landed: the topic
// may not have its records any more. They must be committed with those of Rewind.
func ForgetLost(state map[string][]byte, partitionKey func(origin string, slot int32) string) (map[string][]byte, error) {
	inLake, err := landed.Load(state)
	if err != nil {
		return nil, err
	}
	ids := map[string][]string{} // a span does not say which one its partition had
	for _, id := range inLake.Partitions() {
		key := topicreader.KeyOf(id)
		ids[key] = append(ids[key], id)
	}
	for key, value := range state {
		if !IsLost(key) {
			continue
		}
		var span Span
		if err := json.Unmarshal(value, &span); err != nil {
			return nil, fmt.Errorf("state %s of the sink: %w", key, err)
		}
		for id, offsets := range span.Letters {
			for _, offset := range offsets {
				inLake.Remove(id, offset, offset+1)
			}
		}
		for _, r := range span.Ranges {
			for _, id := range ids[partitionKey(span.Origin, int32(r[0]))] {
				inLake.Remove(id, r[1], r[2])
			}
		}
	}
	return inLake.Changes(), nil
}
