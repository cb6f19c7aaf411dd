package topicreader

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicehq/sluice/actors/internal/checkpoint"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
)

// adopt replaces the journal's state with that of the lake's checkpoint.
func (s *Session) adopt(ctx context.Context, l checkpoint.Lake, c comparison) error {
	var newer body
	text, err := s.lake.store.Body(ctx)
	if err == nil {
		err = json.Unmarshal(text, &newer)
	}
	values := map[string][]byte{stampKey: []byte(c.lake.Header())}
	for key, value := range newer.Values {
		values[key] = []byte(value)
	}
	var state map[string][]byte
	if err == nil {
		state, err = l.Adopt(sinkState(s.journal.values), sinkState(values))
	}
	if err != nil {
		return fmt.Errorf("read the lake's checkpoint %s: %w", s.lake.store, err)
	}
	// This cluster may have other records at the offsets to skip.
	maps.DeleteFunc(values, func(key string, _ []byte) bool {
		return strings.HasPrefix(key, sinkPrefix) || strings.HasPrefix(key, skipPrefix)
	})
	maps.Copy(values, s.changes(nil, state))

	leaveOtherBranches(values, s.reader.cfg.lineage())
	if err := s.fitPositions(ctx, c, values, newer.AtMs); err != nil {
		return fmt.Errorf("compare topic %s with the lake's checkpoint: %w", s.reader.cfg.Topic, err)
	}

	for key := range s.journal.values {
		if _, stays := values[key]; !stays {
			values[key] = nil
		}
	}
	s.reader.cfg.Log.Warn("the lake is ahead of the cluster; continuing from its checkpoint", "checkpoint", s.lake.store.String(), "writer", c.lake.Generation.String())
	s.reader.update(func(stats *Stats) { stats.Skipped = "" }) // by the outdated position
	return s.writeInTime(values)
}

// fitPositions takes back the positions in values that would skip records of this cluster.
func (s *Session) fitPositions(ctx context.Context, c comparison, values map[string][]byte, checkpointMs int64) error {
	listing, cancel := context.WithTimeoutCause(ctx, requestTimeout, errTimeout)
	defer cancel()
	topics, err := s.describe(listing)
	if err != nil {
		return err
	}
	shared, err := s.sharedEnds(listing, c, topics, checkpointMs)
	var valid map[string]int64
	if err == nil && c.writer.Generation.ID != c.lake.Generation.ID { // a disk snapshot reuses epochs too
		valid, err = s.validate(ctx, topics, values)
	} else if err == nil {
		err = s.distrustDiverged(ctx, c, topics, values, shared)
	}
	if err != nil {
		return err
	}
	for key, end := range valid {
		delete(shared, key)
		if end < offsetIn(values, key) {
			c.markReused(values, key)
		}
	}
	c.distrustOlderCopy(values, shared)
	c.noteReused(values, s.journal.values, shared)
	maps.Copy(shared, valid)
	if c.writer.Generation.ID != c.lake.Generation.ID {
		err = s.distrustDiverged(ctx, c, topics, values, shared)
	}
	c.distrustMissing(topics, values, shared)
	limitPositions(values, s.journal.values, shared)
	return err
}

// distrustMissing shares no offsets of the partitions that a topic lacks here. One that was lost
// with its growth begins at offset 0 when it is added again.
func (c comparison) distrustMissing(topics kadm.TopicDetails, values map[string][]byte, shared map[string]int64) {
	counts := map[string]int{}
	for _, t := range topics {
		counts[path.Dir(source{id: t.ID}.offsetKey())] = len(t.Partitions)
	}
	for key := range values {
		count, read := counts[path.Dir(key)]
		if partition, _ := strconv.Atoi(path.Base(key)); read && partition >= count {
			shared[key] = 0
			c.markReused(values, key)
		}
	}
}

// reusesEpochs reports whether p may have other records than the lake's writer read in the same leader
// epoch: in a disk snapshot, or if it was added again after a recovery, and so has skipped no epochs.
func (c comparison) reusesEpochs(p kadm.PartitionDetail) bool {
	return c.writer.Generation.ID == c.lake.Generation.ID || p.Partition > 0 && !lineage.Branched(0, p.LeaderEpoch)
}

// offsetIn is 0 for a missing key.
func offsetIn(values map[string][]byte, key string) int64 {
	offset, _ := strconv.ParseInt(string(values[key]), 10, 64)
	return offset
}

// limitPositions keeps the positions in values from passing over records that the lake's writer
// never had. What the channel's own state has committed is in the lake in any case.
func limitPositions(values, own map[string][]byte, shared map[string]int64) {
	for key, end := range shared {
		if limit := max(end, offsetIn(own, key)); offsetIn(values, key) > limit {
			values[key] = strconv.AppendInt(nil, limit, 10)
		}
	}
}

// reusesOffsets reports whether a partition may have given new records the offsets of lost ones:
// that of a disk snapshot, or of a restore or failover without a wide gap. unread is by the own position.
func (c comparison) reusesOffsets(unread int64) bool {
	own := c.writer.Generation
	return own.ID == c.lake.Generation.ID || (own.Cause == lineage.Restore || own.Cause == lineage.Failover) && unread < gapMin
}

// distrustOlderCopy shares no offsets with a writer that has itself adopted this cluster's last
// checkpoint. That is an older copy, so it may lack the records that this cluster had yet to deliver.
func (c comparison) distrustOlderCopy(values map[string][]byte, shared map[string]int64) {
	if c.own.None() || c.writer.Generation.ID != c.lake.Generation.ID {
		return
	}
	for key := range shared {
		if string(values[reusedKey(key)]) == c.own.ID {
			shared[key] = 0
		}
	}
}

func reusedKey(offsetKey string) string {
	return reusedPrefix + strings.TrimPrefix(offsetKey, "offset/")
}

// noteReused gives a new PartitionID in values to each partition that may reuse offsets.
func (c comparison) noteReused(values, own map[string][]byte, shared map[string]int64) {
	for key, end := range shared {
		if c.reusesOffsets(end - offsetIn(own, key)) {
			c.markReused(values, key)
		}
	}
}

func (c comparison) markReused(values map[string][]byte, offsetKey string) {
	values[reusedKey(offsetKey)] = []byte(c.lake.ID)
}

// sharedEnds estimates, by offset key, below which offset a partition has no other records than the
// lake's writer had. After a wide gap that is its end. Without one, the records of its current
// leader epoch are new, and so are those with a later timestamp than the checkpoint.
func (s *Session) sharedEnds(ctx context.Context, c comparison, topics kadm.TopicDetails, checkpointMs int64) (map[string]int64, error) {
	admin, shared := kadm.NewClient(s.client), map[string]int64{}
	lower := func(topic string, partition int32, offset int64) {
		key := sourceIn(topics, topic, partition).offsetKey()
		if end, known := shared[key]; offset >= 0 && (!known || offset < end && c.reusesOffsets(end-offsetIn(s.journal.values, key))) {
			shared[key] = offset
		}
	}
	lowerAll := func(listed kadm.ListedOffsets, err error) error {
		listed.Each(func(o kadm.ListedOffset) { lower(o.Topic, o.Partition, o.Offset) })
		return cmp.Or(err, listed.Error())
	}
	if err := lowerAll(admin.ListEndOffsets(ctx, topics.Names()...)); err != nil {
		return nil, err
	}
	if err := lowerAll(admin.ListOffsetsAfterMilli(ctx, checkpointMs+1, topics.Names()...)); err != nil {
		return nil, err
	}
	var previous kadm.OffsetForLeaderEpochRequest
	topics.EachPartition(func(p kadm.PartitionDetail) {
		if p.LeaderEpoch > 0 {
			previous.Add(p.Topic, p.Partition, p.LeaderEpoch-1)
		} else if c.writer.Generation.ID == c.lake.Generation.ID {
			lower(p.Topic, p.Partition, 0)
		}
	})
	if len(previous) == 0 {
		return shared, nil
	}
	ends, err := admin.OffsetForLeaderEpoch(ctx, previous)
	for _, partitions := range ends {
		for _, end := range partitions {
			lower(end.Topic, end.Partition, end.EndOffset)
			err = cmp.Or(err, end.Err)
		}
	}
	return shared, err
}
