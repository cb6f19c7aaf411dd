package raftstate

import "slices"

// Recordless says whether the stored entry at index holds no records. It does not
// read from the disk.
func (s *State) Recordless(index uint64) bool {
	_, found := slices.BinarySearchFunc(s.others, index, byIndex)
	return found
}
