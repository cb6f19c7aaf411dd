package producer

import (
	"slices"

	"github.com/sluicehq/sluice/internal/testing/serial"
)

// Producer orders and appends batches as the actor does, for tests without an
// actor system. It is safe for concurrent use.
type Producer struct {
	queue serial.Queue
	order sequencer
}

// New makes a producer.
func New(e Env) *Producer {
	p := new(Producer)
	p.order = sequencer{env: e, reply: func(m verified) {
		p.queue.Do(func() { m.verification.answered(m.codes) })
	}}
	return p
}

// Append hands the writes over, each to its partition. t is nil where none of
// them is transactional. Every Done is called.
func (p *Producer) Append(writes []Write, t *Transaction) {
	writes = slices.Clone(writes)
	p.queue.Do(func() {
		p.order.take(writes)
		p.order.append(t)
	})
}
