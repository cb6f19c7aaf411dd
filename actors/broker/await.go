package broker

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/record"
)

// Progress is how far this node has applied the metadata, for those who wait for topics.
// It has no lock: only placement advances it, and wakes the waiters after each pass.
type Progress struct {
	catalog    *Catalog
	leaders    *Leaders
	applied    atomic.Int64 // the epoch that the broker looks like
	configured atomic.Int64 // the epoch whose configs the partitions have; behind applied after some failures
	advanced   task.Broadcast
}

// reached wakes those who wait for the broker to look like some image.
func (g *Progress) reached(epoch record.Offset) {
	g.applied.Store(int64(epoch))
	g.advanced.Wake()
}

// AwaitTopics returns when the partitions of these topics have a leader, on
// whichever node, and this node is as the metadata of now has it; or when ctx
// ends. It does not wait for partitions that failed disks have left without a quorum.
func (g *Progress) AwaitTopics(ctx context.Context, names ...string) error {
	return g.awaitTopics(ctx, names, nil)
}

// servingWait bounds the wait for elected leaders to serve. Followers know a leader from its first
// message, but it refuses clients until it has committed an entry.
const servingWait = 2 * time.Second

// awaitTopics is AwaitTopics without the partitions that skip, if not nil, names.
func (g *Progress) awaitTopics(ctx context.Context, names []string, skip func(*controller.Image, *controller.Partition) bool) error {
	if err := g.awaitPartitions(ctx, names, func(image *controller.Image, id partition.ID, p *controller.Partition) bool {
		_, _, ok := g.leaders.Leader(id)
		return ok || g.leaders.QuorumOffline(id) || skip != nil && skip(image, p)
	}); err != nil {
		return err
	}
	epoch := int64(g.catalog.image().Epoch)
	if err := g.advanced.Until(ctx, func() bool { return g.applied.Load() >= epoch }); err != nil {
		return err
	}
	soon, cancel := context.WithTimeout(ctx, servingWait)
	defer cancel()
	_ = g.awaitPartitions(soon, names, func(_ *controller.Image, id partition.ID, _ *controller.Partition) bool { // most clients retry
		_, _, inSync, ok := g.leaders.Leadership(id)
		return !ok || inSync != nil // only a leader that serves announces its ISR
	})
	return nil
}

// partitionTest says whether a partition need not be waited for.
type partitionTest func(*controller.Image, partition.ID, *controller.Partition) bool

func (g *Progress) awaitPartitions(ctx context.Context, names []string, ready partitionTest) error {
	from, waits := 0, ""
	if err := g.leaders.news.Until(ctx, func() bool {
		waits = g.waitsFor(&names, &from, ready)
		return waits == ""
	}); err != nil {
		return fmt.Errorf("%s: %w", waits, err)
	}
	return nil
}

// waitsFor is what is missing of topics, "" when nothing is. It moves names and from, an
// index in the first of them, past the partitions that are ready.
func (g *Progress) waitsFor(names *[]string, from *int, ready partitionTest) string {
	image := g.catalog.image()
	for ; len(*names) > 0; *names, *from = (*names)[1:], 0 {
		t, ok := image.Topic((*names)[0])
		if !ok {
			return "topic " + (*names)[0]
		}
		for ; *from < len(t.Partitions); *from++ {
			id := partition.ID{Topic: t.Name, Index: int32(*from)}
			if !ready(image, id, &t.Partitions[*from]) {
				return "partition " + id.String()
			}
		}
	}
	return ""
}

// AwaitAll returns when every partition has a leader, or ctx ends.
func (g *Progress) AwaitAll(ctx context.Context) error {
	var names []string
	for _, t := range g.catalog.image().Topics() {
		names = append(names, t.Name)
	}
	return g.AwaitTopics(ctx, names...)
}

// AwaitLeaders is AwaitTopics without the partitions that cannot elect a leader, because
// half of their replicas or more are on nodes known to be down.
func (g *Progress) AwaitLeaders(ctx context.Context, names ...string) error {
	return g.awaitTopics(ctx, names, g.lacksQuorum)
}

func (g *Progress) lacksQuorum(image *controller.Image, p *controller.Partition) bool {
	down := 0
	for _, node := range p.Replicas {
		// A node that has just started has met nobody yet, which says nothing about the others.
		if is, _ := image.Broker(node); !g.leaders.Reachable(image, node) && (is.State == controller.Fenced || g.leaders.met(node)) {
			down++
		}
	}
	return 2*down >= len(p.Replicas)
}

// configSyncTimeout outlasts an election of the controller.
const configSyncTimeout = 30 * time.Second

// configSync implements partition.Env.SyncConfig. One request is in flight at a time, and its
// result serves all who called before it began.
type configSync struct {
	request func(context.Context) error
	begun   atomic.Int64 // requests

	lock  chan struct{} // guards the rest
	ended int64         // the request that err is of
	err   error
}

func newConfigSync(request func(context.Context) error) *configSync {
	return &configSync{request: request, lock: make(chan struct{}, 1)}
}

func (s *configSync) sync(ctx context.Context) error {
	before := s.begun.Load()
	select {
	case s.lock <- struct{}{}:
		defer func() { <-s.lock }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if s.ended > before {
		return s.err
	}
	number := s.begun.Add(1)
	err := s.request(ctx)
	if ctx.Err() == nil { // else the error is only this caller's
		s.ended, s.err = number, err
	}
	return err
}

// awaitConfigs returns when the partitions have every config that was set before the call, on whichever node.
func (g *Progress) awaitConfigs(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, configSyncTimeout)
	defer cancel()
	if err := g.catalog.Controller().CatchUp(ctx); err != nil {
		return fmt.Errorf("nothing is deleted until the controller confirms the topic's configs; start or reconnect the missing nodes: %w", err)
	}
	epoch := int64(g.catalog.image().Epoch)
	if err := g.advanced.Until(ctx, func() bool { return g.configured.Load() >= epoch }); err != nil {
		return fmt.Errorf("nothing is deleted until this node has applied the newest metadata; see its log: %w", err)
	}
	return nil
}
