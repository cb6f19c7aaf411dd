package topicreader

import (
	"context"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicehq/sluice/internal/topic/offsetgap/gapquery"
)

// noteEnds takes up where the partitions end, and the offset gaps in what is left to read.
func (s *Session) noteEnds(ctx context.Context, ends kadm.ListedOffsets) {
	slots, done := s.slots.Load(), s.progress.position((*offsets).done)
	var behind kadm.Offsets
	ends.Each(func(end kadm.ListedOffset) {
		if slot, ok := slots.byName[topicPartition{end.Topic, end.Partition}]; ok && done[slot] < end.Offset {
			behind.AddOffset(end.Topic, end.Partition, done[slot], -1)
		}
	})
	gaps, err := gapquery.From(ctx, s.client, behind)
	ends.Each(func(end kadm.ListedOffset) {
		slot, ok := slots.byName[topicPartition{end.Topic, end.Partition}]
		if !ok {
			return
		}
		s.progress.change(slot, func(o *offsets) {
			o.end = max(o.end, end.Offset)
			if err == nil && end.Err == nil { // else the last ones hold until the next refresh
				o.gapsAhead = gaps[end.Topic][end.Partition]
			}
		})
	})
}
