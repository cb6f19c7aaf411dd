package broker

import (
	"context"
	"slices"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/internal/ask"
)

// Actor is the supervisor of a node's controller, partitions, coordinators and loops.
// It does nothing else: the Broker tells it what to spawn.
type Actor struct {
	lives *int
	again func() // its parts died with it
	// stopping: a child that is spawned now would never be told to stop, and would
	// keep this actor alive.
	stopping bool
}

// Receive is the table of contents of the actor.
func (a *Actor) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		if *a.lives++; *a.lives > 1 {
			a.again()
		}
	case *actor.Stopping:
		a.stopping = true
	case Spawn:
		if a.stopping {
			ctx.Respond(Spawned{Err: ask.ErrGone})
			return
		}
		pid, err := ctx.SpawnNamed(m.Props, m.Name)
		ctx.Respond(Spawned{pid, err})
	case listChildren:
		ctx.Respond(children(slices.Clone(ctx.Children()))) // it is the actor's own slice
	}
}

// Peer answers the brokers of other nodes. It remembers nothing: what must be
// known for longer than a message is the Broker's.
type Peer struct{ b *Broker }

// Receive is the table of contents of the actor.
func (p *Peer) Receive(ctx actor.Context) {
	reply := func(answer any) {}
	if sender := ctx.Sender(); sender != nil {
		root := ctx.ActorSystem().Root
		reply = func(answer any) { root.Send(sender, answer) }
	}
	switch m := ctx.Message().(type) {
	case Append:
		p.b.Appender.appendFor(m, func(r Appended) { reply(r) })
	case Fed:
		p.b.Appender.lastSequence(m, func(r FedTo) { reply(r) })
	case AddToTxn:
		p.b.Coordination.addFor(m, func(r AddedToTxn) { reply(r) })
	case Coordinate:
		p.b.Coordination.coordinateFor(m, func(r Coordinated) { reply(r) })
	case Elect:
		p.b.Balancer.electFor(m, func(r Elected) { reply(r) })
	case Quorum:
		p.b.Leaders.quorumFor(func(r QuorumIs) { reply(r) })
	case Ends:
		p.b.env.goFor(peerPath, func() { // others do not wait for the disk
			ctx, cancel := context.WithTimeout(context.Background(), peerMax)
			defer cancel()
			reply(p.b.LagReader.endsFor(ctx, m))
		})
	case AskChannels:
		p.b.Placement.channels.answer(m, func(r ChannelsAre) { reply(r) })
	case AskLogs:
		answerLater(p.b.env, LogsAre{}, func(r LogsAre) { reply(r) }, func() LogsAre { return p.b.HeldLogs.describe(m) })
	case LeaderNews:
		p.b.Leaders.hear(m)
	case DiskReport:
		p.b.Disks.hear(m)
	case HealthReport:
		p.b.Watchdog.hear(m)
	case WantNews:
		p.b.Leaders.tellAll(m.Node)
	case ForgetShare:
		p.b.Coordination.Share().Forget(m.Group)
	}
}
