package topicreader

import (
	"encoding/json"
	"errors"
	"fmt"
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
	// Snapshot says that Set is the whole state. Otherwise a null value deletes its key.
	Snapshot bool              `json:"snapshot,omitempty"`
	Set      map[string][]byte `json:"set,omitempty"`
}

const entryVersion = 1

// journalState is the result of applying the entries of a state topic in order. Whether
// an entry counts depends only on those before it, so all nodes agree.
type journalState struct {
	values     map[string][]byte
	epoch, seq int64
	next       int64 // offset after the last entry applied; 0 before the first
	tailBytes  int   // of the entries after the last snapshot
	fullBytes  int   // of the last snapshot
}

func (s *journalState) apply(offset int64, value []byte) error {
	var e entry
	if err := json.Unmarshal(value, &e); err != nil || e.Version < 1 {
		return fmt.Errorf("offset %d was not written by sluice; nothing else may produce to this topic", offset)
	}
	if e.Version > entryVersion {
		return fmt.Errorf("offset %d has format %d, from a newer sluice; upgrade this node", offset, e.Version)
	}
	if s.next == 0 && offset > 0 {
		// The topic is only ever trimmed to a snapshot that counted.
		if !e.Snapshot {
			return errors.New("its first records were deleted, so the committed positions are unknown")
		}
		s.epoch, s.seq = e.Epoch, e.Seq-1
	}
	s.next, s.tailBytes = offset+1, s.tailBytes+len(value)
	if e.Claim {
		s.epoch, s.seq = offset, 0
		return nil
	}
	if e.Epoch != s.epoch || e.Seq != s.seq+1 {
		return nil // from a fenced owner
	}
	s.seq++
	if e.Snapshot {
		clear(s.values)
		s.tailBytes, s.fullBytes = 0, len(value)
	}
	merge(s.values, e.Set)
	return nil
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
