// Package shutdown has the order of a node's stop, and divides one deadline among its steps.
// Whatever may wait for something outside the node comes before the clients are disconnected.
package shutdown

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/sluicehq/sluice/internal/task"
)

const (
	// AnswerTimeout is how long a request in flight may take once its listener is closed.
	AnswerTimeout = 500 * time.Millisecond
	// closeTimeout bounds a step for which disconnected clients wait.
	closeTimeout = 2 * AnswerTimeout
)

// Node has the steps of a stop. Each should return when its context ends. One that overruns its
// deadline is left running, and the stop goes on.
type Node interface {
	// RefuseChanges waits for the deployment under way, and interrupts it when ctx ends.
	RefuseChanges(ctx context.Context)
	// HandOver transfers the leadership that other nodes can take.
	HandOver(ctx context.Context)
	// StopBackground ends the work that no client needs.
	StopBackground()
	// DrainAgents lets the sinks deliver until ctx ends, and store their state until grace does.
	DrainAgents(ctx, grace context.Context)
	// StopAgents ends what DrainAgents has left serving.
	StopAgents(ctx context.Context)
	// CloseClients disconnects the clients outside the process, and stops the registry's writer.
	CloseClients(ctx context.Context)
	// CloseServices ends what serves the node's own clients and other nodes.
	CloseServices(ctx context.Context)
	// AwaitRuns waits for the sources and sinks that were cut off, which may still close files or
	// save their state. It must return when ctx ends.
	AwaitRuns(ctx context.Context)
}

// Tier has the steps of tiered storage. Each must return when its context ends.
type Tier interface {
	// BeginDrain says for how long the store may be silent.
	BeginDrain(timeout time.Duration)
	// UploadBacklog does most of Drain's work while clients are served.
	UploadBacklog(ctx context.Context)
	// AwaitPeers returns when the other nodes that stop are ready for their Drain.
	AwaitPeers(ctx context.Context)
	// Drain uploads the rest.
	Drain(ctx context.Context)
	// Stop records the stop in the store.
	Stop(ctx context.Context)
}

// Run takes a node to where its store can be closed, and leaves time for that before the deadline
// of ctx. Canceling ctx ends the waits for sinks, uploads and successors. tier may be nil.
func Run(ctx context.Context, log *slog.Logger, node Node, tier Tier) {
	at := newSchedule(ctx, tier != nil)
	// Both ignore the deadline of ctx, which may be nearer than MinBudget.
	needed, finish := context.WithCancel(context.WithoutCancel(ctx))
	defer finish()
	optional, skip := context.WithCancel(needed)
	defer skip()
	defer context.AfterFunc(ctx, task.Guard(task.Logged(log, "shutdown"), func() {
		if errors.Is(ctx.Err(), context.Canceled) {
			skip()
		}
	}))()
	serving, waiting := until(needed, at.serving), until(optional, at.serving)

	if tier != nil {
		tier.BeginDrain(at.tierTimeout)
	}
	Start(log, "finish the deployment", func() { node.RefuseChanges(until(optional, at.deployment)) }).Wait(serving)
	handover := Start(log, "transfer leadership", func() { node.HandOver(waiting) })
	background := Start(log, "stop links and scrubs", node.StopBackground)
	agents := Start(log, "drain the agents", func() { node.DrainAgents(until(optional, at.sinks), serving) })
	if tier != nil {
		tier.UploadBacklog(until(optional, at.firstUpload))
	}
	agents.Wait(serving)
	handover.Wait(serving)
	background.Wait(serving)
	if tier != nil {
		tier.AwaitPeers(waiting)
		tier.UploadBacklog(waiting)
	}

	clients := until(needed, at.clients)
	Start(log, "stop the sources", func() { node.StopAgents(until(clients, time.Now().Add(AnswerTimeout))) }).Wait(clients)
	closeSoon(clients, log, "disconnect the clients", node.CloseClients)
	if tier != nil {
		tier.Drain(until(optional, at.lastUpload))
	}
	services := until(needed, at.services)
	closeSoon(services, log, "stop the services", node.CloseServices)
	if tier != nil {
		tier.Stop(services)
	}
	if !Exits(ctx) {
		node.AwaitRuns(until(services, time.Now().Add(MinBudget)))
	}
}

// closeSoon keeps one request that hangs from prolonging the outage of all clients.
func closeSoon(ctx context.Context, log *slog.Logger, name string, step func(context.Context)) {
	answers := until(ctx, time.Now().Add(AnswerTimeout))
	Start(log, name, func() { step(answers) }).Wait(until(ctx, time.Now().Add(closeTimeout)))
}

// until adds a deadline, unless that is zero. The end of parent releases its timer.
func until(parent context.Context, deadline time.Time) context.Context {
	if deadline.IsZero() {
		return parent
	}
	ctx, cancel := context.WithDeadline(parent, deadline)
	context.AfterFunc(parent, cancel)
	return ctx
}
