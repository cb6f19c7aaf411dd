package persistence

import (
	"errors"
	"fmt"

	"github.com/sluicehq/sluice/persistence/record"
)

// Corrupt flips one stored bit of the batch that holds offset, for fault injection. It tells
// nobody: the next read of the batch fails its checksum. A damaged batch is an error.
func (l *Log) Corrupt(offset record.Offset) error {
	if err := errors.Join(l.queue.flushLazy(), l.queue.checkpoint(nil)); err != nil {
		return err
	}
	l.editor.mu.Lock()
	defer l.editor.mu.Unlock()
	edit := l.beginEdit()
	// Twice would flip the bit back.
	if _, intact, err := l.scrubOnce(offset, offset+1, 1); err != nil {
		return err
	} else if intact == 0 || offset < l.Start() {
		return fmt.Errorf("log %s has no record at offset %d", l.name, offset)
	}
	e, kv, err := l.entryAt(offset)
	if e.at.Segment != 0 {
		err = l.segsOf(e.at.Segment).Corrupt(e.at)
	} else if kv.Key != nil {
		kv.Value[len(kv.Value)-1] ^= 1
		err = edit.commit(nil, kv)
	}
	if err != nil {
		return fmt.Errorf("corrupt offset %d of log %s: %w", offset, l.name, err)
	}
	if _, _, err := l.scrubOnce(offset, offset+1, 1); err == nil {
		return fmt.Errorf("the batch at offset %d of log %s was moved meanwhile, and is intact; try again", offset, l.name)
	}
	return nil
}
