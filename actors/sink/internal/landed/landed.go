// Package landed remembers which records a lake has, so that a redriven dead letter is written once.
// It is part of the sink's state, and persistence/FORMAT.md describes it.
package landed

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sort"
	"strings"
)

// halfPrefix begins the keys of a Set in a sink's state.
var halfPrefix = [2]string{"landed/new/", "landed/old/"}

// rangesMax bounds each half of a Set, which then takes about 500 kB of the state, or 2 MB if its offsets are hashes.
const rangesMax = 100_000

// Set is offsets by partition, as ranges: one for each partition, and one more after each run of
// dead letters or missing records. When its newer half is full, that replaces the older one. So it has
// at least the last rangesMax ranges. To forget can repeat a record, and cannot lose one.
type Set struct {
	halves  [2]map[string]ranges // the newer first
	count   int                  // of ranges in the newer half
	changed map[string]ranges    // by key in the state
}

// ranges are sorted and do not touch.
type ranges []offsetRange

type offsetRange struct{ first, end int64 }

// Load returns the Set in a sink's state.
func Load(state map[string][]byte) (*Set, error) {
	s := &Set{halves: [2]map[string]ranges{{}, {}}, changed: map[string]ranges{}}
	for key, value := range state {
		for half, prefix := range halfPrefix {
			if partition, ok := strings.CutPrefix(key, prefix); ok {
				list, err := decode(value)
				if err != nil {
					return nil, fmt.Errorf("state %s of the sink: %w", key, err)
				}
				s.put(half, partition, list)
			}
		}
	}
	clear(s.changed)
	return s, nil
}

func (s *Set) put(half int, partition string, list ranges) {
	if half == 0 {
		s.count += len(list) - len(s.halves[0][partition])
	}
	s.changed[halfPrefix[half]+partition] = list
	s.halves[half][partition] = list
	if len(list) == 0 {
		delete(s.halves[half], partition)
	}
}

// Has reports whether the offset is in the Set.
func (s *Set) Has(partition string, offset int64) bool {
	_, newer := s.halves[0][partition].find(offset)
	_, older := s.halves[1][partition].find(offset)
	return newer || older
}

// Add adds the offsets in [first, end).
func (s *Set) Add(partition string, first, end int64) {
	if first >= end {
		return
	}
	if s.count >= rangesMax {
		s.rotate()
	}
	list := s.halves[0][partition]
	from, _ := list.find(first - 1)
	to := from
	for ; to < len(list) && list[to].first <= end; to++ {
		first, end = min(first, list[to].first), max(end, list[to].end)
	}
	s.put(0, partition, slices.Replace(list, from, to, offsetRange{first, end}))
}

func (s *Set) rotate() {
	for partition := range s.halves[1] {
		s.put(1, partition, nil)
	}
	for partition, list := range s.halves[0] {
		s.put(1, partition, list)
		s.put(0, partition, nil)
	}
}

// Remove removes the offsets in [first, end).
func (s *Set) Remove(partition string, first, end int64) {
	for half := range s.halves {
		list := s.halves[half][partition]
		from, _ := list.find(first)
		to := sort.Search(len(list), func(i int) bool { return list[i].first >= end })
		if from < to && first < end {
			rest := ranges{{list[from].first, first}, {end, list[to-1].end}}
			rest = slices.DeleteFunc(rest, func(r offsetRange) bool { return r.first >= r.end })
			s.put(half, partition, slices.Replace(list, from, to, rest...))
		}
	}
}

// Partitions returns those that have offsets in the Set.
func (s *Set) Partitions() []string {
	all := maps.Clone(s.halves[0])
	maps.Copy(all, s.halves[1])
	return slices.Collect(maps.Keys(all))
}

// Changes returns the changes of the state since the last call.
func (s *Set) Changes() map[string][]byte {
	changes := make(map[string][]byte, len(s.changed))
	for key, list := range s.changed {
		changes[key] = list.encode()
	}
	clear(s.changed)
	return changes
}

// find returns the first range that ends after offset, and whether it has it.
func (list ranges) find(offset int64) (int, bool) {
	i := sort.Search(len(list), func(i int) bool { return list[i].end > offset })
	return i, i < len(list) && list[i].first <= offset
}

func (list ranges) encode() []byte {
	if len(list) == 0 {
		return nil
	}
	lengths, at := make([]int64, 0, 2*len(list)), int64(0)
	for _, r := range list {
		lengths = append(lengths, r.first-at, r.end-r.first)
		at = r.end
	}
	text, _ := json.Marshal(lengths) // it always encodes
	return text
}

func decode(text []byte) (list ranges, err error) {
	var lengths []int64
	err = json.Unmarshal(text, &lengths)
	for at := int64(0); len(lengths) >= 2; lengths = lengths[2:] {
		first := at + lengths[0]
		at = first + lengths[1]
		list = append(list, offsetRange{first, at})
	}
	return list, err
}
