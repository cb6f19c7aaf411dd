package producers

import (
	"fmt"

	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// Inquiry is the origin of a coordinator's question whether a partition has all records of a
// transaction. The question is a marker that is never written. It is answered like a duplicate, with
// the transaction's first offset or -1, or refused with ErrTxnState if records may be lost.
const Inquiry partitionlog.Origin = 64

// NewInquiry asks about a transaction that began ageMillis ago. An age needs no common clock.
func NewInquiry(producer int64, epoch int16, ageMillis int64) []byte {
	return partitionlog.AppendMarker(nil, producer, epoch, partitionlog.Marker{}, ageMillis)
}

func (c *Checker) answer(inquiry record.Batch, now int64) (first record.Offset, err error) {
	p, known := c.Table.State.Producer(inquiry.ProducerID())
	if !known {
		p.TxnFirst = -1
	}
	gapEnd := max(c.blanksTo, c.SkippedTo, c.LastGapEnd())
	acrossGap := gapEnd > 0 && now-c.GapKnownAt <= inquiry.MaxTimestamp()
	var lost bool
	switch {
	case p.TxnFirst < 0: // it may also have written nothing here
		lost = acrossGap
	case p.TxnFirst < gapEnd || p.Epoch != inquiry.ProducerEpoch():
		lost = true
	case acrossGap: // sequences show that no batch is missing, but a group's offsets have none
		previous, err := c.markerAt(p.LastMarker())
		if err != nil {
			return NoRepeat, err
		}
		lost = p.LastSeq() < 0 || isRecoverysAbort(previous, p.Epoch)
	}
	if lost {
		return NoRepeat, fmt.Errorf("%w: the transaction of producer %d may have lost records below offset %d", partitionlog.ErrTxnState, inquiry.ProducerID(), gapEnd)
	}
	return p.TxnFirst, nil
}

// isRecoverysAbort reports whether a repair or a restore may have written marker, which may be nil.
// They abort what is open without telling its producer, and know no coordinator epoch.
func isRecoverysAbort(marker record.Batch, epoch int16) bool {
	if marker == nil || marker.ProducerEpoch() != epoch {
		return false
	}
	m, err := partitionlog.ParseMarker(marker)
	return err == nil && !m.Commit && m.CoordinatorEpoch == 0
}
