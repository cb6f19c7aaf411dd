package batchio

import (
	"errors"
	"fmt"

	"github.com/sluicehq/sluice/persistence/internal/index"
	"github.com/sluicehq/sluice/persistence/record"
)

// Corrupt implements persistence.Log.Corrupt.
func Corrupt(l *index.Log, offset record.Offset) error {
	if err := errors.Join(l.Queue.FlushLazy(), l.Queue.Checkpoint(nil)); err != nil {
		return err
	}
	l.Editor.Lock()
	defer l.Editor.Unlock()
	edit := l.BeginEdit()
	// Twice would flip the bit back.
	if _, intact, err := scrubOnce(l, offset, offset+1, 1); err != nil {
		return err
	} else if intact == 0 || offset < l.Start() {
		return fmt.Errorf("log %s has no record at offset %d", l.Name, offset)
	}
	e, kv, err := l.EntryAt(offset)
	if e.At.Segment != 0 {
		err = l.SegsOf(e.At.Segment).Corrupt(e.At)
	} else if kv.Key != nil {
		kv.Value[len(kv.Value)-1] ^= 1
		err = edit.Commit(nil, kv)
	}
	if err != nil {
		return fmt.Errorf("corrupt offset %d of log %s: %w", offset, l.Name, err)
	}
	if _, _, err := scrubOnce(l, offset, offset+1, 1); err == nil {
		return fmt.Errorf("the batch at offset %d of log %s was moved meanwhile, and is intact; try again", offset, l.Name)
	}
	return nil
}
