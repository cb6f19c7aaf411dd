package kafka

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/partition"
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
