package topicreader

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strings"
)

// entry is the JSON value of a record in the state topic. It is stored state:
// persistence/FORMAT.md describes it.
type entry struct {
	Version int `json:"v"`
	// Claim makes its writer the owner. The record's offset is the new epoch.
	Claim bool `json:"claim,omitempty"`
	// Any other entry counts only if it has the current epoch and the next sequence number.
	Epoch int64 `json:"epoch,omitempty"`
	Seq   int64 `json:"seq,omitempty"`
	// Previous, in the first commit of an epoch, is the offset of the last entry that counted before it.
	Previous int64 `json:"previous,omitempty"`
	// Snapshot says that Set is the whole state. Otherwise a null value deletes its key.
	Snapshot bool              `json:"snapshot,omitempty"`
	Set      map[string][]byte `json:"set,omitempty"`
	// More says that Set goes on in the next entry. They count together, with the last one.
	More bool `json:"more,omitempty"`
}

const (
	entryVersion = 1
	// splitVersion is that of an entry with More, so that a reader of entryVersion alone refuses it and applies no part.
	splitVersion = 2
)

// split divides e into entries of at most about limit bytes, if it is larger.
func (e entry) split(limit int) (parts []entry) {
	whole, size := e.Set, 0
	e.Set = map[string][]byte{}
	for key, value := range whole {
		encoded := len(key) + len(value)*4/3 + len(`"":"====",`)
		if size > 0 && size+encoded > limit {
			parts = append(parts, e)
			parts[len(parts)-1].More = true
			e.Seq, e.Set, size = e.Seq+1, map[string][]byte{}, 0
		}
		e.Set[key] = value
		size += encoded
	}
	return append(parts, e)
}

// journalState is the result of applying the entries of a state topic in order. Whether
// an entry counts depends only on those before it, so all nodes agree.
type journalState struct {
	values     map[string][]byte
	epoch, seq int64
	next       int64 // offset after the last entry applied; 0 before the first
	tailBytes  int   // of the entries after the last snapshot
	fullBytes  int   // of the last snapshot
	delivered  bool  // a position has moved together with a sink's state
	counted    int64 // offset of the last entry that counted, other than a claim
	// gapBefore is an offset before which an entry is missing, unless a snapshot has counted since; or 0.
	gapBefore int64

	parts      map[string][]byte // of the entries with More since the last one without
	partBytes  int
	incomplete bool // the topic begins with those
}

func (s *journalState) apply(offset int64, value []byte) error {
	var e entry
	if err := json.Unmarshal(value, &e); err != nil || e.Version < 1 {
		return fmt.Errorf("offset %d was not written by sluice; nothing else may produce to this topic", offset)
	}
	if e.Version > splitVersion {
		return fmt.Errorf("offset %d has format %d, from a newer sluice; upgrade this node", offset, e.Version)
	}
	if s.next == 0 && offset > 0 {
		// The topic is only ever trimmed to a snapshot that counted.
		if !e.Snapshot {
			return errors.New("its first records were deleted, so the committed positions are unknown")
		}
		s.epoch, s.seq = e.Epoch, e.Seq-1
		s.incomplete = true
	}
	s.next, s.tailBytes = offset+1, s.tailBytes+len(value)
	if e.Claim {
		if s.incomplete {
			return errors.New("it begins with only a part of a snapshot, so the committed positions are unknown")
		}
		s.epoch, s.seq = offset, 0
		s.parts, s.partBytes = nil, 0
		return nil
	}
	if s.followsGap(e) {
		s.gapBefore = cmp.Or(s.gapBefore, offset)
	}
	if e.Epoch != s.epoch || e.Seq != s.seq+1 {
		return nil // from a fenced owner, or after a gap
	}
	s.seq++
	s.counted = offset
	if s.parts == nil {
		s.parts = map[string][]byte{}
	}
	maps.Copy(s.parts, e.Set)
	s.partBytes += len(value)
	if e.More {
		return nil
	}
	s.delivered = s.delivered || s.delivers(s.parts)
	if e.Snapshot {
		clear(s.values)
		s.gapBefore = 0
		s.tailBytes, s.fullBytes = 0, s.partBytes
	}
	merge(s.values, s.parts)
	s.parts, s.partBytes, s.incomplete = nil, 0, false
	return nil
}

// followsGap reports whether the writer of e had seen an entry that the topic now lacks.
func (s *journalState) followsGap(e entry) bool {
	return e.Epoch > s.epoch || e.Epoch == s.epoch && (e.Seq > s.seq+1 || e.Previous > s.counted)
}

// delivers tells a lake's commit from one that only says where to start, or passes over a gap.
func (s *journalState) delivers(changes map[string][]byte) bool {
	moves, ofSink := false, s.incomplete // what preceded the snapshot is unknown
	for key := range changes {
		moves = moves || strings.HasPrefix(key, "offset/") && offsetIn(changes, key) > offsetIn(s.values, key)
		ofSink = ofSink || key == stampKey || strings.HasPrefix(key, sinkPrefix)
	}
	return moves && ofSink
}

// sizes returns the bytes of all keys and values, before and after changes.
func (s *journalState) sizes(changes map[string][]byte) (before, after int) {
	for key, value := range s.values {
		before += len(key) + len(value)
		if _, changed := changes[key]; !changed {
			after += len(key) + len(value)
		}
	}
	for key, value := range changes {
		if value != nil {
			after += len(key) + len(value)
		}
	}
	return before, after
}

func merge(values, changes map[string][]byte) {
	for key, value := range changes {
		if value == nil {
			delete(values, key)
		} else {
			values[key] = value
		}
	}
}

func isClaim(value []byte) bool {
	var e entry
	return json.Unmarshal(value, &e) == nil && e.Claim
}
