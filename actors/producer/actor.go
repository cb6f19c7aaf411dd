package producer

import (
	"fmt"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/internal/clientstats"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/persistence/record"
)

// clientActor appends the batches of one client in the order they were sent.
// It keeps nothing durable: partitions recognise the batches that a client
// sends again after it has reconnected.
type clientActor struct {
	// order has every write that has neither reached a partition nor failed. Only the actor uses it.
	order sequencer
	stats *clientstats.Stats // also read by the actor tree, from other goroutines
	ended func(reason error) // Spec.Ended
}

// Receive is the table of contents of the actor.
func (a *clientActor) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case Produce:
		a.produce(m)
	case verified:
		m.verification.answered(m.codes)
	}
}

func (a *clientActor) produce(m Produce) {
	// The writes are taken first: after a panic below, Ended answers only those that the sequencer has.
	a.order.take(m.Writes)
	if !m.Continued { // or one request would count several times
		a.stats.Request(m.ClientID)
	}
	// Counting precedes append. A partition may answer at once, and the sender then reuses the batch.
	var records, bytes int64
	for i := range m.Writes {
		w := &m.Writes[i]
		if i == 0 || w.ID.Topic != m.Writes[i-1].ID.Topic {
			a.stats.Topic(w.ID.Topic)
		}
		records += int64(record.Batch(w.Batch).Count())
		bytes += int64(len(w.Batch))
	}
	a.stats.Transferred(records, bytes)
	a.order.append(m.Transaction)
}

// Ended closes the connection, then fails the writes that have not reached a
// partition. Partitions answer the others.
func (a *clientActor) Ended(reason error) {
	// Deferred, so that the writes are answered and their memory is freed even if ended panics.
	defer a.order.abort(supervise.ErrStopped)
	a.ended(reason)
}

// Undelivered fails the writes of a request that came too late.
func (a *clientActor) Undelivered(msg any) {
	if m, ok := msg.(Produce); ok {
		for _, w := range m.Writes {
			w.fail(supervise.ErrStopped)
		}
	}
}

// Client describes the client for the actor tree.
func (a *clientActor) Client() supervise.Client { return a.stats.Client() }

// Spec describes the producer actor of one client.
type Spec struct {
	// Peer is the client's address, or its actor path if it is in this process.
	Peer string
	// Ended is called once when the actor ends, and must not block. See
	// supervise.TemporaryActor for the reasons.
	Ended func(reason error)
}

// Ref is the address of a producer actor. It is safe for concurrent use.
type Ref struct{ actor *supervise.Temporary }

// Spawn starts a producer actor as a child of parent.
func Spawn(parent partition.Spawner, tree *supervise.Tree, env Env, spec Spec) (Ref, error) {
	self := tree.NewTemporary()
	a := &clientActor{
		order: sequencer{env: env, reply: func(m verified) { self.Send(m) }},
		stats: clientstats.New(spec.Peer), ended: spec.Ended,
	}
	if _, err := parent.SpawnNamed(self.Props("producer", a), "producer/"+self.Name()); err != nil {
		self.Stop() // a parent that timed out may still start it
		return Ref{}, fmt.Errorf("start producer actor: %w", err)
	}
	return Ref{self}, nil
}

// Produce sends m to the actor. It does not block.
func (r Ref) Produce(m Produce) { r.actor.Send(m) }

// Stop ends the actor after the requests that were sent before.
func (r Ref) Stop() { r.actor.Stop() }
