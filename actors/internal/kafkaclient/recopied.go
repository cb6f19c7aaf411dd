package kafkaclient

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/topic/scaling"
	"github.com/sluicehq/sluice/internal/topic/topiccopy"
)

// A topic that a link copies again keeps its id, and its records can have other offsets. No error tells of it.

// relocated is where reading continues in the present copy of a partition.
type relocated struct {
	at      Position
	repeats bool
	check   check
	anchor  topiccopy.Anchor
	// reused says that the source has lost records, so that its groups' offsets may be too high as well.
	reused bool
}

// check is what the present copy must show for a position to hold.
type check int

const (
	// noOtherRecord: if it has a record just before the position, that is the one that was read.
	noOtherRecord check = iota
	// sameRecord: it must have that record, since its source may have reused offsets and leader epochs.
	sameRecord
	// noEarlierEpoch is for a checkpoint that names no copy, where no other copy is on record either.
	// A promotion raises the leader epoch, and its copy back does not.
	noEarlierEpoch
	// sameAnchor is for a position that a topiccopy.Shift has given: the copy must have its last record.
	sameAnchor
)

// relocate returns false if at is known to lie in the present copy. live says that it is not a checkpoint.
func relocate(at Position, partition int32, now topiccopy.Copy, live bool) (relocated, bool) {
	created := at.Copy
	if created == 0 && !live { // of an earlier release
		created = now.First()
		if created != 0 && created == now.Created && at.Offset > 0 && at.Epoch > 0 {
			at.Copy = created
			return relocated{at: at, check: noEarlierEpoch}, true
		}
	}
	if at.Offset == none || created == 0 || !now.Replaces(created) {
		return relocated{}, false
	}
	at.Copy = now.Created
	shift, promoted := now.ShiftOf(created, partition)
	if !promoted && now.AgainFor(created) {
		return relocated{at: at, check: sameRecord}, true
	} else if !promoted {
		return relocated{at: at, check: noOtherRecord}, true
	}
	low, high := shift.Bounds(at.Offset)
	start := shift.StartAt(low, low == high && at.Offset <= shift.End)
	if shift.Last.End > 0 { // the markers and aborted records after it may have given way to others
		start.Offset = min(start.Offset, shift.Last.End)
	}
	return relocated{at: at.at(start.Offset, none), repeats: start.Repeats || start.SkipTo > 0, check: sameAnchor, anchor: shift.Last, reused: shift.Reused}, true
}

// describeAssigned returns the histories of newly assigned topics. It fails while one is unknown
// in which reading may begin after some records.
func (c *Consumer) describeAssigned(ctx context.Context, assigned map[string]map[int32]kgo.Offset, topics map[string]topicInfo) (map[string]scaling.History, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	histories, err := scaling.DescribeOrigins(ctx, c.monitor.client, slices.Collect(maps.Keys(topics)))
	for _, h := range histories {
		c.readsCopy.CompareAndSwap(false, h.Copy.Created != 0)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for partition, p := range c.partitions {
		if histories[partition.Topic].Unknown && p.next.Offset != none {
			return nil, scaling.UnknownError(partition.Topic)
		}
	}
	for topic, partitions := range assigned {
		for _, fetched := range partitions {
			group := fetched.EpochOffset()
			if histories[topic].Unknown && mayBeLinks(group.Offset, group.Epoch) {
				return nil, scaling.UnknownError(topic)
			}
		}
	}
	for partition, end := range c.subscription.origin {
		if histories[partition.Topic].Unknown && end.Offset > 0 {
			return nil, scaling.UnknownError(partition.Topic)
		}
	}
	return histories, err
}

// awaitCopies returns the assigned partitions whose positions are of an earlier copy, once the present
// one has reached them. Before that, a fetch would be out of range.
func (c *Consumer) awaitCopies(ctx context.Context, assigned map[string]map[int32]kgo.Offset, cluster clusterInfo, histories map[string]scaling.History) (map[Partition]relocated, error) {
	defer c.health.clear(wholeCopy)
	for {
		moves := c.relocations(assigned, cluster, histories)
		if len(moves) == 0 {
			return moves, nil
		}
		err := c.checkCopied(ctx, moves, histories)
		if err == nil {
			return moves, nil
		}
		if c.health.failForGood(wholeCopy, err); !backoff.Sleep(ctx, probeEveryFailing) {
			return nil, ctx.Err()
		}
		if histories, err = c.describeAssigned(ctx, assigned, cluster.topics); err != nil {
			return nil, err
		}
	}
}

// wholeCopy is the key of the health problem of awaitCopies.
var wholeCopy = Partition{Index: -3}

func (c *Consumer) relocations(assigned map[string]map[int32]kgo.Offset, cluster clusterInfo, histories map[string]scaling.History) map[Partition]relocated {
	c.mu.Lock()
	defer c.mu.Unlock()
	moves := map[Partition]relocated{}
	for partition, p := range c.partitions {
		_, ours := assigned[partition.Topic][partition.Index]
		if !ours || differ(p.next.TopicID, cluster.topics[partition.Topic].id) || c.commits.elsewhere(partition) {
			continue
		}
		if to, moved := relocate(p.next, partition.Index, histories[partition.Topic].Copy, p.live); moved {
			moves[partition] = to
		}
	}
	for topic, partitions := range assigned {
		for index, fetched := range partitions {
			partition, group := Partition{topic, index}, fetched.EpochOffset()
			fromLink := mayBeLinks(group.Offset, group.Epoch) || histories[topic].Copy.Mirroring // or it may come later
			if c.progress(partition).next.Offset != none || !fromLink {
				continue
			}
			to, doubted := c.commits.lastRead(partition).witness(index, histories[topic].Copy)
			if doubted {
				moves[partition] = to
			}
		}
	}
	return moves
}

// checkCopied takes back the moves that the copy has no record for, and drops those that prove needless.
func (c *Consumer) checkCopied(ctx context.Context, moves map[Partition]relocated, histories map[string]scaling.History) error {
	ctx, cancel := context.WithTimeout(ctx, rewindTimeout)
	defer cancel()
	admin, topics := kadm.NewClient(c.monitor.client), slices.Collect(maps.Keys(histories))
	starts, startsErr := admin.ListStartOffsets(ctx, topics...)
	ends, endsErr := admin.ListEndOffsets(ctx, topics...)
	probes := map[string]map[int32]kgo.Offset{}
	count := 0
	for partition, to := range moves {
		start, startErr := listed(starts, startsErr, partition)
		end, endErr := listed(ends, endsErr, partition)
		if err := cmp.Or(startErr, endErr, histories[partition.Topic].Copy.Await(partition.Topic, partition.Index, end, max(to.at.Offset, to.anchor.End))); err != nil {
			return err
		}
		offset := to.probe()
		if offset >= start && offset < end {
			if probes[partition.Topic] == nil {
				probes[partition.Topic] = map[int32]kgo.Offset{}
			}
			probes[partition.Topic][partition.Index] = kgo.NewOffset().At(offset)
			count++
		}
	}
	found, err := c.firstRecords(ctx, probes, count)
	for partition, to := range moves {
		start, end := starts[partition.Topic][partition.Index].Offset, ends[partition.Topic][partition.Index].Offset
		if to.at.Offset > end || to.at.Offset > start && !to.holds(found[partition]) {
			moves[partition] = relocated{at: to.at.at(start, none), repeats: true, reused: to.contradicted(found[partition], end)}
		} else if to.check == noEarlierEpoch {
			delete(moves, partition)
		}
	}
	return err
}

// probe is the offset from which holds needs a record, or none.
func (to relocated) probe() int64 {
	switch {
	case to.check == noEarlierEpoch: // the epoch may be that of the log's end, and not of a record
		return to.at.Offset
	case to.check == sameAnchor && to.anchor.End > 0:
		return to.anchor.End - 1
	case to.at.Sum != 0:
		return to.at.Offset - 1
	}
	return none
}

// holds reports whether the position is valid in a log that has r, which may be nil, at or after probe.
func (to relocated) holds(r *kgo.Record) bool {
	switch {
	case to.check == noEarlierEpoch:
		return r == nil || r.LeaderEpoch >= to.at.Epoch
	case to.check == sameAnchor:
		return to.anchor.Is(r)
	case r == nil || r.Offset >= to.at.Offset:
		return to.check != sameRecord
	}
	// The client finds where a later epoch diverges, but a source that has gone back to a disk snapshot reuses them.
	return to.check == noOtherRecord && r.LeaderEpoch > to.at.Epoch || to.at.After(r) == to.at
}

// contradicted reports whether a position that does not hold lacks its record for another reason than compaction.
func (to relocated) contradicted(r *kgo.Record, end int64) bool {
	return (to.check == sameRecord || to.check == sameAnchor) && (to.probe() >= end || r != nil && r.Offset == to.probe())
}

// firstRecords reads one record or marker from each of count offsets. It leaves out a partition that has
// none, as when it ends in an offset gap.
func (c *Consumer) firstRecords(ctx context.Context, from map[string]map[int32]kgo.Offset, count int) (map[Partition]*kgo.Record, error) {
	if count == 0 {
		return nil, nil
	}
	client, err := kgo.NewClient(append(slices.Clone(c.cfg.Options),
		kgo.ConsumePartitions(from), kgo.KeepControlRecords(), kgo.FetchIsolationLevel(kgo.ReadUncommitted()))...)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	found := map[Partition]*kgo.Record{}
	for idle := false; !idle && len(found) < count; {
		polling, cancel := context.WithTimeout(ctx, probeTimeout)
		client.PollFetches(polling).EachRecord(func(r *kgo.Record) {
			if partition := (Partition{r.Topic, r.Partition}); found[partition] == nil {
				found[partition] = r
				client.PauseFetchPartitions(map[string][]int32{r.Topic: {r.Partition}})
			}
		})
		idle = polling.Err() != nil
		cancel()
	}
	return found, ctx.Err()
}

// followsGroup reports whether the group counts, and not a relocated position. The link has translated
// the group's offset, but a running member may have read on since the rollback.
func followsGroup(to relocated, group int64, change groupChange, live bool) bool {
	return change == otherGroup || !to.reused && group != none && change.overrides() && (!live || group > to.at.Offset)
}

// resumeInCopy moves a partition into the present copy. c.mu is held.
func (c *Consumer) resumeInCopy(partition Partition, to relocated, group Position) {
	args := []any{"partition", partition.String(), "was", c.progress(partition).next.Offset, "offset", to.at.Offset}
	if to.repeats {
		c.cfg.Log.Warn("a link has copied the topic again, and the position has no exact match there; records can repeat", args...)
	} else {
		c.cfg.Log.Info("a link has copied the topic again; resuming at the same record", args...)
	}
	group.Copy = to.at.Copy
	c.jump(partition, group.with(to.at))
}

// storeCopy replaces a checkpoint from another cluster, which a restart would take for one of an earlier copy. c.mu is held.
func (c *Consumer) storeCopy(partition Partition) {
	c.commits.override(partition)
	c.jump(partition, c.progress(partition).next)
}

// noteCopy has the client replaced if it fetches from another copy than its position lies in. c.mu is held.
func (c *Consumer) noteCopy(p *progress, now topiccopy.Copy) {
	p.next.Copy = cmp.Or(p.next.Copy, now.Created)
	if now.Replaces(p.next.Copy) {
		c.leaveCopy(p)
	}
}

// leaveCopy discards what the client fetches of a partition, and has resume look at its position. c.mu is held.
func (c *Consumer) leaveCopy(p *progress) {
	p.outdated, p.recopied, c.subscription.stale = true, true, true
	c.interrupt()
}

// dropUnchecked discards what a poll has of a link's copy whose check has failed: it may lie past unread records.
// A topic that the poll has nothing of may be deleted, and must not hold up the others.
func (c *Consumer) dropUnchecked(fetches kgo.Fetches, unchecked func(topic string) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	doubtful := func(topic string, p *progress) bool {
		return p != nil && p.owned && p.next.Copy != 0 && unchecked(topic)
	}
	fetches.EachPartition(func(f kgo.FetchTopicPartition) {
		if p := c.partitions[Partition{f.Topic, f.Partition}]; doubtful(f.Topic, p) && (len(f.Records) > 0 || f.Err != nil) {
			c.leaveCopy(p)
		}
	})
	for partition, p := range c.partitions {
		if doubtful(partition.Topic, p) {
			c.fetchHook.fetched.Store(true) // the next poll may have records of the same fetch
		}
	}
}
