package consumer

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/internal/clientstats"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/share"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/membudget"
)

// Env is what a consumer actor needs of its broker.
type Env struct {
	Share     func() share.Ref
	TopicName func(id [16]byte) (name string, ok bool)
}

// Spec describes the consumer actor of one client.
type Spec struct {
	// Peer is the client's address, or its actor path if it is in this process.
	Peer     string
	Sessions *SessionBudget
	// Ended is called once when the actor ends, and must not block. See
	// supervise.TemporaryActor for the reasons.
	Ended func(reason error)
}

// Ref is the address of a consumer actor. Its methods do not block, and are safe
// for concurrent use.
type Ref struct{ actor *supervise.Temporary }

// Spawn starts a consumer actor as a child of parent.
func Spawn(parent partition.Spawner, tree *supervise.Tree, env Env, spec Spec) (Ref, error) {
	self := tree.NewTemporary()
	a := &clientActor{
		env: env, self: Ref{self}, post: func(e event) { self.Send(e) },
		sessions: sessions{budget: spec.Sessions}, stats: clientstats.New(spec.Peer), ended: spec.Ended,
	}
	if _, err := parent.SpawnNamed(self.Props("consumer", a), "consumer/"+self.Name()); err != nil {
		self.Stop() // a parent that timed out may still start it
		return Ref{}, fmt.Errorf("start consumer actor: %w", err)
	}
	return a.self, nil
}

// Poll sends m to the actor.
func (r Ref) Poll(m Poll) { r.actor.Send(m) }

// Share sends m to the actor.
func (r Ref) Share(m Share) { r.actor.Send(m) }

// Drain sends Drain to the actor.
func (r Ref) Drain() { r.actor.Send(Drain{}) }

// Stop ends the actor, its sessions and its long polls.
func (r Ref) Stop() { r.actor.Stop() }

// SessionBudget bounds the fetch sessions of many consumer actors, in number and
// in memory. A client that finds no room fetches without a session.
type SessionBudget struct {
	slots   int64
	memory  *membudget.Pool
	used    atomic.Int64
	refused atomic.Int64 // when a session last found no room, in Unix nanoseconds
}

// NewSessionBudget allows so many sessions, charged to memory.
func NewSessionBudget(slots int, memory *membudget.Pool) *SessionBudget {
	return &SessionBudget{slots: int64(slots), memory: memory}
}

func (b *SessionBudget) takeSlot() bool {
	if b.used.Add(1) <= b.slots {
		return true
	}
	b.freeSlot()
	b.refuse()
	return false
}

func (b *SessionBudget) freeSlot() { b.used.Add(-1) }

func (b *SessionBudget) refuse() { b.refused.Store(time.Now().UnixNano()) }

func (b *SessionBudget) refusedSince(t time.Time) bool { return b.refused.Load() >= t.UnixNano() }
