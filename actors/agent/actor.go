// Package agent runs one Flume agent: its sources, channels and sinks under one supervisor, with the
// ledger that says where every event went.
//
// [Agent] makes one change at a time. Its builder starts components and its stopper ends them.
// [Components] holds those that run, and [Reporter] reads their counts.
//
// Its names are exported for sluice's other folders. Only those in docs/reference/go-names.txt are promised.
package agent

import (
	"github.com/asynkron/protoactor-go/actor"
)

// Actor is the supervisor of an agent's components. It does nothing else: the Agent
// tells it what to spawn.
type Actor struct {
	starts  *int
	rebuild func() // its components died with it
}

// Receive is the table of contents of the actor.
func (a *Actor) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		if *a.starts++; *a.starts > 1 {
			a.rebuild()
		}
	case Spawn:
		pid, err := ctx.SpawnNamed(m.Props, m.Name)
		ctx.Respond(Spawned{pid, err})
	}
}
