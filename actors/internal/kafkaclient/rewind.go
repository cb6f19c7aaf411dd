package kafkaclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/pipeline/rewind"
	"github.com/sluicehq/sluice/internal/topic/scaling"
)

// rewindTimeout bounds the planning of a rewind, and its commit.
const rewindTimeout = 30 * time.Second

// PlanRewind plans a reset of the group's offsets, for a Consumer that is never run. highest has
// the checkpoints of the channel that is furthest. The caller stores the returned positions.
func (c *Consumer) PlanRewind(ctx context.Context, r rewind.Request, highest map[Partition]int64) (rewind.Plan, map[Partition]Position, error) {
	var plan rewind.Plan
	offset, err := r.Offset()
	if err != nil {
		return plan, nil, err
	}
	now, err := c.listOffsets(ctx, r.Time)
	if err != nil {
		return plan, nil, err
	}
	moved := map[Partition]Position{}
	for name, topic := range now.topics {
		for index := range int32(len(topic.leaders)) {
			partition := Partition{name, index}
			if !r.Selects(partition.String()) {
				continue
			}
			first, firstErr := listed(now.firsts, nil, partition)
			end, endErr := listed(now.ends, nil, partition)
			if err := cmp.Or(firstErr, endErr); err != nil {
				return plan, nil, fmt.Errorf("list the offsets of %s: %w", partition, err)
			}
			low, high := c.positionAtStart(partition, now, highest[partition], end)
			to, moves := rewind.Back(max(first, offset), low, high)
			plan.Moves = append(plan.Moves, rewind.Between(partition.String(), high, to, "offsets"))
			if moves {
				moved[partition] = Position{TopicID: topic.id, Offset: to, Epoch: none, Copy: now.histories[name].Copy.Created}
			}
		}
	}
	if len(moved) > 0 {
		plan.Prepare = func(ctx context.Context) error { return c.resetGroup(ctx, moved) }
	}
	return plan, moved, nil
}

// clusterOffsets is what a rewind needs to know of a cluster.
type clusterOffsets struct {
	clusterInfo
	group          kadm.OffsetResponses
	firsts, ends   kadm.ListedOffsets
	histories      map[string]scaling.History
	mayHaveExpired bool
	first          map[Partition]Position // see subscription.first; nil without a position
}

// listOffsets has in firsts the first record of each partition that is not older than since.
func (c *Consumer) listOffsets(ctx context.Context, since time.Time) (now clusterOffsets, err error) {
	ctx, cancel := context.WithTimeout(ctx, rewindTimeout)
	defer cancel()
	if err := c.findBrokers(ctx); err != nil {
		return now, err
	}
	if c.monitor, err = newMonitor(c.cfg.Options, c.cfg.Log); err != nil {
		return now, err
	}
	defer c.monitor.client.Close()
	if now.clusterInfo, err = c.describeTopics(ctx); err != nil {
		return now, fmt.Errorf("%w; if the stopped node is that Kafka, start it, undeploy the topology, and use sluice group seek %s", err, c.cfg.Group)
	}
	topics := slices.Collect(maps.Keys(now.topics))
	if len(topics) == 0 {
		return now, errors.New("none of its topics exists, or may be read; check kafka.topics and the ACLs")
	}
	admin := kadm.NewClient(c.monitor.client)
	now.group, err = admin.FetchOffsets(ctx, c.cfg.Group)
	if err = cmp.Or(err, now.group.Error()); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return now, fmt.Errorf("read the offsets of group %s: %w", c.cfg.Group, explain(err))
	}
	if since.UnixMilli() > 0 {
		now.firsts, err = admin.ListOffsetsAfterMilli(ctx, since.UnixMilli(), topics...)
	} else {
		now.firsts, err = admin.ListStartOffsets(ctx, topics...)
	}
	if err == nil {
		now.ends, err = c.monitor.listEnds(ctx, topics...)
	}
	if err != nil {
		return now, fmt.Errorf("list offsets: %w", explain(err))
	}
	if now.histories, err = scaling.DescribeOrigins(ctx, c.monitor.client, topics); err != nil {
		return now, err
	}
	now.mayHaveExpired = c.commits.enter(now.id) >= c.monitor.offsetRetention(ctx, now.brokers)
	now.first = c.earlierStart(now.id, now.group)
	return now, nil
}

// positionAtStart is where the slowest and the furthest channel would continue without a rewind.
func (c *Consumer) positionAtStart(partition Partition, now clusterOffsets, highest, end int64) (low, high int64) {
	group := int64(none)
	if committed, ok := now.group.Lookup(partition.Topic, partition.Index); ok {
		group = committed.At
	}
	at, stored := c.cfg.Checkpoints[partition]
	if to, moved := relocate(at, partition.Index, now.histories[partition.Topic].Copy, false); stored && moved && !c.commits.elsewhere(partition) {
		at = to.expected()
		highest = at.Offset
	}
	recreated := differ(at.TopicID, now.topics[partition.Topic].id)
	change := c.commits.rejoin(partition, group, at.Offset, now.mayHaveExpired) // never saved
	switch {
	case stored && !recreated && !change.overrides():
		return max(at.Offset, group), max(highest, group)
	case group != none:
		return group, group
	case c.cfg.Reset == "earliest", recreated && change != otherCluster && change != otherGroup:
		return 0, 0
	case now.first != nil && change != offsetDeleted:
		at := max(0, now.first[partition].Offset)
		return at, at
	}
	return end, end
}

func (c *Consumer) resetGroup(ctx context.Context, positions map[Partition]Position) error {
	ctx, cancel := context.WithTimeout(ctx, rewindTimeout)
	defer cancel()
	client, err := kgo.NewClient(c.cfg.Options...)
	if err != nil {
		return err
	}
	defer client.Close()
	offsets := kadm.Offsets{}
	for partition, at := range positions {
		offsets.AddOffset(partition.Topic, partition.Index, at.Offset, none)
	}
	err = kadm.NewClient(client).CommitAllOffsets(ctx, c.cfg.Group, offsets)
	if errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.IllegalGeneration) || errors.Is(err, kerr.RebalanceInProgress) {
		return fmt.Errorf("group %s has members; stop all of them. One that was killed stays for session.timeout.ms", c.cfg.Group)
	}
	if err != nil {
		return fmt.Errorf("reset group %s: %w", c.cfg.Group, explain(err))
	}
	return nil
}
