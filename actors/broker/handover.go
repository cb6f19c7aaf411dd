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

// HandOver has other nodes lead what this one leads, and returns when they do, or
// ctx ends; left is what this node leads then. It gets nothing new from then on, also
// where it leads nothing now.
func (b *Broker) HandOver(ctx context.Context) (left int, err error) {
	err = b.depart(ctx)
	if left = b.leadsWithOthers(); err != nil {
		return left, err
	}
	look := time.NewTicker(handOverLook)
	defer look.Stop()
	var led, handed time.Time // when it last led anything, and last handed the metadata over
	for led = time.Now(); ; left = b.leadsWithOthers() {
		// Who was elected leads when a majority has its first entry, which may take this
		// node. It may also be elected again itself.
		if left == 0 && (time.Since(led) > takeOverMax || !b.successorAwaited()) && b.leadsWithOthers() == 0 {
			return 0, nil
		}
		if left > 0 {
			led = time.Now()
			b.shepherd.nudge()
		}
		// The metadata goes last: it decides about the others.
		if left == 1 && time.Since(handed) > transferPause && b.handOverMetadata() {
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
func (b *Broker) successorAwaited() (awaited bool) {
	image := b.image()
	b.replicas(func(r partition.Ref) {
		if _, _, inSync, _ := b.Leadership(r.ID()); inSync == nil {
			voters, _ := r.Members()
			awaited = awaited || slices.ContainsFunc(voters, func(n uint64) bool { return b.stays(image, int32(n)) })
		}
	})
	return awaited
}

// stays says whether node is another one, which can be reached and does not leave too:
// where all stop together nobody waits for anybody.
func (b *Broker) stays(image *controller.Image, node int32) bool {
	at, known := image.Broker(node)
	return known && at.State == controller.Alive && !at.Remove && node != b.Node() && b.leaders.reachable(node)
}

// depart has the metadata say that the node is draining, until it registers again. Where
// nobody could take over, or the node was removed, there is nothing to say.
func (b *Broker) depart(ctx context.Context) error {
	if !slices.ContainsFunc(b.image().Live(), func(n int32) bool { return n != b.Node() && b.leaders.reachable(n) }) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, drainMax)
	defer cancel()
	err := b.Controller().Drain(ctx, controller.Drain{Node: b.Node()})
	if errors.Is(err, kerr.BrokerIDNotRegistered) {
		return nil
	}
	return err
}

// leadsWithOthers counts the partitions that this node leads and another could.
func (b *Broker) leadsWithOthers() (n int) {
	b.replicas(func(r partition.Ref) {
		if r.Leading() && b.heir(r) != 0 {
			n++
		}
	})
	return n
}

// Release has other nodes run those agents of this one that do not run here any more;
// runs says which do.
func (b *Broker) Release(ctx context.Context, runs func(agent string) bool) error {
	ctx, cancel := context.WithTimeout(ctx, drainMax)
	defer cancel()
	if err := b.depart(ctx); err != nil {
		return err
	}
	for _, a := range b.image().Assignments() {
		if a.Waits != b.Node() || runs(a.Agent) {
			continue
		}
		err := b.Controller().AgentReleased(ctx, controller.AgentReleased{Topology: a.Topology, Agent: a.Agent, Instance: a.Instance, Node: b.Node()})
		if err != nil {
			return err
		}
	}
	return nil
}

// heir is a node that could lead a partition in the place of this one; 0: none.
// One that is sick or has a full disk is the last choice.
func (b *Broker) heir(r partition.Ref) (heir uint64) {
	voters, _ := r.Members()
	image := b.image()
	for _, n := range r.InSync() {
		if slices.Contains(voters, n) && b.stays(image, int32(n)) {
			if heir = n; b.watchdog.fit(r.ID(), n) {
				break
			}
		}
	}
	return heir
}

// handOverMetadata has another node lead the metadata, if this one does.
func (b *Broker) handOverMetadata() bool {
	r := b.metadata.Load()
	if r == nil || !r.Leading() {
		return false
	}
	to := b.heir(*r)
	if to == 0 {
		return false
	}
	r.Transfer(to, func(err error) {
		if err != nil {
			b.env.Log.Debug("cannot transfer controller leadership", "to", to, "err", err)
		}
	})
	return true
}
