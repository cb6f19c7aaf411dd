package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/kafka/brokerid"
)

// coordinators are those of one internal topic, one for each partition of it
// that has a replica on this node. They coordinate while this node leads their
// partition, and read their log anew with each leadership; so they need not come
// and go with it. R is how they are reached.
type coordinators[R coordinator] struct {
	env     *nodeEnv
	catalog *Catalog
	leaders *Leaders
	topic   controller.NewTopic
	start   func(log partition.Ref) (R, error)
	all     atomic.Pointer[[]coordinating[R]] // by partition
	making  atomic.Bool
}

type coordinator interface {
	comparable
	PID() *actor.PID
}

// coordinating is a coordinator with the partition that it has its log in; zero
// where none runs.
type coordinating[R coordinator] struct {
	log partition.Ref
	ref R
}

// NotCoordinatorError says that another node coordinates what was asked about.
type NotCoordinatorError struct{ Node int32 }

func (e *NotCoordinatorError) Error() string {
	return fmt.Sprintf("node %d is the coordinator", brokerid.Of(e.Node))
}

// Is makes it ErrNotCoordinator.
func (e *NotCoordinatorError) Is(target error) bool { return target == ErrNotCoordinator }

func (c *coordinators[R]) prepare(l *Leaders, topic string, partitions int32, start func(partition.Ref) (R, error)) {
	c.env, c.catalog, c.leaders, c.start = l.env, l.catalog, l, start
	// The latest value of each key is all that counts.
	configs := map[string]*string{"cleanup.policy": new("compact"), "segment.bytes": new("104857600")}
	c.topic = controller.NewTopic{Name: topic, Partitions: partitions, Factor: -1, Configs: configs}
}

// find is the coordinator of key, if it is on this node. The topic is made when it
// is first needed.
func (c *coordinators[R]) find(key string) (R, error) {
	var none R
	index, err := c.slot(key)
	if err != nil {
		return none, err
	}
	return c.at(index)
}

// at is the coordinator of a partition, if it is on this node.
func (c *coordinators[R]) at(index int32) (R, error) {
	var none R
	id := partition.ID{Topic: c.topic.Name, Index: index}
	node, _, ok := c.leaders.Leader(id)
	switch {
	case ok && node != c.env.Settings.Node:
		return none, &NotCoordinatorError{node}
	case !ok && c.catalog.alone(id) && !c.leaders.QuorumOffline(id):
		return none, ErrCoordinatorLoading
	case !ok:
		return none, ErrNoCoordinator
	}
	if all := c.all.Load(); all != nil && int(index) < len(*all) && (*all)[index].ref != none {
		return (*all)[index].ref, nil
	}
	return none, ErrCoordinatorLoading
}

// made says whether the topic is there.
func (c *coordinators[R]) made() bool {
	_, there := c.catalog.image().Topic(c.topic.Name)
	return there
}

// slot is the partition that coordinates id.
func (c *coordinators[R]) slot(id string) (int32, error) {
	t, there := c.catalog.image().Topic(c.topic.Name)
	if !there {
		c.make()
		return 0, ErrCoordinatorLoading
	}
	return int32(Slot(id, len(t.Partitions))), nil
}

// here are the coordinators that coordinate on this node.
func (c *coordinators[R]) here() (list []R) {
	var none R
	all := c.all.Load()
	if all == nil {
		return nil
	}
	for _, x := range *all {
		if x.ref != none && (x.log.Leading() || c.catalog.alone(x.log.ID()) && x.log.Offline() == nil) {
			list = append(list, x.ref)
		}
	}
	return list
}

// listed is here for a list that clients join from all nodes. It fails, with those coordinators all the
// same, while a partition has none on any node: no answer would have its part, or say so. One that is
// loading here comes first: a client can see the missing leaders in the metadata, but not that.
func (c *coordinators[R]) listed() (list []R, err error) {
	t, there := c.catalog.image().Topic(c.topic.Name)
	if !there {
		return nil, nil
	}
	for index := range t.Partitions {
		_, _, led := c.leaders.Leader(partition.ID{Topic: t.Name, Index: int32(index)})
		switch ref, missing := c.at(int32(index)); {
		case missing == nil:
			list = append(list, ref)
		case !led:
			err = cmp.Or(err, ErrNoCoordinator)
		case !errors.Is(missing, ErrNotCoordinator):
			err = missing
		}
	}
	return list, err
}

// makeMax is how long the making of a topic may take.
const makeMax = 30 * time.Second

// make makes the topic, in a goroutine of its own; nobody waits for it.
func (c *coordinators[R]) make() {
	control := c.catalog.control.Load()
	if control == nil { // this node has hardly begun, and another one asks it already
		return
	}
	if c.made() || !c.making.CompareAndSwap(false, true) {
		return
	}
	c.env.goFor(peerPath, func() {
		defer c.making.Store(false)
		ctx, cancel := context.WithTimeout(context.Background(), makeMax)
		defer cancel()
		err := controller.FirstError(control.CreateTopics(ctx, []controller.NewTopic{c.catalog.asConfigured(c.topic)}, false))
		if err != nil && !c.made() {
			c.env.Log.Error("cannot create internal topic", "topic", c.topic.Name, "err", err)
		}
	})
}

// follow starts the coordinators of partitions that have come to this node, and
// stops those of partitions that have left it. The partitions run already.
func (c *coordinators[R]) follow(ctx context.Context, image *controller.Image) error {
	t, there := image.Topic(c.topic.Name)
	if !there {
		return nil
	}
	next := make([]coordinating[R], len(t.Partitions))
	if old := c.all.Load(); old != nil {
		copy(next, *old)
	}
	var failed error
	for n := range next {
		x := &next[n]
		log, err := c.catalog.Partition(partition.ID{Topic: c.topic.Name, Index: int32(n)})
		if err != nil {
			log = partition.Ref{} // it is not on this node, or not started
		}
		if *x != (coordinating[R]{}) && x.log != log {
			c.env.under.system.Root.Stop(x.ref.PID())
			if err := c.env.Tree.AwaitGone(ctx, x.ref.PID().Id); err != nil {
				return fmt.Errorf("stop the coordinator of %s-%d: %w", c.topic.Name, n, err)
			}
			*x = coordinating[R]{}
		}
		if *x != (coordinating[R]{}) || log == (partition.Ref{}) {
			continue
		}
		ref, err := c.start(log)
		if err != nil {
			failed = cmp.Or(failed, fmt.Errorf("start the coordinator of %s-%d: %w", c.topic.Name, n, err))
			continue
		}
		*x = coordinating[R]{log, ref}
	}
	c.all.Store(&next)
	return failed
}

// pids are those of all published coordinators.
func (c *coordinators[R]) pids() (pids []*actor.PID) {
	if all := c.all.Load(); all != nil {
		for _, x := range *all {
			if x != (coordinating[R]{}) {
				pids = append(pids, x.ref.PID())
			}
		}
	}
	return pids
}

// forget lets all coordinators go: they have ended.
func (c *coordinators[R]) forget() { c.all.Store(nil) }

// Slot is which of n partitions of a coordinators' topic id belongs to: Kafka's
// rule, so that tools which know it are right.
func Slot(id string, n int) int {
	h := int32(0)
	for _, r := range id {
		if r >= 0x10000 { // Java counts in UTF-16
			r -= 0x10000
			h = h*31 + 0xd800 + r>>10
			r = 0xdc00 + r&0x3ff
		}
		h = h*31 + r
	}
	if h == -1<<31 {
		return 0
	}
	return int(max(h, -h)) % n
}
