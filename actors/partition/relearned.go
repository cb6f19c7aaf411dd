package partition

import (
	"encoding/binary"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

var blanksKey = stateKey{persistence.KeySnapshot, 'b'}

// encodeBlanks is needed because a start does not apply the batches below the state snapshot again.
func (c *core) encodeBlanks() []byte {
	if c.blanksTo == 0 {
		return nil
	}
	return binary.BigEndian.AppendUint64(nil, uint64(c.blanksTo))
}

func (c *core) restoreBlanks(*partitionlog.Index, record.Offset) error {
	value, _, err := c.log.Get(blanksKey.in(c.log))
	if len(value) == 8 {
		stored := min(record.Offset(binary.BigEndian.Uint64(value)), c.log.Next())
		c.blanksTo = max(c.blanksTo, stored) // the replay may have found later ones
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
