package broker

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
)

// handOverLook is how often it is looked how far a hand-over is.
const handOverLook = 20 * time.Millisecond

// drainMax is how long the metadata may take to say that a node leaves, or who runs its
// agents. Where all nodes stop together nobody is left to say it.
const drainMax = 3 * time.Second

// takeOverMax is how long a node that leads nothing more stays for its successors.
const takeOverMax = time.Second

// Handover gives this node's leaderships and agents to others before it stops. It has no state.
type Handover struct {
	env          *nodeEnv
	catalog      *Catalog
	leaders      *Leaders
	balancer     *Balancer
	reassignWake bell
}

// HandOver has other nodes lead what this one leads, and returns when they do, or
// ctx ends; left is what this node leads then. It gets nothing new from then on, also
// where it leads nothing now.
func (h *Handover) HandOver(ctx context.Context) (left int, err error) {
	err = h.depart(ctx)
	if left = h.leadsWithOthers(); err != nil {
		return left, err
	}
	look := time.NewTicker(handOverLook)
	defer look.Stop()
	var led, handed time.Time // when it last led anything, and last handed the metadata over
	for led = time.Now(); ; left = h.leadsWithOthers() {
		// Who was elected leads when a majority has its first entry, which may take this
		// node. It may also be elected again itself.
		if left == 0 && (time.Since(led) > takeOverMax || !h.successorAwaited()) && h.leadsWithOthers() == 0 {
			return 0, nil
		}
		if left > 0 {
			led = time.Now()
			h.reassignWake.ring()
		}
		// The metadata goes last: it decides about the others.
		if left == 1 && time.Since(handed) > transferPause && h.balancer.transferMetadata() {
			handed = time.Now()
		}
		select {
		case <-look.C:
		case <-ctx.Done():
			if left == 0 {
				return 0, nil
			}
			return left, ctx.Err()
		}
	}
}

// successorAwaited says whether there is a partition of this node of which nobody has said
// that they lead it, though another node could.
func (h *Handover) successorAwaited() (awaited bool) {
	image := h.catalog.image()
	h.catalog.replicas(func(r partition.Ref) {
		if _, _, inSync, _ := h.leaders.Leadership(r.ID()); inSync == nil {
			voters, _ := r.Members()
			awaited = awaited || slices.ContainsFunc(voters, func(n uint64) bool { return h.leaders.stays(image, int32(n)) })
		}
	})
	return awaited
}

// depart has the metadata say that the node is draining, until it registers again. Where
// nobody could take over, or the node was removed, there is nothing to say.
func (h *Handover) depart(ctx context.Context) error {
	if !h.leaders.HasSuccessor() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, drainMax)
	defer cancel()
	err := h.catalog.Controller().Drain(ctx, controller.Drain{Node: h.env.Node()})
	if errors.Is(err, kerr.BrokerIDNotRegistered) {
		return nil
	}
	return err
}

// leadsWithOthers counts the partitions that this node leads and another could.
func (h *Handover) leadsWithOthers() (n int) {
	h.catalog.replicas(func(r partition.Ref) {
		if r.Leading() && h.balancer.heir(r) != 0 {
			n++
		}
	})
	return n
}

// Release has other nodes run those agents of this one that do not run here any more;
// runs says which do.
func (h *Handover) Release(ctx context.Context, runs func(agent string) bool) error {
	ctx, cancel := context.WithTimeout(ctx, drainMax)
	defer cancel()
	if err := h.depart(ctx); err != nil {
		return err
	}
	for _, a := range h.catalog.image().Assignments() {
		if a.Waits != h.env.Node() || runs(a.Agent) {
			continue
		}
		err := h.catalog.Controller().AgentReleased(ctx, controller.AgentReleased{Topology: a.Topology, Agent: a.Agent, Instance: a.Instance, Node: h.env.Node()})
		if err != nil {
			return err
		}
	}
	return nil
}
