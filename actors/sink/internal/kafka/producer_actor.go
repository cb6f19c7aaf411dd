package kafka

import (
	"errors"
	"net"
	"sync"
	"sync/atomic"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/producer"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/task"
)

// producerSpawner is what the Topics of a node offer beyond the interface. With
// other Topics, batches go to their targets directly.
type producerSpawner interface {
	SpawnProducer(producer.Spec) (producer.Ref, error)
}

// resendsMax bounds how often a batch is given to a new actor.
const resendsMax = 3

// producerActor is the sink's producer actor below the broker. It is spawned for
// the first batch, and again after it has ended.
type producerActor struct {
	spawner        producerSpawner
	clientID, peer string

	mu     sync.Mutex
	ref    producer.Ref
	ended  *atomic.Bool // of ref; nil before the first
	closed bool
}

// newProducerActor returns nil if topics has no actors.
func newProducerActor(topics producer.Topics, clientID, peer string) *producerActor {
	spawner, ok := topics.(producerSpawner)
	if !ok {
		return nil
	}
	return &producerActor{spawner: spawner, clientID: clientID, peer: peer}
}

// current may block, to spawn an actor.
func (p *producerActor) current() (producer.Ref, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return producer.Ref{}, net.ErrClosed
	}
	if p.ended == nil || p.ended.Load() {
		ended := new(atomic.Bool)
		ref, err := p.spawner.SpawnProducer(producer.Spec{Peer: p.peer, Ended: func(error) { ended.Store(true) }})
		if err != nil {
			return producer.Ref{}, err
		}
		p.ref, p.ended = ref, ended
	}
	return p.ref, nil
}

// append sends a batch to the partition id through the actor. An actor that ends
// fails only batches that no partition has seen. Sending just those again spares
// an at-least-once sink from repeating its whole delivery.
func (p *producerActor) append(id partition.ID, to producer.Target, a partition.Append, resends int) {
	if p == nil {
		to.Append(a)
		return
	}
	ref, err := p.current()
	if err != nil {
		a.Done(partition.Appended{Base: -1, LogAppendTime: -1, LogStart: -1, Err: err})
		return
	}
	ref.Produce(producer.Produce{ClientID: p.clientID, Writes: []producer.Write{{
		ID: id, Target: to, Batch: a.Batch, Origin: a.Origin, All: a.All, LeaderEpoch: a.LeaderEpoch,
		Done: func(result partition.Appended) {
			if resends > 0 && errors.Is(result.Err, supervise.ErrStopped) {
				task.Go(task.Logged(nil, "Kafka sink resend", func(err error) {
					a.Done(partition.Appended{Base: -1, LogAppendTime: -1, LogStart: -1, Err: err})
				}), func() { p.append(id, to, a, resends-1) })
				return
			}
			a.Done(result)
		},
	}}})
}

func (p *producerActor) close() {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed = true; p.ended != nil {
		p.ref.Stop()
	}
}
