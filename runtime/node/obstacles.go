package node

import (
	"fmt"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/actors/controller"
)

// moveObstacles explains why moves, drains and removals wait.
type moveObstacles struct {
	image           *controller.Image
	reachable, full func(node int32) bool
}

// of says what keeps p from doing as was ordered, and the next step; "" if nothing does.
// leader is -1 if there is none.
func (o moveObstacles) of(p *controller.Partition, leader int32, isr []int32) string {
	if leader < 0 && (p.Target != nil || o.leaves(p)) {
		return o.leaderless(p)
	}
	for _, node := range p.Target {
		b, _ := o.image.Broker(node)
		switch {
		case slices.Contains(p.Replicas, node) && !p.Reverting():
		case !o.reachable(node):
			return fmt.Sprintf("target node %s is down; start it, or use sluice cluster move with another --to or --cancel", nameOf(b))
		case o.full(node):
			return fmt.Sprintf("the disk of target node %s is full; free space, or use sluice cluster move with another --to or --cancel", nameOf(b))
		}
	}
	if p.Target != nil {
		return ""
	}
	if o.leaves(p) && !o.hasSpare(p) {
		return "no node can take a replica; add or start one, end a drain, or free disk space"
	}
	if b, _ := o.image.Broker(leader); b.State == controller.Draining && !b.Remove && !slices.ContainsFunc(isr, o.live) {
		return "no in-sync replica can take over as leader; start or undrain one, or use sluice cluster move"
	}
	return ""
}

func (o moveObstacles) leaderless(p *controller.Partition) string {
	var down []string
	for _, b := range o.image.Brokers {
		if slices.Contains(p.Nodes(), b.Node) && !o.reachable(b.Node) {
			down = append(down, nameOf(b))
		}
	}
	if down == nil {
		return "no leader; see sluice cluster health"
	}
	next := "delete the topic"
	if slices.ContainsFunc(p.Replicas, o.reachable) {
		next = "see sluice cluster recover, or delete the topic"
	}
	return fmt.Sprintf("no leader; start %s, or if that data is lost for good, %s", strings.Join(down, ", "), next)
}

// leaves reports whether p is on a node that is being removed.
func (o moveObstacles) leaves(p *controller.Partition) bool {
	return slices.ContainsFunc(o.image.Brokers, func(b controller.Broker) bool { return b.Remove && slices.Contains(p.Nodes(), b.Node) })
}

func (o moveObstacles) hasSpare(p *controller.Partition) bool {
	return slices.ContainsFunc(o.image.Brokers, func(b controller.Broker) bool {
		return b.Live() && o.image.Stores(b) && !o.image.Cordoned(b.Node) && !o.full(b.Node) && !slices.Contains(p.Replicas, b.Node)
	})
}

func (o moveObstacles) live(node int32) bool {
	b, known := o.image.Broker(node)
	return known && b.Live()
}
