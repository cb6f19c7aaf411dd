package node

import (
	"context"
	"errors"
	"sync"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/internal/shutdown"
)

// stopSteps is a node as shutdown.Node. A step that is late runs beside those after it.
type stopSteps struct {
	node *Node
	// running has the agents that have not stopped, by name.
	running sync.Map
	// stopped ends with the stop. Deployments wait until then, and fail.
	stopped context.Context
}

func (s *stopSteps) RefuseChanges(ctx context.Context) {
	context.AfterFunc(ctx, task.Guard(s.owner(), s.node.interrupt))
	unlock := s.node.refuseChanges()
	context.AfterFunc(s.stopped, task.Guard(s.owner(), unlock))
}

func (s *stopSteps) owner() task.Owner { return task.Logged(s.node.opt.Log, "shutdown") }

func (s *stopSteps) HandOver(ctx context.Context) { s.node.handOver(ctx) }

func (s *stopSteps) StopBackground() {
	s.node.background.stop()
	s.node.certs.Close()
}

// DrainAgents releases each agent when it has stopped, as one sink that cannot deliver uses up all of ctx.
func (s *stopSteps) DrainAgents(ctx, grace context.Context) {
	n := s.node
	agents, _ := n.running()
	for _, a := range agents {
		s.running.Store(a.Name(), a)
	}
	shutdown.Start(n.opt.Log, "stop the jobs on dead letters", n.deadLetters.Close).Wait(grace)
	b := n.withOthers()
	alone := b == nil || !b.HasSuccessor()
	var wait task.Group
	wait.Start(func() { n.release(grace, &s.running) })
	for _, a := range agents {
		wait.Start(func() {
			serving := a.Drain(ctx, grace, alone)
			if errors.Is(ctx.Err(), context.DeadlineExceeded) {
				n.opt.Log.Warn("the sinks have used up their part of --drain; events in durable channels stay on disk", "agent", a.Name())
			}
			if !serving {
				a.Stop(ctx)
				s.running.Delete(a.Name())
				n.release(grace, &s.running)
			}
		})
	}
	wait.Wait()
}

func (s *stopSteps) StopAgents(ctx context.Context) {
	var wait task.Group
	for _, a := range s.running.Range {
		wait.Start(func() { a.(*agent.Agent).Stop(ctx) })
	}
	wait.Wait()
}

func (s *stopSteps) CloseClients(ctx context.Context) {
	var wait task.Group
	wait.Start(s.node.forClients.stop) // the registry must acknowledge nothing after the last restore point
	if others := s.node.opt.OnDisconnect; others != nil {
		wait.Start(others)
	}
	if served := s.node.served.Load(); served != nil {
		for _, server := range served.kafka {
			wait.Start(func() { _ = server.Close(ctx) }) // it fails only by cutting off what took too long
		}
	}
	wait.Wait()
}

func (s *stopSteps) CloseServices(ctx context.Context) {
	served := s.node.served.Load()
	if served == nil {
		return
	}
	if served.unwatch != nil {
		served.unwatch()
	}
	s.node.tokens.stop()
	s.node.agentAccess.close(ctx)
	_ = served.inside.Close(ctx) // as above
}
