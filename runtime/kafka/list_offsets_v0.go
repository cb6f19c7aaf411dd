package kafka

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/internal/requeststats"
)

// offsetsBefore answers version 0, which asks for up to MaxNumOffsets offsets, newest first,
// from which a consumer misses no record of the given time or later. Kafka up to 3.9 lists
// the high watermark and the starts of its segments. Replicas here have no segments in
// common, so the list has the exact offset and the start of the log. As in Kafka, it is empty
// for a time before the first record.
func offsetsBefore(ref partition.Ref, c *confirmation, want *kmsg.ListOffsetsRequestTopicPartition) ([]int64, error) {
	start := ref.LogStart()
	newest, err := c.end(ref, -1, false)
	if err != nil {
		return nil, err
	}
	switch {
	case want.Timestamp == offsetLatest:
	case want.Timestamp == offsetEarliest, want.Timestamp == offsetEarliestLocal:
		newest = start
	case want.Timestamp < 0:
		return nil, nil
	default:
		found, timestamp, _, err := ref.OffsetAt(want.Timestamp)
		if err != nil || found == start && timestamp > want.Timestamp {
			return nil, err
		}
		if found != offsetUnknown {
			newest = found
		}
	}
	offsets := slices.Compact([]int64{int64(newest), int64(start)})
	return offsets[:min(len(offsets), max(0, int(want.MaxNumOffsets)))], nil
}

const enableOffsetsV3Timeout = 10 * time.Second

// enableOffsetsV3 makes an upgraded cluster write commits that an old reader of the offsets topic
// can decode, if r is from one. It does not delay r. Burrow polls, so a failed attempt is repeated.
func (h *partitionHandler) enableOffsetsV3(r *request) {
	topics := r.body.(*kmsg.ListOffsetsRequest).Topics
	readsCommits := slices.ContainsFunc(topics, func(t kmsg.ListOffsetsRequestTopic) bool { return t.Topic == groupTopic })
	if image := h.image(); !readsCommits || image.WritesOffsetsV3() || image.Fence().Set() || h.enablingOffsetsV3.Swap(true) {
		return
	}
	s, host := r.conn.server, r.client.host
	task.Go(task.Logged(s.log, "offset format"), func() {
		defer h.enablingOffsetsV3.Store(false)
		ctx, cancel := context.WithTimeout(context.Background(), enableOffsetsV3Timeout)
		defer cancel()
		err := h.catalog.Controller().Enable(ctx, controller.FeatureOffsetsV3)
		if err == nil {
			return
		}
		refusal := requeststats.Refusal{Host: host, Detail: string(controller.FeatureOffsetsV3)}
		if suppressed, ok := s.o.Requests.Refusals.Allow(refusal, time.Now()); ok {
			s.log.Warn("an old reader of committed offsets, such as Burrow, cannot see any lag yet", "host", host, "why", err, "suppressed", suppressed)
		}
	})
}
