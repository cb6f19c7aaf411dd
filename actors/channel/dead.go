package channel

import (
	"encoding/binary"
	"fmt"

	"github.com/sluicehq/sluice/persistence"
)

// deadCount is how many records of a durable channel have ever become dead letters. It is
// written with the cursor, so after a crash it tells them from delivered records.
type deadCount int64

func deadKey(s *Spec) []byte { return s.key("dead") }

func loadDeadCount(s *Spec) (deadCount, error) {
	value, _, err := s.disk.Get(deadKey(s))
	if err != nil {
		return 0, fmt.Errorf("read the dead-letter count of channel %s: %w", s.Name, err)
	}
	n, _ := binary.Uvarint(value) // 0 without the key
	return deadCount(n), nil
}

// add counts records, and makes the new count a part of w.
func (d *deadCount) add(s *Spec, records int, w *persistence.Write) {
	if records > 0 {
		*d += deadCount(records)
		w.Sets = append(w.Sets, persistence.KV{Key: deadKey(s), Value: binary.AppendUvarint(nil, uint64(*d))})
	}
}
