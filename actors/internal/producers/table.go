// Package producers owns what a replica of a partition knows of its producers: their sequences and
// transactions, the memory for those, and the checks of a new batch. A transaction coordinator
// adds a MarkerHint for these checks.
package producers

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/membudget"
	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// Table is the state of a replica's producers, with its leader epochs. It outlives a restart of the actor.
//
//   - Only the actor's goroutine changes it, with Mu held; that goroutine may read without.
//   - State knows every committed batch that was applied, and in a leader also those on their way.
//   - Whoever commits batches to State calls Settle before it unlocks; whoever replaces it, Account.
type Table struct {
	ID     fmt.Stringer
	Logger *slog.Logger

	Mu     sync.RWMutex
	State  *partitionlog.State
	memory memory

	refusals refusals
}

// Proposed takes note of a batch that is in the log, and not known to be
// committed. Of one with records its header will do.
func (t *Table) Proposed(base record.Offset, b record.Batch, now int64) {
	t.Mu.Lock()
	defer t.Mu.Unlock()
	t.State.Propose(base, b, now)
}

// DropProposed forgets the batches that are not known to be committed.
func (t *Table) DropProposed() {
	t.Mu.Lock()
	defer t.Mu.Unlock()
	t.State.DropProposed()
}

// BeginEpoch notes the offset at which a leader epoch begins.
func (t *Table) BeginEpoch(epoch int32, start record.Offset) {
	t.Mu.Lock()
	defer t.Mu.Unlock()
	t.State.BeginEpoch(epoch, start)
}

// EpochAt is the epoch of the record at o, -1 where it is not known.
func (t *Table) EpochAt(o record.Offset) int32 {
	t.Mu.RLock()
	defer t.Mu.RUnlock()
	return t.State.EpochAt(o)
}

// DropAborted forgets the aborted transactions with these markers.
func (t *Table) DropAborted(markers []record.Offset) {
	t.Mu.Lock()
	defer t.Mu.Unlock()
	t.State.DropAborted(markers)
}

// Aborted lists the aborted transactions that overlap [from, to).
func (t *Table) Aborted(from, to record.Offset) []partitionlog.Aborted {
	t.Mu.RLock()
	defer t.Mu.RUnlock()
	return t.State.Aborted(from, to)
}

// Producer returns what is known of one.
func (t *Table) Producer(id int64) (partitionlog.Producer, bool) {
	t.Mu.RLock()
	defer t.Mu.RUnlock()
	return t.State.Producer(id)
}

// Expire forgets producers that have been silent for so long.
func (t *Table) Expire(now int64, after time.Duration) {
	t.Mu.Lock()
	defer t.Mu.Unlock()
	period.ProducerExpiry.FiredIf(t.State.Expire(now, after) > 0)
	t.refusals.expire()
	t.Account()
}

// Pardon takes all producers for heard now.
func (t *Table) Pardon(now int64) {
	t.Mu.Lock()
	defer t.Mu.Unlock()
	t.State.Pardon(now)
}

// Memory for producers is bounded by admission alone: a leader without room refuses new
// producers, and no replica forgets one early. So every replica knows what the log says, and
// a retry is recognised by whichever leads.

// ErrTooMany answers the first batch of a producer for whose state there is no room.
var ErrTooMany = errors.New("no memory for another producer")

const (
	// producerBytesMax bounds one partition, so that its snapshot fits into a frame between nodes.
	producerBytesMax = 5 << 20
	// A partition with over a 32nd of the pool gets only largeShare of it: the rest is for the others.
	largeShare = 7.0 / 8
	// reorderMillis is how long after a refusal the batches sent behind the refused one may arrive.
	reorderMillis = 30_000
)

// memory is a replica's part of the node's pool for producer state. It is guarded by Table.Mu.
type memory struct {
	pool      *membudget.Pool // nil: no limit but producerBytesMax
	lease     membudget.Lease
	bytes     int64
	refusedAt int64 // ms since the epoch
}

// UsePool has the table take its memory from pool, until Release. It precedes any other use.
func (t *Table) UsePool(pool *membudget.Pool) { t.memory = memory{pool: pool, lease: pool.Lease()} }

// Release gives the memory back.
func (t *Table) Release() { t.memory.lease.Release() }

// Settle follows a commit, with Mu held. A mirror that is copying cannot refuse a producer, and needs
// only those with open transactions, so it drops the others in place of admission.
func (t *Table) Settle(copying bool) {
	if t.State.ProducerBytes() == t.memory.bytes {
		return
	}
	if t.State.ProducerBytes() > producerBytesMax/4 && copying {
		t.State.Expire(math.MaxInt64, 0)
	}
	t.Account()
}

// Account brings the lease up to date, with Mu held. The fuller the pool, the sooner producers are packed.
func (t *Table) Account() {
	m := &t.memory
	t.State.PackAbove(m.pool.Room(largeShare) / 64)
	if bytes := t.State.ProducerBytes(); bytes != m.bytes {
		m.bytes = bytes
		m.lease.Resize(bytes)
	}
}

// admitProducer refuses a client's batch that would add a producer for which there is no room.
func (t *Table) admitProducer(b record.Batch, now int64) error {
	if b.ProducerID() < 0 || t.State.Knows(b.ProducerID()) {
		return nil
	}
	m := &t.memory
	if t.hasRoom() || t.packedToFit() {
		// An unknown producer may begin at any sequence. One whose first batch was just
		// refused must not begin with its second.
		if b.BaseSequence() == 0 || now < m.refusedAt || now-m.refusedAt > reorderMillis {
			return nil
		}
		return fmt.Errorf("%w a moment ago; retry the batches in order", ErrTooMany)
	}
	m.refusedAt = now
	remedy := "raise --memory-budget"
	if m.bytes >= producerBytesMax {
		remedy = "add partitions"
	}
	err := fmt.Errorf("%w: the partition remembers %d; reuse producers, lower producer.id.expiration.ms or %s", ErrTooMany, t.State.ProducerCount(), remedy)
	if m.pool.Refused() {
		t.Logger.Warn("refusing new producers", "partition", t.ID.String(), "err", err)
	}
	return err
}

func (t *Table) packedToFit() bool {
	t.State.PackAbove(0)
	t.Account()
	return t.hasRoom()
}

func (t *Table) hasRoom() bool {
	m := &t.memory
	small := m.bytes <= m.pool.Limit()/32
	return m.bytes < producerBytesMax && (m.pool.Room(largeShare) > 0 || small && m.pool.Room(1) > 0)
}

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
