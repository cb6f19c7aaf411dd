package partitionlog

import (
	"fmt"

	"github.com/sluicehq/sluice/persistence/record"
)

// Compaction drops the last batch of an expired producer, and may keep earlier ones. A replica
// that copies such a log learns an outdated sequence, or never learns that the producer existed.

// CheckRelearned validates again a client's batch for a compacted log, which Check has refused as out
// of order. If the producer has expired, the answer is that of a replica that has forgotten it.
// expired says whether one has whose last known batch is at an offset.
func (s *State) CheckRelearned(b record.Batch, refusal error, expired func(record.Offset) bool) error {
	if p := s.newest(b.ProducerID()); p != nil {
		last := p.lastMarker
		if p.count > 0 {
			last = max(last, p.batches[p.count-1].Base)
		}
		ahead := b.ProducerEpoch() > p.epoch || b.BaseSequence() > p.lastSeq()
		if !ahead || s.inUse(p) || !expired(last) {
			return refusal
		}
	}
	if b.Transactional() {
		return fmt.Errorf("%w: producer %d continues with sequence %d", ErrUnknownProducer, b.ProducerID(), b.BaseSequence())
	}
	return nil
}
