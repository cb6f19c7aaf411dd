package tierstore

import "errors"

// ErrReplaced ends a trim or sweep whose files an upload has begun to replace. It can be repeated afterwards.
var ErrReplaced = errors.New("the partition's files are being replaced")

// Exclusive runs step with a current Writer of a partition, between two of its uploads.
//
// Trims, sweeps and merges use it for their short steps, and do all that grows with the tier while uploads
// go on. They must not overlap each other, so between two steps the tier only grows at its end, or
// has its Head's start moved.
type Exclusive func(step func(*Writer) error) error

// loaded runs step once the Writer has its manifest.
func (lock Exclusive) loaded(step func(*Writer) error) error {
	return lock(func(w *Writer) error {
		if err := w.load(); err != nil {
			return err
		}
		return step(w)
	})
}

// snapshot is what a Writer knew during a step. It stays valid after that.
type snapshot struct {
	Reader
	current *Manifest
	leader  Leader
	log     Log
}

func (w *Writer) snapshot() snapshot { return snapshot{w.Reader, w.current, w.leader, w.log} }

func (lock Exclusive) snapshot() (s snapshot, err error) {
	err = lock.loaded(func(w *Writer) error {
		s = w.snapshot()
		return nil
	})
	return s, err
}
