package kafkaclient

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/topic/scaling"
	"github.com/sluicehq/sluice/internal/topic/topiccopy"
)

// A topic that a link copies again keeps its id, and its records can have other offsets. No error tells of it.

// relocation is a position whose place in the present copy has yet to be decided.
type relocation struct {
	topiccopy.Relocation
	// from is the position, with the Copy that it is moving to.
	from Position
}

// relocated is where reading continues in the present copy of a partition.
type relocated struct {
	at      Position
	repeats bool
	// reused says that the source has lost records, so that its groups' offsets may be too high as well.
	reused bool
}

// relocate returns false if at is known to lie in the present copy. live says that it is not a checkpoint.
func relocate(at Position, partition int32, now topiccopy.Copy, live bool) (relocation, bool) {
	if at.Offset == none || at.Copy == 0 && live { // noteCopy gives the latter its copy
		return relocation{}, false
	}
	p := topiccopy.Position{Offset: at.Offset, Copy: at.Copy, ChecksEpoch: true, Unlabeled: unlabeled(at)}
	if at.Sum != 0 {
		p.Last = topiccopy.Delivered{Offset: at.Offset - 1, Epoch: at.Epoch, Is: func(r *kgo.Record) bool { return at.After(r) == at }}
	}
	r, needed := now.Relocate(p, partition)
	from := at
	from.Copy = now.Created
	return relocation{r, from}, needed
}

// expected is where reading continues if the copy bears the position out.
func (r relocation) expected() Position {
	if r.Presumed || !r.Promoted {
		return r.from
	}
	offset := r.Shifted().Offset
	return r.from.at(min(offset, cmp.Or(r.Shift.Last.End, offset)), none)
}

// decide returns false if the position proves to lie in the present copy. It fails with errUnread.
func (r relocation) decide(log *probedLog) (relocated, bool, error) {
	outcome, err := r.Decide(log, log.start, log.end)
	// The client cannot skip a range, so it reads that again.
	to := relocated{at: r.from, repeats: outcome.Repeats || outcome.SkipTo > 0, reused: r.Shift.Reused}
	if r.Promoted || outcome.Unconfirmed { // the epoch is that of the earlier copy, and would look like a truncation
		to.at = r.from.at(outcome.Offset, none)
	}
	if outcome.Unconfirmed {
		to.reused = !r.Presumed && (r.Again || r.Promoted) && log.contradicts()
	}
	return to, !r.Presumed || outcome.Unconfirmed, err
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
		pending := c.relocations(assigned, cluster, histories)
		if len(pending) == 0 {
			return nil, nil
		}
		moves, err := c.decideAll(ctx, pending, histories)
		if err == nil {
			return moves, nil
		}
		c.health.failForGood(wholeCopy, err)
		if !backoff.Sleep(ctx, probeEveryFailing) {
			return nil, ctx.Err()
		}
		if histories, err = c.describeAssigned(ctx, assigned, cluster.topics); err != nil {
			return nil, err
		}
	}
}

// wholeCopy is the key of the health problem of awaitCopies.
var wholeCopy = Partition{Index: -3}

func (c *Consumer) relocations(assigned map[string]map[int32]kgo.Offset, cluster clusterInfo, histories map[string]scaling.History) map[Partition]relocation {
	c.mu.Lock()
	defer c.mu.Unlock()
	moves := map[Partition]relocation{}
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
			if to, needed := c.commits.lastRead(partition).relocate(index, histories[topic].Copy); needed {
				moves[partition] = to
			}
		}
	}
	return moves
}

// decideAll fetches what the decisions ask for, for all partitions at once. It leaves out those that
// need no move, and fails while a copy is too short to decide.
func (c *Consumer) decideAll(ctx context.Context, pending map[Partition]relocation, histories map[string]scaling.History) (map[Partition]relocated, error) {
	ctx, cancel := context.WithTimeout(ctx, rewindTimeout)
	defer cancel()
	admin, topics := kadm.NewClient(c.monitor.client), slices.Collect(maps.Keys(histories))
	starts, startsErr := admin.ListStartOffsets(ctx, topics...)
	ends, endsErr := admin.ListEndOffsets(ctx, topics...)
	logs := map[Partition]*probedLog{}
	for partition, r := range pending {
		start, startErr := listed(starts, startsErr, partition)
		end, endErr := listed(ends, endsErr, partition)
		if err := cmp.Or(startErr, endErr, histories[partition.Topic].Copy.Await(partition.Topic, partition.Index, end, r.Needs())); err != nil {
			return nil, err
		}
		logs[partition] = newProbedLog(start, end)
	}
	moves := map[Partition]relocated{}
	for len(logs) > 0 {
		probes := map[string]map[int32]kgo.Offset{}
		for partition, log := range logs {
			to, moved, err := pending[partition].decide(log)
			if errors.Is(err, errUnread) {
				if probes[partition.Topic] == nil {
					probes[partition.Topic] = map[int32]kgo.Offset{}
				}
				probes[partition.Topic][partition.Index] = kgo.NewOffset().At(log.asked)
				continue
			}
			delete(logs, partition)
			if moved {
				moves[partition] = to
			}
		}
		found, err := c.firstRecords(ctx, probes, len(logs))
		if err != nil {
			return nil, err
		}
		for partition, log := range logs {
			log.found[log.asked] = found[partition]
		}
	}
	return moves, nil
}

// errUnread says that a decision needs the first record from probedLog.asked on.
var errUnread = errors.New("the record has not been fetched")

// probedLog is a topiccopy.Log that sees only the first record or marker from an offset on.
type probedLog struct {
	start, end int64
	found      map[int64]*kgo.Record // by the offset of the fetch; nil where there is none
	asked      int64                 // the offset of the last lookup, or none
}

func newProbedLog(start, end int64) *probedLog {
	return &probedLog{start: start, end: end, found: map[int64]*kgo.Record{}, asked: none}
}

func (l *probedLog) firstFrom(offset int64) (*kgo.Record, error) {
	l.asked = offset
	r, fetched := l.found[offset]
	if !fetched && offset >= l.start && offset < l.end {
		return nil, errUnread
	}
	return r, nil
}

func (l *probedLog) LastBefore(end int64) (*kgo.Record, error) {
	r, err := l.firstFrom(end - 1)
	if r == nil || r.Offset >= end {
		return nil, err
	}
	return r, nil
}

func (l *probedLog) Search(from, end int64, visit func(*kgo.Record) bool) error {
	r, err := l.firstFrom(from)
	if r != nil && r.Offset < end {
		visit(r)
	}
	return err
}

func (l *probedLog) EpochEnd(int32) (int64, error) { return -1, nil }

// Anchored vouches for nothing after the anchor, since it has not looked there.
func (l *probedLog) Anchored(a topiccopy.Anchor, _ int64) (int64, error) {
	r, err := l.LastBefore(a.End)
	if !a.Is(r) {
		return -1, err
	}
	return a.End, nil
}

// contradicts reports whether the record that was asked for is missing for another reason than
// compaction or retention: the log ends before it, or has another one there.
func (l *probedLog) contradicts() bool {
	r := l.found[l.asked]
	return l.asked >= l.end || r != nil && r.Offset == l.asked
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
	unconfirmed := func(topic string, p *progress) bool {
		return p != nil && p.owned && p.next.Copy != 0 && unchecked(topic)
	}
	fetches.EachPartition(func(f kgo.FetchTopicPartition) {
		if p := c.partitions[Partition{f.Topic, f.Partition}]; unconfirmed(f.Topic, p) && (len(f.Records) > 0 || f.Err != nil) {
			c.leaveCopy(p)
		}
	})
	for partition, p := range c.partitions {
		if unconfirmed(partition.Topic, p) {
			c.fetchHook.fetched.Store(true) // the next poll may have records of the same fetch
		}
	}
}
