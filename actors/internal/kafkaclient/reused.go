package kafkaclient

import (
	"cmp"
	"context"
	"math"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/topic/scaling"
	"github.com/sluicehq/sluice/internal/topic/topiccopy"
)

// A link's source that goes back to a disk snapshot may keep its groups' offsets, which then lie
// after records that nobody has read. The link commits them in the next copy of the topic.

// lastRead is the last position that a member has committed in a link's copy of a partition.
type lastRead struct {
	Copy   int64  `json:"copy"`
	Offset int64  `json:"offset"`
	Epoch  int32  `json:"epoch"`
	Sum    uint32 `json:"sum,omitempty"`
	// Reused says that the link may still commit an offset that is too high.
	Reused bool `json:"reused,omitempty"`
}

// mayBeLinks reports whether a link may have committed a group's offset. Consumers commit a leader epoch.
func mayBeLinks(offset int64, epoch int32) bool { return offset > 0 && epoch < 0 }

// relocate is for a member without a position. The result counts only if the decision finds reused offsets.
func (l lastRead) relocate(partition int32, now topiccopy.Copy) (relocation, bool) {
	at := Position{Offset: l.Offset, Epoch: l.Epoch, Copy: l.Copy, Sum: l.Sum}
	_, promoted := now.ShiftOf(l.Copy, partition)
	switch {
	case !now.Again():
		return relocation{}, false
	case l.Copy != 0 && !promoted: // or it is the present copy
	case len(now.Earlier) > 0:
		at = Position{Offset: math.MaxInt64, Copy: now.Earlier[len(now.Earlier)-1].Created}
	default:
		return relocation{}, false
	}
	return relocate(at, partition, now, false)
}

// reusedIn reports whether the member has found reused offsets in the copy, while that was a mirror.
func (l lastRead) reusedIn(created int64) bool { return l.Reused && l.Copy == created }

// limit takes back the group's offset if the link has raised it again while the member was stopped.
func (l lastRead) limit(group Position) Position {
	if l.reusedIn(group.Copy) && mayBeLinks(group.Offset, group.Epoch) && group.Offset > l.Offset {
		return group.at(l.Offset, none)
	}
	return group
}

// distrustGroup returns the group's position that counts for a newly assigned partition. c.mu is held.
func (c *Consumer) distrustGroup(partition Partition, group Position, now topiccopy.Copy, reused bool) Position {
	last := c.commits.lastRead(partition)
	c.progress(partition).reused = now.Mirroring && (reused || last.reusedIn(now.Created))
	limited := last.limit(group)
	if limited != group {
		c.cfg.Log.Warn("the group's offset may come from a link's source that has lost records; resuming at the last commit of this member",
			"group", c.cfg.Group, "partition", partition.String(), "was", group.Offset, "offset", limited.Offset)
	}
	return limited
}

// lastRead is zero if the member has read no copy in its present group.
func (m *committer) lastRead(partition Partition) lastRead {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := m.get(partition)
	if c.Group != m.group {
		return lastRead{}
	}
	return c.Read
}

// noteRead follows a commit that the group has accepted. Until then a restart must check the copy again.
func (m *committer) noteRead(partition Partition, at Position, reused bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if at.Copy != 0 {
		c := m.get(partition)
		c.Read = lastRead{Copy: at.Copy, Offset: at.Offset, Epoch: at.Epoch, Sum: at.Sum, Reused: reused}
		m.commits[partition.String()] = c
	}
}

// A topic with scale=ordered can lose a partition and get a new one of that number between two
// probes. The client then goes on fetching at its old offset, and no error tells of it.

// fetchHook notes that the client has fetched records. One fetch may serve many polls.
type fetchHook struct{ fetched atomic.Bool }

// OnFetchBatchRead implements kgo.HookFetchBatchRead.
func (h *fetchHook) OnFetchBatchRead(kgo.BrokerMetadata, string, int32, kgo.FetchBatchMetrics) {
	h.fetched.Store(true)
}

// replaceable leaves out topics with one partition, which is never removed, unless they may be a link's copies.
func replaceable(topics map[string]topicInfo, copies bool) (names []string) {
	for name, t := range topics {
		if len(t.leaders) > 1 || copies {
			names = append(names, name)
		}
	}
	return names
}

func (c *Consumer) describeHistories(ctx context.Context, topics map[string]topicInfo) (map[string]scaling.History, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	return scaling.Describe(ctx, c.monitor.client, replaceable(topics, c.readsCopy.Load()))
}

// checkRegrown runs between a poll and the use of its result. After a failure the probe's check
// follows, which may repeat records; but see dropUnchecked.
func (c *Consumer) checkRegrown(ctx context.Context, fetches kgo.Fetches) {
	c.mu.Lock()
	ordered, topics := c.order.found, c.subscription.topics
	c.mu.Unlock()
	if (ordered || c.readsCopy.Load()) && (c.fetchHook.fetched.Swap(false) || fetches.Err() != nil) {
		histories, err := c.describeHistories(ctx, topics)
		c.rewindRegrown(histories)
		c.dropUnchecked(fetches, func(topic string) bool { return err != nil || histories[topic].Unknown })
	}
}

// rewindRegrown moves the owned partitions that were replaced to their start, and has the client replaced.
func (c *Consumer) rewindRegrown(histories map[string]scaling.History) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for partition, p := range c.partitions {
		if !p.owned {
			continue // resume looks at it
		}
		c.noteCopy(p, histories[partition.Topic].Copy)
		now := histories[partition.Topic].Incarnation(partition.Index)
		p.next.Incarnation = cmp.Or(p.next.Incarnation, now)
		if !p.next.Incarnation.ReplacedBy(now) {
			continue
		}
		c.cfg.Log.Warn("topic has shrunk and grown again; reading its new partition from the start", "partition", partition.String())
		c.jump(partition, Position{TopicID: p.next.TopicID, Epoch: none, Incarnation: now, Copy: p.next.Copy})
		// An old offset may have reached the group meanwhile, and the next owner may be another member.
		p.settled, p.dirty = p.next, true
		p.consumed, p.outdated, c.subscription.stale = false, true, true
	}
}

// addedAfterRecovery reports whether a partition lacks the jump in leader epochs that a restore or failover
// has left in the first one. It may then have the offsets of a partition that was lost, with the group's offset.
// A cluster that is rolledBack to a disk snapshot has no jump.
func (t topicInfo) addedAfterRecovery(index int32, rolledBack bool) bool {
	epoch, exists := t.epochs[index]
	return exists && (rolledBack || lineage.Branched(epoch, t.epochs[0])) && !lineage.Branched(0, epoch)
}
