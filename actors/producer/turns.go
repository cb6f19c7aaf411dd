package producer

import (
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/persistence/record"
)

// Clients send several batches of a partition one behind the other. While the
// coordinator is asked about the first of them, the partition may learn of the
// transaction by a batch that was on its way to it; the second would then need no
// question, reach the partition before the first, and be refused for its
// sequence. So it waits for its turn.

// turn is what has an order: a producer's batches for a partition.
type turn struct {
	id       partition.ID
	producer int64
}

func (w *Write) turn() turn { return turn{w.ID, record.Batch(w.Batch).ProducerID()} }

// asked is a write with the transaction that its sender named.
type asked struct {
	write Write
	t     *Transaction
}

// turns has an entry for each turn that is taken: those who wait for it.
type turns map[turn][]asked

// wait has w wait when its turn k is taken; otherwise w takes it.
func (s turns) wait(k turn, w *Write, t *Transaction) bool {
	list, taken := s[k]
	if !taken {
		s[k] = nil
		return false
	}
	s[k] = append(list, asked{w.move(), t})
	return true
}
