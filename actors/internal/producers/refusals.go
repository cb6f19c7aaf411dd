package producers

import (
	"fmt"
	"sync"

	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// An unknown producer may begin at any sequence: it may have expired, or come from another cluster. So
// if its first batch is refused, the one that it has sent behind would pass. The first could then never
// be written, and librdkafka takes the second's acknowledgement for that of both.

// refusalsMax bounds the producers whose refusals one partition remembers.
const refusalsMax = 1024

// refusals has the earliest batch of each producer that was refused lately.
// Its lock is taken last.
type refusals struct {
	mu   sync.Mutex
	byID map[int64]refusal
}

type refusal struct {
	epoch    int16
	sequence int32
	old      bool // the next Table.Expire drops it
}

// precedes reports whether b may have been sent behind the refused batch.
func (r refusal) precedes(b record.Batch) bool {
	return r.epoch == b.ProducerEpoch() && r.sequence < b.BaseSequence()
}

// Refused takes note of a client's batch that may not be in the log. Any goroutine may call it, without Mu.
func (t *Table) Refused(b record.Batch) {
	if len(b) < record.HeaderSize || b.ProducerID() < 0 || b.BaseSequence() < 0 || b.Transactional() {
		return
	}
	r := &t.refusals
	r.mu.Lock()
	defer r.mu.Unlock()
	earlier, noted := r.byID[b.ProducerID()]
	if noted && earlier.precedes(b) {
		return
	}
	if !noted && len(r.byID) == refusalsMax {
		for id := range r.byID { // any, since most are of producers that the partition knows
			delete(r.byID, id)
			break
		}
	}
	if r.byID == nil {
		r.byID = map[int64]refusal{}
	}
	r.byID[b.ProducerID()] = refusal{epoch: b.ProducerEpoch(), sequence: b.BaseSequence()}
}

// checkOvertaking refuses the batch of an unknown producer that was sent behind a refused one.
func (t *Table) checkOvertaking(b record.Batch) error {
	if b.ProducerID() < 0 || t.State.Knows(b.ProducerID()) {
		return nil
	}
	r := &t.refusals
	r.mu.Lock()
	defer r.mu.Unlock()
	earlier, noted := r.byID[b.ProducerID()]
	if noted && earlier.precedes(b) {
		return fmt.Errorf("%w: producer %d sent sequence %d, expected %d", partitionlog.ErrOutOfOrder, b.ProducerID(), b.BaseSequence(), earlier.sequence)
	}
	return nil
}

// expire drops the refusals from before its last call.
func (r *refusals) expire() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for id, x := range r.byID {
		if x.old {
			delete(r.byID, id)
		} else {
			x.old = true
			r.byID[id] = x
		}
	}
	if len(r.byID) == 0 {
		r.byID = nil
	}
}
