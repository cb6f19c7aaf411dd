package kafkaclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/topic/scaling"
	"github.com/sluicehq/sluice/internal/topic/topiccopy"
)

// settleTimeout is how long a rebalance waits for batches that were handed out. What is
// not settled by then, the next owner of the partition reads again.
const settleTimeout = 5 * time.Second

// lastSettleTimeout is that time for the batches that a stop has flushed.
const lastSettleTimeout = time.Second

var errNoOffset = errors.New("the group has no offset and auto.offset.reset is none; commit an offset or change the setting")

func (c *Consumer) assigned(ctx context.Context, client *kgo.Client, partitions map[string][]int32) {
	c.health.clear(wholeGroup)
	if c.cfg.OnAssigned != nil {
		c.cfg.OnAssigned(ctx, client, partitions)
	}
}

// resume chooses where newly assigned partitions start, given the group's offsets.
func (c *Consumer) resume(ctx context.Context, offsets map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
	if len(offsets) == 0 {
		return offsets, nil
	}
	c.hold(offsets)
	_ = c.release(ctx) // each probe tries again, and reports a failure
	cluster, err := c.monitor.describe(ctx, slices.Collect(maps.Keys(offsets)))
	var histories map[string]scaling.History
	if err == nil {
		histories, err = c.describeAssigned(ctx, offsets, cluster.topics)
	}
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if err != nil {
		return nil, err
	}
	absence := c.commits.enter(cluster.id)
	moves, err := c.awaitCopies(ctx, offsets, cluster, histories)
	if err != nil {
		return nil, cmp.Or(ctx.Err(), err)
	}
	mayHaveExpired := c.lacksOffset(offsets) && absence >= c.monitor.offsetRetention(ctx, cluster.brokers)
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for topic, partitions := range offsets {
		for index, fetched := range partitions {
			committed, h := fetched.EpochOffset(), histories[topic]
			group := Position{
				TopicID: cluster.topics[topic].id, Offset: max(committed.Offset, none), Epoch: committed.Epoch, Incarnation: h.Incarnation(index), Copy: h.Copy.Created,
			}
			partition := Partition{topic, index}
			group = c.distrustGroup(partition, group, h.Copy, moves[partition].reused)
			arrives := c.commits.elsewhere(partition) && c.progress(partition).next.Offset != none
			start, ok := c.resumePartition(partition, group, cluster.topics[topic], h.Copy, mayHaveExpired, moves)
			if !ok {
				delete(partitions, index)
				continue
			}
			partitions[index] = start
			if arrives && len(h.Copy.Earlier) > 0 {
				c.storeCopy(partition)
			}
		}
	}
	c.commits.wakeUp()
	return offsets, nil
}

// lacksOffset reports whether the group has no offset for a partition that an earlier run has read.
func (c *Consumer) lacksOffset(offsets map[string]map[int32]kgo.Offset) bool {
	for _, partition := range slices.AppendSeq(c.commits.partitions(), maps.Keys(c.cfg.Checkpoints)) {
		if fetched, assigned := offsets[partition.Topic][partition.Index]; assigned && fetched.EpochOffset().Offset < 0 {
			return true
		}
	}
	return false
}

// resumePartition is resume for one partition; false leaves it unread. c.mu is held.
func (c *Consumer) resumePartition(partition Partition, group Position, topic topicInfo, copied topiccopy.Copy, mayHaveExpired bool, moves map[Partition]relocated) (kgo.Offset, bool) {
	p := c.progress(partition)
	known, live := p.next.Offset != none, p.live
	group.TopicID = cmp.Or(group.TopicID, p.next.TopicID) // the topic may be missing just now
	group.Incarnation = cmp.Or(group.Incarnation, p.next.Incarnation)
	if !c.commits.elsewhere(partition) && !differ(p.next.TopicID, group.TopicID) {
		group.Copy = cmp.Or(group.Copy, p.next.Copy)
	}
	// Only sluice has incarnations, and it expires no offset of a running member: its disks have gone back.
	rolledBack := live && group.Incarnation != 0 && c.commits.confirmedHere(partition)
	lost := p.next.Offset > 0 && group.Offset == none && topic.addedAfterRecovery(partition.Index, rolledBack)
	recreated := lost || p.next.replacedBy(group)
	migrated := !live && c.commits.elsewhere(partition) // the configuration names another cluster now
	change := unchanged
	if known && !live {
		change = c.commits.rejoin(partition, group.Offset, p.next.Offset, mayHaveExpired)
	} else if !c.commits.observe(partition, group.Offset) {
		change = offsetMoved
	}
	ours := !change.overrides()
	p.owned, p.live, p.outdated, p.recopied = true, true, false, false
	if !p.consumed {
		p.since = time.Now()
	}
	c.health.clear(partition)
	_, inZooKeeper := c.oldOffsets[partition]
	switch to, recopied := moves[partition]; {
	case !known && to.reused && mayBeLinks(group.Offset, group.Epoch):
		c.cfg.Log.Warn("a link has copied the topic again from a source that has lost records, so the group's offset may be too high; reading from the start, so records can repeat",
			"group", c.cfg.Group, "partition", partition.String(), "was", group.Offset)
		c.jump(partition, group.at(to.at.Offset, none))
		return kgo.NewOffset().AtStart(), true
	case known && recopied && !followsGroup(to, group.Offset, change, live):
		c.resumeInCopy(partition, to, group)
	case recreated && !migrated && change != otherGroup && (ours || group.Offset == none) && c.cfg.Reset != "none":
		// Whatever the new topic holds was written after what this member has read.
		c.cfg.Log.Warn("reading a recreated topic or partition from its start", "partition", partition.String())
		p.consumed = false
		c.jump(partition, group.at(0, none))
	case known && !recreated && (ours && (live || p.next.Offset >= group.Offset) || live && group.Offset == none):
		if change == offsetExpired || change == offsetMissing {
			c.cfg.Log.Warn(string(change)+"; resuming at sluice's checkpoint. To read again, use sluice source rewind",
				"group", c.cfg.Group, "partition", partition.String(), "offset", p.next.Offset)
		}
		p.next = group.with(p.next)
		if !live { // new partitions may wait for the commit of this checkpoint
			p.settled = p.next
		}
		p.dirty = p.settled.Offset != none && p.settled.Offset != group.Offset
	case group.Offset != none && known && (!ours || recreated):
		c.cfg.Log.Info(string(cmp.Or(change, offsetMoved))+"; resuming there",
			"group", c.cfg.Group, "partition", partition.String(), "offset", group.Offset, "was", p.next.Offset)
		p.consumed, p.since = false, time.Now()
		c.jump(partition, group)
	case group.Offset != none:
		if !c.cfg.Trimmed {
			c.cfg.Log.Info("resuming at the group's offset", "group", c.cfg.Group, "partition", partition.String(), "offset", group.Offset)
		}
		p.jump(group)
		p.committed = group.Offset
	case !known && !inZooKeeper && c.cfg.Reset == "latest" && copied.Again() && copied.Mirroring:
		// The group's offset may have gone with the deleted copy, and a link commits none for a group with members.
		c.cfg.Log.Warn("a link is copying the topic again, and the group has no offset; reading from the start, so records can repeat",
			"group", c.cfg.Group, "partition", partition.String())
		c.jump(partition, group.at(0, none))
		return kgo.NewOffset().AtStart(), true
	default:
		if known && !ours {
			c.cfg.Log.Warn(string(change)+"; starting as auto.offset.reset says",
				"group", c.cfg.Group, "partition", partition.String(), "was", p.next.Offset, "auto.offset.reset", c.cfg.Reset)
		} else if !c.cfg.Trimmed && len(c.oldOffsets) == 0 {
			c.cfg.Log.Info("the group has no offset; starting as auto.offset.reset says",
				"group", c.cfg.Group, "partition", partition.String(), "auto.offset.reset", c.cfg.Reset)
		}
		// An operator deletes a group to skip what it has not read.
		deleted := change == offsetDeleted || change == offsetMoved && !mayHaveExpired && (known || c.subscription.hadAtFirst(partition, group))
		return c.firstOffset(partition, group, known, deleted)
	}
	return p.next.start(), true
}

// firstOffset applies auto.offset.reset to a partition without a committed offset. c.mu is held.
func (c *Consumer) firstOffset(partition Partition, group Position, known, deleted bool) (kgo.Offset, bool) {
	p := c.progress(partition)
	if offset, ok := c.oldOffsets[partition]; ok && !known {
		delete(c.oldOffsets, partition)
		c.jump(partition, group.at(offset, none))
		return p.next.start(), true
	}
	origins := c.subscription.first
	if deleted {
		origins = c.subscription.origin
	}
	origin, existed := origins[partition]
	switch existed = existed && origin.sameLog(group); {
	case c.cfg.Reset == "none":
		c.health.failForGood(partition, errNoOffset)
		return kgo.Offset{}, false
	case existed && origin.Offset != none:
		// The jump is committed, so that a restart does not look for the end again.
		c.jump(partition, group.at(origin.Offset, origin.Epoch))
		return p.next.start(), true
	case known:
		c.jump(partition, group.at(0, none))
	default:
		p.jump(group.at(none, none))
	}
	if existed {
		return kgo.NewOffset().AtEnd(), true
	}
	return kgo.NewOffset().AtStart(), true
}

// revoked commits what is settled before partitions go to another member.
func (c *Consumer) revoked(ctx context.Context, client *kgo.Client, partitions map[string][]int32) {
	if len(partitions) > 0 && ctx.Err() == nil {
		c.awaitSettled(ctx)
		c.commitOrWarn(ctx, client)
	}
	c.disown(partitions)
	if c.cfg.OnRevoked != nil {
		c.cfg.OnRevoked(partitions)
	}
}

// lost runs when the session has failed. franz-go rejoins under the same member ID.
func (c *Consumer) lost(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
	c.disown(partitions)
	if c.cfg.OnLost != nil {
		c.cfg.OnLost(partitions)
	}
}

func (c *Consumer) disown(partitions map[string][]int32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for topic, indexes := range partitions {
		for _, index := range indexes {
			c.progress(Partition{topic, index}).owned = false
			delete(c.order.held, Partition{topic, index})
			c.health.clear(Partition{topic, index})
		}
	}
}

// awaitSettled waits up to settleTimeout until nothing of an owned partition is pending.
func (c *Consumer) awaitSettled(ctx context.Context) {
	if c.cfg.Buffer != nil {
		defer c.cfg.Buffer.Suspend()()
	}
	c.awaitSettledWithin(ctx, settleTimeout, c.ended)
}

func (c *Consumer) awaitSettledWithin(ctx context.Context, limit time.Duration, ended <-chan struct{}) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for {
		c.mu.Lock()
		pending, settled := false, c.settled.Next()
		for _, p := range c.partitions {
			pending = pending || p.owned && len(p.pending) > 0
		}
		c.mu.Unlock()
		if !pending {
			return
		}
		select {
		case <-settled:
		case <-ctx.Done():
			return
		case <-ended:
			return
		}
	}
}

// sessionErrors notes the failures of one client's group session when they happen. The poll
// that also reports them may come after the member has rejoined, and nothing would clear them then.
type sessionErrors struct {
	group    string
	health   *consumerHealth
	unpolled atomic.Int64 // noted, and still to come from a poll
}

// OnGroupManageError is franz-go's hook. It runs before the error is queued for a poll.
func (s *sessionErrors) OnGroupManageError(err error) {
	s.unpolled.Add(1)
	s.note(err)
}

// polled notes what the hook is not told: failing heartbeats under group.protocol=consumer.
func (s *sessionErrors) polled(err error) {
	if s.unpolled.Load() > 0 {
		s.unpolled.Add(-1)
		return
	}
	s.note(err)
}

func (s *sessionErrors) note(err error) {
	s.health.fail(wholeGroup, fmt.Errorf("cannot join group %s: %w%s", s.group, explain(err), joinHint(err)))
}

func joinHint(err error) string {
	switch {
	case errors.Is(err, kerr.InconsistentGroupProtocol):
		return " Set partition.assignment.strategy to an assignor that the other members have."
	case errors.Is(err, kerr.InvalidSessionTimeout):
		return " Change session.timeout.ms."
	case errors.Is(err, kerr.FencedInstanceID):
		return " Give every agent its own group.instance.id."
	}
	return ""
}
