package index

import (
	"cmp"
	"slices"
	"sync"

	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/record"
)

// Memory has the batches that are acknowledged and not yet in Badger. They ascend, and so do
// the numbers of the bundles that will commit them. An element never changes: readers keep slices.
type Memory struct {
	mu      sync.Mutex // no other lock is taken under it
	entries []layout.Entry
	bundles []uint64 // of each entry
}

// Acknowledge shows e to readers before Badger has it from the bundle with this number.
func (l *Log) Acknowledge(e layout.Entry, bundle uint64) {
	m := &l.Memory
	m.mu.Lock()
	defer m.mu.Unlock()
	if e.Cut { // the bundles bring the losers to Badger, and the cut takes them away again
		n, _ := slices.BinarySearchFunc(m.entries, e.Base, func(e layout.Entry, o record.Offset) int { return cmp.Compare(e.Base, o) })
		m.entries, m.bundles = slices.Clip(m.entries[:n]), slices.Clip(m.bundles[:n])
	}
	if e.Records() {
		m.entries, m.bundles = append(m.entries, e), append(m.bundles, bundle)
	}
	l.Ends(e)
	if e.Cut {
		l.Cuts.number.Add(2) // whoever reads meanwhile looks again
	}
}

// Forget drops the entries of the bundles up to this one: Badger has them.
func (m *Memory) Forget(bundle uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if n, _ := slices.BinarySearch(m.bundles, bundle+1); n > 0 {
		m.entries = append([]layout.Entry(nil), m.entries[n:]...)
		m.bundles = append([]uint64(nil), m.bundles[n:]...)
	}
}

// From returns the first n entries that end at from or behind it.
func (m *Memory) From(from record.Offset, n int) []layout.Entry {
	m.mu.Lock()
	defer m.mu.Unlock()
	i, _ := slices.BinarySearchFunc(m.entries, from, func(e layout.Entry, o record.Offset) int { return cmp.Compare(e.Last, o) })
	rest := m.entries[i:]
	return slices.Clip(rest[:min(n, len(rest))])
}
