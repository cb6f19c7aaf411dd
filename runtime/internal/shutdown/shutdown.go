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
	// TransferLeadership has other nodes lead what they can.
	TransferLeadership(ctx context.Context)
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
	transfer := Start(log, "transfer leadership", func() { node.TransferLeadership(waiting) })
	background := Start(log, "stop links and scrubs", node.StopBackground)
	agents := Start(log, "drain the agents", func() { node.DrainAgents(until(optional, at.sinks), serving) })
	if tier != nil {
		tier.UploadBacklog(until(optional, at.firstUpload))
	}
	agents.Wait(serving)
	transfer.Wait(serving)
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

type exitKey struct{}

// BeforeExit marks the context of a stop after which the process exits. The exit ends what is
// left running, as a kill would, so such a stop need not keep clients waiting for that.
func BeforeExit(ctx context.Context) context.Context { return context.WithValue(ctx, exitKey{}, true) }

// Exits reports whether ctx is from BeforeExit. If not, the program may go on to delete the data
// directory or to open it again, and nothing should write there after the stop.
func Exits(ctx context.Context) bool { return ctx.Value(exitKey{}) != nil }

const (
	// MinBudget is what a stop may take however near its deadline is. Only the sinks get less.
	MinBudget = 2 * time.Second
	// maxShare bounds what is kept for each of the last steps, so that a long budget goes to the sinks.
	maxShare = 1500 * time.Millisecond
	// The bounds of schedule.tierTimeout.
	minTierTimeout, maxTierTimeout = 500 * time.Millisecond, 15 * time.Second
)

// schedule has the deadlines of a stop's steps, in their order. A step that ends early leaves its
// time to the next. All are zero for a stop without a deadline.
type schedule struct {
	firstUpload, deployment, sinks, serving, clients, lastUpload, services time.Time
	// tierTimeout is how long the tier's store may be silent before the stop goes on without it.
	tierTimeout time.Duration
}

func newSchedule(ctx context.Context, hasTier bool) schedule {
	deadline, bounded := ctx.Deadline()
	if !bounded {
		return schedule{tierTimeout: maxTierTimeout}
	}
	now := time.Now()
	asked := max(deadline.Sub(now), 0)
	budget := max(asked, MinBudget)
	share := min(budget/10, maxShare)

	s := schedule{tierTimeout: min(max(budget/6, minTierTimeout), maxTierTimeout)}
	s.services = now.Add(budget - share/2) // the rest is for closing the store
	s.lastUpload = s.services.Add(-share / 4)
	s.clients = s.lastUpload
	if hasTier {
		s.lastUpload = s.services.Add(-share)
		s.clients = s.lastUpload.Add(-2 * share)
	}
	s.serving = s.clients.Add(-share / 2)
	s.sinks = now.Add(min(asked, s.serving.Sub(now)-share))
	s.firstUpload = now.Add(asked / 3)
	s.deployment = now.Add(min(asked/2, s.sinks.Sub(now)*2/3)) // it may be emptying a memory channel
	return s
}

// Step is a part of a stop that may hang or panic without keeping the store from being closed.
type Step struct {
	log  *slog.Logger
	name string
	done chan struct{}
}

// Start runs work in a goroutine.
func Start(log *slog.Logger, name string, work func()) Step {
	s := Step{log, name, make(chan struct{})}
	task.Go(task.Logged(log, "shutdown"), func() {
		defer close(s.done)
		work()
	})
	return s
}

// Wait returns when the step is done, or with a warning when ctx ends.
func (s Step) Wait(ctx context.Context) {
	if task.Wait(ctx, s.done) != nil && !task.Closed(s.done) {
		s.log.Warn("a step of the stop has not finished in time; stopping without it", "step", s.name)
	}
}
