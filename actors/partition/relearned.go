package partition

import (
	"encoding/binary"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

func (c *core) blanksKey() []byte { return c.log.StateKey(persistence.KeySnapshot, 'b') }

// storedBlanks is set with a state snapshot, since a start does not apply the batches below that again.
func (c *core) storedBlanks() []persistence.KV {
	if c.blanksTo == 0 {
		return nil
	}
	return []persistence.KV{{Key: c.blanksKey(), Value: binary.BigEndian.AppendUint64(nil, uint64(c.blanksTo))}}
}

func (c *core) restoreBlanks() error {
	value, _, err := c.log.Get(c.blanksKey())
	if len(value) == 8 {
		c.blanksTo = min(record.Offset(binary.BigEndian.Uint64(value)), c.log.Next())
	}
	return err
}

// compactedTo is the offset below which batches may have been dropped, by the compaction of this
// log or of the one that it was copied from.
func (c *core) compactedTo() record.Offset {
	if !c.config.Load().Compact {
		return c.log.Rewritten() // its blanks are those of a restore or a repair
	}
	return max(c.log.Rewritten(), c.blanksTo)
}

// expiredAt says whether a producer whose last known batch is at last may have expired on another
// replica, and lost later batches there. Only the timestamp tells how old a copied batch is.
func (c *core) expiredAt(last record.Offset) bool {
	if c.producerExpiry == nil || last >= c.compactedTo() {
		return false
	}
	e, ok, err := c.log.Find(max(last, c.log.Start()))
	return err == nil && ok && c.now-e.MaxTime > c.producerExpiry().Milliseconds()
}
