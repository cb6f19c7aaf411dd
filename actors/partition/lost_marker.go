package partition

import (
	"encoding/binary"
	"fmt"

	"github.com/sluicehq/sluice/internal/repaired"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// A log that has lost its tail on all replicas goes on after an offset gap. A transaction that is
// open there may have lost its abort marker, and must not be committed with its producer's next one.

// lostTail is what a replica knows of such a loss, besides core.blanksTo.
type lostTail struct {
	truncatedAt record.Offset // by the last repair; 0: none
	skippedTo   record.Offset // by this leader, which takes appends before it has applied that gap
}

func (c *core) loadTruncation() error {
	value, _, err := c.log.Get(c.log.StateKey(repaired.Key, repaired.TruncatedSuffix))
	if len(value) == 8 {
		c.lostTail.truncatedAt = record.Offset(binary.BigEndian.Uint64(value))
	}
	return err
}

// noteSkip is called by a new leader whose log ended at end.
func (c *core) noteSkip(end record.Offset) {
	if next := c.member.State().Next(); c.leads && next > end {
		c.lostTail.skippedTo = next
	}
}

// guardAcrossGap refuses more records for a transaction that began before a gap, so that its
// producer aborts. After a repair it also turns a commit marker that may be of a later transaction
// into an abort marker. Other gaps keep theirs: a restore promises acknowledged commits.
func (c *core) guardAcrossGap(b record.Batch, o Origin, now int64) error {
	gapEnd := max(c.blanksTo, c.lostTail.skippedTo)
	if c.view.stable >= gapEnd || gapEnd > c.next || !b.Transactional() {
		return nil
	}
	p, known := c.state.Producer(b.ProducerID())
	if !known || p.TxnFirst < 0 || p.TxnFirst >= gapEnd {
		return nil
	}
	if o == Client {
		return fmt.Errorf("%w: offsets were lost since producer %d began its transaction at %d; abort it", ErrOutOfOrder, p.ID, p.TxnFirst)
	}
	sameTransaction := o == partitionlog.Coordinator && b.ProducerEpoch() == p.Epoch+1
	if !b.Control() || sameTransaction || p.TxnFirst >= c.lostTail.truncatedAt {
		return nil
	}
	marker, err := partitionlog.ParseMarker(b)
	if marker.Commit {
		marker.Commit = false
		copy(b, partitionlog.AppendMarker(nil, p.ID, b.ProducerEpoch(), marker, now)) // coordinators' markers have one size
		c.slog.Warn("aborted a transaction whose outcome a repair may have lost", "partition", c.id.String(), "producer", p.ID, "offset", p.TxnFirst)
	}
	return err
}
