package group

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/record"
)

const (
	// loadRetry is how long to wait for a partition that cannot be read yet.
	loadRetry = 100 * time.Millisecond
	// closedLook is how often who waits for the log looks whether anybody waits
	// for him.
	closedLook = time.Second
	// syncTimeout bounds one attempt to catch up with the metadata.
	syncTimeout = 5 * time.Second
)

// read makes the state that the log tells. It tries until the log can be read or
// the leadership of epoch is over; a coordinator without its past is none.
func (c *coordinator) read(ctx context.Context, life int, epoch int32) loaded {
	for attempt := 0; ; attempt++ {
		m, err := c.readOnce(life, epoch)
		if err == nil {
			err = c.syncWorld(ctx, &m)
		}
		if err == nil {
			return m
		}
		if ctx.Err() != nil || !c.leads(epoch) {
			return loaded{}
		}
		wait := backoff.Policy{Min: loadRetry, Max: 30 * time.Second}.Delay(attempt)
		c.Logger.Warn("group coordinator cannot read its log", "partition", c.Log.ID(), "err", err, "retry", wait)
		c.put(loadFailed{life, err})
		if !backoff.Sleep(ctx, wait) {
			return loaded{}
		}
	}
}

// syncWorld catches up with the metadata if the log names a topic that this node does not know.
// It may be new rather than deleted, and the offsets of deleted topics are dropped. Other loads
// do not depend on the controller.
func (c *coordinator) syncWorld(ctx context.Context, m *loaded) error {
	if c.SyncWorld == nil || m.state.knowsAllTopics() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()
	if err := c.SyncWorld(ctx); err != nil {
		return fmt.Errorf("ask the controller which topics are deleted: %w", err)
	}
	m.world = c.World()
	m.state.world = m.world
	return nil
}

// knowsAllTopics reports whether the world has each partition in which a group has a position.
func (s *State) knowsAllTopics() bool {
	for _, g := range s.groups {
		for _, offsets := range append(slices.Collect(maps.Values(g.pending)), g.offsets) {
			for tp, c := range offsets {
				if t, known := s.world.Topic(tp.topic); !known || c.topicID != (TopicID{}) && c.topicID != t.ID {
					return false
				}
			}
		}
		if g.share == nil {
			continue
		}
		for p, st := range g.share.states {
			if t, known := s.world.TopicByID(p.topic); !known || max(p.partition+1, st.Partitions) > t.Partitions {
				return false
			}
		}
	}
	return true
}

// leads says that the leadership of epoch is not over.
func (c *coordinator) leads(epoch int32) bool { return c.Log.Leading() && c.Log.LeaderEpoch() == epoch }

// readOnce reads all that the log holds when it begins, also what is not
// committed yet: it will be, or the leadership is over.
func (c *coordinator) readOnce(life int, epoch int32) (loaded, error) {
	world := c.World()
	state := NewState(c.Config, world, freshID)
	_, state.ahead = c.clock.Read()
	// An injected clock shift must not age the committed offsets until they expire.
	state.ahead -= max(0, c.Tree.Faults().ClockOffset().Milliseconds())
	state.firstEpoch = epoch == 0
	began := time.Now()
	stable := c.Log.LastStable() // first, so that the markers of all below it lie before end
	next, end := c.Log.LogStart(), c.Log.LogEnd()
	for next < end {
		if err := c.awaitCommit(epoch, next+1); err != nil {
			return loaded{}, err
		}
		after, err := replay(state, c.Log, next, end, c.Logger)
		if err != nil {
			return loaded{}, err
		}
		next = after
		state.dropDeleted()
	}
	state.abortUnmarked(stable, c.Logger)
	c.Logger.Debug("groups read", "partition", c.Log.ID(), "groups", len(state.groups), "records", end, "took", time.Since(began))
	return loaded{life, state, world, next}, nil
}

// dropDeleted forgets what replayed tombstones have left of groups, so that reading a log
// takes memory for the groups that exist and not for all that it names.
func (s *State) dropDeleted() {
	for _, g := range s.groups {
		if g.classic != nil {
			s.settle(g)
		}
	}
}

// awaitCommit returns when the log is committed up to an offset, or with an error
// when the leadership of epoch is over.
func (c *coordinator) awaitCommit(epoch int32, to record.Offset) error {
	if c.leads(epoch) && c.Log.HighWatermark() >= to {
		return nil
	}
	woken := make(chan struct{}, 1)
	w := &partition.Watcher{Wake: func() { task.Notify(woken) }}
	c.Log.Watch(w)
	defer c.Log.Unwatch(w)
	for c.leads(epoch) {
		if c.Log.HighWatermark() >= to {
			return nil
		}
		if !task.WaitAtMost(woken, closedLook) && c.inbox.Closed() {
			return partition.ErrNotLeader
		}
	}
	return partition.ErrNotLeader
}
