package controller

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/internal/ask"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/record"
)

// The metadata takes seconds to fence a dead node, and a new partition without a live
// majority never gets a leader. So before a request that places replicas or agents is
// decided, every node is probed: one that died before the request cannot answer.

// probeMax bounds a probe. The transport gives up on a dead node after a second.
const probeMax = 2 * time.Second

// probed carries a request back to the actor, with the nodes that did not answer.
type probed struct {
	incarnation int // of the actor that began the probe
	request     asked
}

// places reports whether deciding on request chooses nodes.
func places(request any) bool {
	switch q := request.(type) {
	case CreateTopics:
		return len(q.Topics) > 0
	case CreatePartitions:
		return len(q.Topics) > 0
	case ScaleReplicas, DeployTopology:
		return true
	}
	return false
}

// probe finds out which nodes are unresponsive or how full they are, and then queues q. It
// returns false if q needs no probe. Other requests are decided meanwhile.
func (a *Actor) probe(q asked) bool {
	if q.probed || !places(q.request) && !moves(q.request) || a.image == nil || len(a.image.Brokers) < 2 {
		return false
	}
	q.probed = true
	var targets []int32
	up := a.input().Up
	for _, b := range a.image.Brokers {
		switch {
		case b.Node == a.env.Node || b.State == Gone || !places(q.request):
		case up(b.Node):
			targets = append(targets, b.Node)
		default:
			q.silent = append(q.silent, b.Node)
		}
	}
	a.probing++
	measure := a.measurer()
	incarnation, system, at, tell := a.life, a.system, a.at, a.tell
	task.Go(a.env.Tree.Owner(a.self.Id), func() {
		defer func() { tell(probed{incarnation, q}) }() // also after a panic: q must be answered
		ctx, cancel := context.WithTimeout(context.Background(), probeMax)
		defer cancel()
		errs := make([]error, len(targets))
		var all task.Group
		if moves(q.request) {
			all.Start(func() { q.usage = measure(ctx) })
		}
		for i, node := range targets {
			// An empty request changes nothing, and every version answers it.
			all.Start(func() { _, errs[i] = ask.For[Changed](ctx, system, at(node), MoveReplicas{}) })
		}
		all.Wait()
		for i, err := range errs {
			if err != nil {
				q.silent = append(q.silent, targets[i])
			}
		}
	})
	return true
}

func (a *Actor) probed(m probed) {
	if m.incarnation == a.life { // a restarted actor does not count the earlier probes
		a.probing--
	}
	a.admit(m.request)
}

// responsive returns the nodes that answered the probe, or all of them if fewer than
// least did: a probe can also fail because a node is overloaded.
func (in Input) responsive(nodes []int32, least int) []int32 {
	answered := slices.DeleteFunc(slices.Clone(nodes), func(node int32) bool { return slices.Contains(in.silent, node) })
	if len(answered) < least {
		return nodes
	}
	return answered
}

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

// stalledAfter is how long a move may copy nothing before it stops counting against the
// scheduler's limits. It spans several measurements of the disks.
const stalledAfter = 3 * measuredFor

// moveID tells a move from all others, also from earlier ones of its partition.
type moveID struct {
	topic TopicID
	index int32
	at    record.Offset
}

// copied is how much the new replicas of a move have, and since when.
type copied struct {
	bytes int64
	since time.Time
}

// progress tells the moves that use the network from those that are stuck. A stuck move
// stays in the metadata, and counts again when it goes on. progress holds only moves that
// were under way at the last prune.
type progress map[moveID]copied

// advances reports whether the move of p is copying, or may be about to.
func (pr progress) advances(image *Image, t *Topic, p *Partition, in Input, now time.Time) bool {
	if p.Target == nil || !in.hasLeader(t, p) {
		return false
	}
	added := slices.DeleteFunc(slices.Clone(p.Target), func(node int32) bool { return slices.Contains(p.Replicas, node) })
	if image.up(added) < len(added) || slices.ContainsFunc(added, in.isFull) {
		return false
	}
	if in.usage == nil {
		return true // disks are not measured
	}
	var bytes int64
	for _, node := range added {
		// A replica that has caught up grows with the producers, whatever becomes of the move.
		if has := in.usage[node].Replicas[t.ID][p.Index]; has.Filling {
			bytes += has.Bytes
		}
	}
	id := moveID{t.ID, p.Index, p.TargetAt}
	if was, known := pr[id]; !known || was.bytes != bytes {
		pr[id] = copied{bytes, now}
	}
	return now.Sub(pr[id].since) < stalledAfter
}

// prune forgets the moves that have ended.
func (pr progress) prune(image *Image) {
	for id := range pr {
		t, ok := image.byID[id.topic]
		if !ok || int(id.index) >= len(t.Partitions) {
			delete(pr, id)
		} else if p := &t.Partitions[id.index]; p.Target == nil || p.TargetAt != id.at {
			delete(pr, id)
		}
	}
}

func (in Input) hasLeader(t *Topic, p *Partition) bool {
	return in.led == nil || in.led(t.Name, p.Index)
}

// measured is in with the scheduler's view of the disks; false: that is being taken.
func (in Input) measured() (_ Input, ok bool) {
	if in.recentUsage == nil {
		return in, true
	}
	in.usage, ok = in.recentUsage()
	return in, ok
}
