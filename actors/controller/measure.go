package controller

import (
	"context"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/internal/ask"
	"github.com/sluicehq/sluice/internal/task"
)

// Disks are measured only when a decision needs it: before a request that moves replicas,
// and while the scheduler has replicas to take off a node.

// measuredFor is how long the scheduler goes by one measurement.
const measuredFor = 5 * time.Second

// measurement is the scheduler's view of the disks.
type measurement struct {
	usage   map[int32]DiskUsage
	at      time.Time
	running bool
}

// moves reports whether deciding on request may copy replicas.
func moves(request any) bool {
	switch q := request.(type) {
	case MoveReplicas:
		return len(q.Partitions) > 0
	case Drain:
		return q.Remove && !q.Off
	case ScaleReplicas, Balance:
		return true
	}
	return false
}

// reportDisk answers MeasureDisk. A stalled disk must not hold up the actor.
func (a *Actor) reportDisk(sender *actor.PID) {
	measure, root := a.env.DiskUsage, a.system.Root
	if measure == nil || sender == nil {
		return
	}
	task.Go(a.env.Tree.Owner(a.self.Id), func() {
		if usage, err := measure(); err == nil { // else health reports it
			root.Send(sender, usage)
		}
	})
}

// measurer returns a function, for another goroutine, that asks the nodes for their disks.
func (a *Actor) measurer() func(context.Context) map[int32]DiskUsage {
	targets, system, up := map[int32]*actor.PID{}, a.system, a.input().Up
	for _, b := range a.image.Brokers {
		switch {
		case a.env.DiskUsage == nil || b.State == Gone || b.ControllerOnly || !up(b.Node) || a.term.watch.node(b.Node).cannotMeasure:
		case b.Node == a.env.Node:
			targets[b.Node] = a.self
		default:
			targets[b.Node] = a.at(b.Node)
		}
	}
	return func(ctx context.Context) map[int32]DiskUsage {
		var mu sync.Mutex
		var all task.Group
		usage := map[int32]DiskUsage{}
		for node, pid := range targets {
			all.Start(func() {
				if u, err := ask.For[DiskUsage](ctx, system, pid, MeasureDisk{}); err == nil {
					mu.Lock()
					defer mu.Unlock()
					usage[node] = u
				}
			})
		}
		all.Wait()
		return usage
	}
}

// recentUsage is the last measurement if it is recent. Otherwise it starts the next.
func (a *Actor) recentUsage() (usage map[int32]DiskUsage, ok bool) {
	t := a.term
	if a.env.DiskUsage == nil || time.Since(t.disks.at) < measuredFor {
		return t.disks.usage, true
	}
	if !t.disks.running {
		t.disks.running = true
		measure, tell := a.measurer(), a.tell
		task.Go(a.env.Tree.Owner(a.self.Id), func() {
			ctx, cancel := context.WithTimeout(context.Background(), probeMax)
			defer cancel()
			tell(measured{t, measure(ctx)})
		})
	}
	return nil, false
}
