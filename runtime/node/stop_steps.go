package node

import (
	"context"
	"errors"
	"sync"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/internal/security/certs"
	"github.com/sluicehq/sluice/runtime/internal/shutdown"
)

// stopSteps is a node as shutdown.Node. A step that is late runs beside those after it.
type stopSteps struct {
	env                    *environment
	cluster                *membership
	certs                  *certs.Watcher
	kafka                  *kafkaService
	controller             *controllerPort
	agents                 *agentHost
	background, forClients *background
	// running has the agents that have not stopped, by name.
	running sync.Map
	// stopped ends with the stop. Deployments wait until then, and fail.
	stopped context.Context
}

func (s *stopSteps) RefuseChanges(ctx context.Context) {
	context.AfterFunc(ctx, task.Guard(s.owner(), s.agents.interrupt))
	unlock := s.agents.refuseChanges()
	context.AfterFunc(s.stopped, task.Guard(s.owner(), unlock))
}

func (s *stopSteps) owner() task.Owner { return task.Logged(s.env.Log, "shutdown") }

func (s *stopSteps) TransferLeadership(ctx context.Context) { s.cluster.handOver(ctx) }

func (s *stopSteps) StopBackground() {
	s.background.stop()
	s.certs.Close()
}

// DrainAgents releases each agent when it has stopped, as one sink that cannot deliver uses up all of ctx.
func (s *stopSteps) DrainAgents(ctx, grace context.Context) {
	agents, _ := s.agents.running()
	for _, a := range agents {
		s.running.Store(a.Name(), a)
	}
	shutdown.Start(s.env.Log, "stop the jobs on dead letters", s.agents.DeadLetters.Close).Wait(grace)
	b := s.cluster.withOthers()
	alone := b == nil || !b.Leaders.HasSuccessor()
	var wait task.Group
	wait.Start(func() { s.cluster.release(grace, &s.running) })
	for _, a := range agents {
		wait.Start(func() {
			serving := a.Drain(ctx, grace, alone)
			if errors.Is(ctx.Err(), context.DeadlineExceeded) {
				s.env.Log.Warn("the sinks have used up their part of --drain; events in durable channels stay on disk", "agent", a.Name())
			}
			if !serving {
				a.Stop(ctx)
				s.running.Delete(a.Name())
				s.cluster.release(grace, &s.running)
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
	wait.Start(s.forClients.stop) // the registry must acknowledge nothing after the last restore point
	if others := s.env.OnDisconnect; others != nil {
		wait.Start(others)
	}
	wait.Start(func() { s.controller.close(ctx) })
	if served := s.kafka.served.Load(); served != nil {
		for _, server := range served.kafka {
			wait.Start(func() { _ = server.Close(ctx) }) // it fails only by cutting off what took too long
		}
	}
	wait.Wait()
}

func (s *stopSteps) CloseServices(ctx context.Context) { s.kafka.close(ctx) }

func (s *stopSteps) AwaitRuns(ctx context.Context) {
	if err := s.env.tree.AwaitRuns(ctx); err != nil {
		s.env.Log.Warn("a source or sink has not ended in time; exit before you use its files or the data directory again", "err", err)
	}
}
