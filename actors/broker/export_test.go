package broker

import (
	"context"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
)

// StopFollowing lets the metadata change without anything following it.
func (b *Broker) StopFollowing() { b.follow.stop() }

// HoldMoves leaves what this node leads where it is, until resume.
func (b *Broker) HoldMoves() (resume func()) {
	b.shepherd.stop()
	return func() { b.shepherd.start(b) }
}

// LookAtMoves does once what HoldMoves has stopped.
func (b *Broker) LookAtMoves(ctx context.Context) { b.shepherd.look(ctx) }

// HoldMetadata keeps the node from reading what is new in the metadata, until resume.
func (b *Broker) HoldMetadata() (resume func()) {
	b.gate.Lock()
	return sync.OnceFunc(b.gate.Unlock)
}

// Metadata is the node's replica of the partition that holds the metadata.
func (b *Broker) Metadata() partition.Ref { return *b.metadata.Load() }

// Known is for how long a node has known of the partitions of a topic.
func Known() func(*controller.Topic) time.Duration {
	s := scaler{grown: map[controller.TopicID]grown{}}
	return s.known
}
