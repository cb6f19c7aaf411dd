package gapquery

import (
	"context"
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/kafka/kafkatag"
)

// CleanedTag is a tagged field like Tag. In a request it has one byte of any value. In the response it has an
// offset from which on compaction has removed no tombstone, as 8 bytes, or nothing if that is unknown now.
const CleanedTag = 0x5343

// CleanedEnds returns that offset for each of the partitions whose leader answers. It is 0 if the leader does not know the tag.
func CleanedEnds(ctx context.Context, client kmsg.Requestor, partitions kadm.Offsets) (ends kadm.Offsets) {
	req := listOffsets(partitions, false)
	for _, t := range req.Topics {
		for i := range t.Partitions {
			t.Partitions[i].UnknownTags = kmsg.Tags{}
			t.Partitions[i].UnknownTags.Set(CleanedTag, []byte{1})
		}
	}
	if len(req.Topics) == 0 {
		return nil
	}
	resp, _ := req.RequestWith(ctx, client) // it has the answers of the other leaders
	if resp == nil {
		return nil
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			value, knows := kafkatag.Find(&p.UnknownTags, CleanedTag)
			switch {
			case p.ErrorCode != 0:
			case !knows:
				ends.AddOffset(t.Topic, p.Partition, 0, -1)
			case len(value) == 8:
				ends.AddOffset(t.Topic, p.Partition, int64(binary.BigEndian.Uint64(value)), -1)
			}
		}
	}
	return ends
}
