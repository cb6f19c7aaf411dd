package kafkaclient

import (
	"cmp"
	"context"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/topic/scaling"
)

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
