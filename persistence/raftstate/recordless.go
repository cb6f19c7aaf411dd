package raftstate

import (
	"slices"

	"github.com/sluicehq/sluice/persistence"
)

// RecordlessEntries are the stored entries without records, by index. The slice is read-only.
func (s *State) RecordlessEntries() []persistence.Entry { return s.others }

// Recordless says whether the stored entry at index holds no records. It does not
// read from the disk.
func (s *State) Recordless(index uint64) bool {
	_, found := slices.BinarySearchFunc(s.others, index, byIndex)
	return found
}
