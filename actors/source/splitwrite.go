package source

import "github.com/sluicehq/sluice/persistence"

// The store takes 1 MiB in one write and counts some overhead for each change.
const (
	splitWriteBytes = 512 << 10
	changeOverhead  = 128
)

// splitWrite sends any number of changes to the store, in order, in writes that it
// takes. What lies between two boundaries is written atomically.
type splitWrite struct {
	write   func(*persistence.Write) error
	pending persistence.Write
	bytes   int
	err     error // the first; nothing is written after it
}

func (w *splitWrite) set(key, value []byte) {
	w.pending.Sets = append(w.pending.Sets, persistence.KV{Key: key, Value: value})
	w.bytes += len(key) + len(value) + changeOverhead
}

func (w *splitWrite) delete(key []byte) {
	w.pending.Deletes = append(w.pending.Deletes, key)
	w.bytes += len(key) + changeOverhead
}

// boundary marks a place where a write may end.
func (w *splitWrite) boundary() {
	if w.bytes >= splitWriteBytes {
		_ = w.flush() // kept for the last flush
	}
}

func (w *splitWrite) flush() error {
	if w.err == nil && w.bytes > 0 {
		w.err = w.write(&persistence.Write{Sets: w.pending.Sets, Deletes: w.pending.Deletes})
	}
	w.pending.Sets, w.pending.Deletes, w.bytes = nil, nil, 0
	return w.err
}
