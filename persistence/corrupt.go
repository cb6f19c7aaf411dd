package persistence

import (
	"bytes"
	"fmt"

	"github.com/sluicehq/sluice/persistence/record"
)

// Corrupt flips one stored bit of the batch that holds offset, for fault injection. It tells
// nobody: the next read of the batch fails its checksum. A damaged batch is an error.
func (l *Log) Corrupt(offset record.Offset) error {
	if err := l.queue.flushLazy(); err != nil {
		return err
	}
	// Twice would flip the bit back.
	if _, intact, err := l.scrubOnce(offset, offset+1, 1); err != nil {
		return err
	} else if intact == 0 || offset < l.Start() {
		return fmt.Errorf("log %s has no record at offset %d", l.name, offset)
	}
	var flip func() error
	err := l.scanStored(l.gen.Load(), offset, func(k, v []byte) error {
		e, _, err := decodeEntry(k, v)
		if err != nil {
			return err
		}
		flip = func() error { return l.segsOf(e.at.Segment).Corrupt(e.at) }
		if e.at.Segment == 0 {
			sw := swap{key: bytes.Clone(k), old: bytes.Clone(v), value: bytes.Clone(v)}
			sw.value[len(v)-1] ^= 1
			flip = func() error { return l.queue.Do(&Write{swaps: []swap{sw}}) }
		}
		return errStop
	})
	if flip != nil {
		err = flip()
	}
	if err != nil {
		return fmt.Errorf("corrupt offset %d of log %s: %w", offset, l.name, err)
	}
	if _, _, err := l.scrubOnce(offset, offset+1, 1); err == nil {
		return fmt.Errorf("the batch at offset %d of log %s was moved meanwhile, and is intact; try again", offset, l.name)
	}
	return nil
}
