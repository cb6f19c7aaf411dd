package persistence

import (
	"bytes"
	"encoding/binary"
	"maps"
	"slices"
	"sync"

	"github.com/sluicehq/sluice/persistence/internal/keys"
)

// intervalSet holds the logs with interval fsync, so that a write finds those it touches without
// looking at all of them. writeQueue.mu guards it.
type intervalSet struct {
	all   []*Log
	byGID map[uint32]*Log
	// foreign have state outside their own keys. They are channels, and few.
	foreign []*Log
}

// add lists l, or notes that its state prefixes have changed.
func (s *intervalSet) add(l *Log) {
	if s.byGID == nil {
		s.byGID = map[uint32]*Log{}
	}
	if s.byGID[l.index.GID] != l {
		s.byGID[l.index.GID], s.all = l, append(s.all, l)
	}
	own := keys.Log(l.index.GID, 0)[:keys.LogPrefixBytes]
	if slices.ContainsFunc(l.appends.state, func(p []byte) bool { return !bytes.HasPrefix(p, own) }) && !slices.Contains(s.foreign, l) {
		s.foreign = append(s.foreign, l)
	}
}

func (s *intervalSet) remove(l *Log) {
	if s.byGID[l.index.GID] == l {
		is := func(o *Log) bool { return o == l }
		delete(s.byGID, l.index.GID)
		s.all, s.foreign = slices.DeleteFunc(s.all, is), slices.DeleteFunc(s.foreign, is)
	}
}

// owners calls fn, perhaps more than once, for each log whose state w changes.
func (s *intervalSet) owners(w *Write, fn func(*Log)) {
	var last *Log
	look := func(key []byte) {
		if len(key) < keys.LogPrefixBytes || key[0] != keys.SpaceLog {
			return
		}
		if l := s.byGID[binary.BigEndian.Uint32(key[1:])]; l != nil && l != last {
			if last = l; l.appends.ownsAny(w) {
				fn(l)
			}
		}
	}
	for i := range w.Sets {
		look(w.Sets[i].Key)
	}
	for _, key := range w.Deletes {
		look(key)
	}
	for _, l := range s.foreign {
		if l.appends.ownsAny(w) {
			fn(l)
		}
	}
}

// unflushedSet holds the logs that have acknowledged what Badger does not have yet.
type unflushedSet struct {
	mu   sync.Mutex // no other lock is taken under it
	logs map[*Log]struct{}
}

func (s *unflushedSet) add(l *Log) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.logs == nil {
		s.logs = map[*Log]struct{}{}
	}
	s.logs[l] = struct{}{}
}

func (s *unflushedSet) remove(l *Log) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if delete(s.logs, l); len(s.logs) == 0 {
		s.logs = nil
	}
}

func (s *unflushedSet) list() []*Log {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.logs))
}
