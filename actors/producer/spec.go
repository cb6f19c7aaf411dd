package producer

import (
	"fmt"

	"github.com/sluicehq/sluice/actors/internal/clientstats"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/supervise"
)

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
