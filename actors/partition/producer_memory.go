package partition

import (
	"errors"
	"fmt"

	"github.com/sluicehq/sluice/internal/membudget"
	"github.com/sluicehq/sluice/persistence/record"
)

// Memory for producers is bounded by admission alone: a leader without room refuses new
// producers, and no replica forgets one early. So every replica knows what the log says, and
// a retry is recognised by whichever leads.

// ErrTooManyProducers answers the first batch of a producer for whose state there is no room.
var ErrTooManyProducers = errors.New("no memory for another producer")

const (
	// producerBytesMax bounds one partition, so that its snapshot fits into a frame between nodes.
	producerBytesMax = 5 << 20
	// A partition with over a 32nd of the pool gets only largeShare of it: the rest is for the others.
	largeShare = 7.0 / 8
	// reorderMillis is how long after a refusal the batches sent behind the refused one may arrive.
	reorderMillis = 30_000
	// describedMax bounds the producers that are listed for a partition.
	describedMax = 10_000
)

// producerMemory is a replica's part of the node's pool for producer state. It is guarded by stateMu.
type producerMemory struct {
	pool      *membudget.Pool // nil: no limit but producerBytesMax
	lease     membudget.Lease
	bytes     int64
	refusedAt int64 // ms since the epoch
}

// accountProducers brings the lease up to date. The fuller the pool, the sooner producers are packed.
func (s *shared) accountProducers() {
	m := &s.memory
	s.state.PackAbove(m.pool.Room(largeShare) / 64)
	if bytes := s.state.ProducerBytes(); bytes != m.bytes {
		m.bytes = bytes
		m.lease.Resize(bytes)
	}
}

// admitProducer refuses a client's batch that would add a producer for which there is no room.
func (s *shared) admitProducer(b record.Batch, now int64) error {
	if b.ProducerID() < 0 || s.state.Knows(b.ProducerID()) {
		return nil
	}
	m := &s.memory
	if s.hasRoom() || s.packedToFit() {
		// An unknown producer may begin at any sequence. One whose first batch was just
		// refused must not begin with its second.
		if b.BaseSequence() == 0 || now < m.refusedAt || now-m.refusedAt > reorderMillis {
			return nil
		}
		return fmt.Errorf("%w a moment ago; retry the batches in order", ErrTooManyProducers)
	}
	m.refusedAt = now
	remedy := "raise --memory-budget"
	if m.bytes >= producerBytesMax {
		remedy = "add partitions"
	}
	err := fmt.Errorf("%w: the partition remembers %d; reuse producers, lower producer.id.expiration.ms or %s", ErrTooManyProducers, s.state.ProducerCount(), remedy)
	if m.pool.Refused() {
		s.slog.Warn("refusing new producers", "partition", s.id.String(), "err", err)
	}
	return err
}

func (s *shared) packedToFit() bool {
	s.state.PackAbove(0)
	s.accountProducers()
	return s.hasRoom()
}

func (s *shared) hasRoom() bool {
	m := &s.memory
	small := m.bytes <= m.pool.Limit()/32
	return m.bytes < producerBytesMax && (m.pool.Room(largeShare) > 0 || small && m.pool.Room(1) > 0)
}
