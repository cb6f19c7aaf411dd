package controller

import (
	"context"
	"slices"
	"time"

	"github.com/sluicehq/sluice/internal/ask"
	"github.com/sluicehq/sluice/internal/task"
)

// The metadata takes seconds to fence a dead node, and a new partition without a live
// majority never gets a leader. So before a request that places replicas or agents is
// decided, every node is probed: one that died before the request cannot answer.

// probeMax bounds a probe. The transport gives up on a dead node after a second.
const probeMax = 2 * time.Second

// probed carries a request back to the actor, with the nodes that did not answer.
type probed struct {
	life    int
	request asked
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
	life, system, at, tell := a.life, a.system, a.at, a.tell
	task.Go(a.env.Tree.Owner(a.self.Id), func() {
		defer func() { tell(probed{life, q}) }() // also after a panic: q must be answered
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
	if m.life == a.life {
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
