package kafka

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/kafka/kafkatag"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/internal/topic/offsetgap/gapquery"
	"github.com/sluicehq/sluice/persistence/record"
)

// ListOffsets (2), versions 0 to 11: offsets by time. For version 0 see offsetsBefore.
//
//   - A time is answered with the first record that is as late, which is looked
//     for inside of its batch; without one with -1 and no error.
//   - -1 is the end: the high watermark, or the last stable offset for readers
//     of committed records. -2 is the beginning, and -4 (version 8) that of the
//     local log. -3 (version 7) is the record with the latest time.
//     A record behind the end for its reader is none, whichever was asked for.
//     -5 (version 9) is the last tiered offset, and -6 (version 11) the one after it.
//   - Offsets come with their leader epoch from version 4 on.
//   - Nothing that was acknowledged before the request is missing; see confirm.go.
func (h *partitionHandler) listOffsets(r *request) {
	req, c, looks := r.body.(*kmsg.ListOffsetsRequest), &confirmation{}, false
	for i := range req.Topics {
		for j := range req.Topics[i].Partitions {
			p := &req.Topics[i].Partitions[j]
			_, gaps := gapquery.Requested(&p.UnknownTags)
			_, cleaned := kafkatag.Find(&p.UnknownTags, gapquery.CleanedTag)
			looks = looks || gaps || cleaned || p.Timestamp >= 0 || p.Timestamp == offsetMaxTime
			c.ask(h.clusterView, req.Topics[i].Topic, p.Partition)
		}
	}
	c.answer(r, func() {
		if !looks {
			r.answer(h.offsets(req, r.version, c))
			return
		}
		r.background(func() { r.answer(h.offsets(req, r.version, c)) }) // looks into batches
	})
}

// tierGapsTimeout is how long a request waits for the offset gaps in the tier.
const tierGapsTimeout = 2 * time.Second

// The times that are none.
const (
	offsetLatest        = -1
	offsetEarliest      = -2
	offsetMaxTime       = -3
	offsetEarliestLocal = -4
	offsetLatestTiered  = -5
	offsetPendingUpload = -6
	offsetUnknown       = -1
)

// offsetSince are the versions in which those came up.
var offsetSince = map[int64]int16{
	offsetLatest: 1, offsetEarliest: 1, offsetMaxTime: 7, offsetEarliestLocal: 8, offsetLatestTiered: 9, offsetPendingUpload: 11,
}

func (h *partitionHandler) offsets(req *kmsg.ListOffsetsRequest, version int16, c *confirmation) *kmsg.ListOffsetsResponse {
	resp, image := kmsg.NewPtrListOffsetsResponse(), h.image()
	// Once the tier has kept a lookup waiting in vain, the others that need it fail at once.
	began, tierDown := time.Now(), false
	seen := map[partition.ID]int{}
	for i := range req.Topics {
		for j := range req.Topics[i].Partitions {
			seen[partition.ID{Topic: req.Topics[i].Topic, Index: req.Topics[i].Partitions[j].Partition}]++
		}
	}
	for i := range req.Topics {
		q := &req.Topics[i]
		topic := kmsg.NewListOffsetsResponseTopic()
		topic.Topic = q.Topic
		t, _ := image.Topic(q.Topic)
		for j := range q.Partitions {
			want := &q.Partitions[j]
			p := kmsg.NewListOffsetsResponseTopicPartition()
			p.Partition = want.Partition
			err := error(kerr.InvalidRequest)
			if seen[partition.ID{Topic: q.Topic, Index: want.Partition}] == 1 {
				var ref partition.Ref
				if ref, err = h.partition(t, want.Partition); err == nil && tierDown && ref.LogStart() < ref.LocalStart() {
					err = partition.ErrTierUnavailable
				} else if err == nil {
					err = offsetAt(ref, c, want, req.IsolationLevel == 1, version, &p)
					tierDown = tierDown || errors.Is(err, partition.ErrTierUnavailable) && time.Since(began) > time.Second
				}
				if err == nil {
					addGaps(ref, want, began.Add(tierGapsTimeout), &p)
					addCleanedEnd(ref, want, began.Add(cleanedEndTimeout), &p)
				}
			}
			p.ErrorCode = codeOf(err)
			topic.Partitions = append(topic.Partitions, p)
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp
}

// addGaps answers a gapquery.Query, if want has one.
func addGaps(ref partition.Ref, want *kmsg.ListOffsetsRequestTopicPartition, deadline time.Time, p *kmsg.ListOffsetsResponseTopicPartition) {
	q, asked := gapquery.Requested(&want.UnknownTags)
	if !asked {
		return
	}
	gaps := ref.Gaps
	if q.LastMarkers {
		gaps = ref.GapsWithLastMarkers
	}
	p.UnknownTags.Set(gapquery.Tag, gaps(record.Offset(q.From), deadline).Append(nil))
}

// cleanedEndTimeout is how long a request waits for the partitions' actors.
const cleanedEndTimeout = time.Second

// addCleanedEnd answers a gapquery.CleanedTag, if want has one.
func addCleanedEnd(ref partition.Ref, want *kmsg.ListOffsetsRequestTopicPartition, deadline time.Time, p *kmsg.ListOffsetsResponseTopicPartition) {
	if _, asked := kafkatag.Find(&want.UnknownTags, gapquery.CleanedTag); !asked {
		return
	}
	ctx, cancel := context.WithDeadline(context.Background(), deadline)
	defer cancel()
	value := []byte{}
	if end, err := ref.CleanedEnd(ctx); err == nil {
		value = binary.BigEndian.AppendUint64(value, uint64(end))
	}
	p.UnknownTags.Set(gapquery.CleanedTag, value)
}

func offsetAt(ref partition.Ref, c *confirmation, want *kmsg.ListOffsetsRequestTopicPartition, committed bool, version int16, p *kmsg.ListOffsetsResponseTopicPartition) error {
	p.Offset, p.Timestamp, p.LeaderEpoch = offsetUnknown, offsetUnknown, -1
	if version == 0 {
		var err error
		p.OldStyleOffsets, err = offsetsBefore(ref, c, want)
		return err
	}
	if since, special := offsetSince[want.Timestamp]; want.Timestamp < 0 && (!special || version < since) {
		return kerr.UnsupportedVersion
	}
	end, err := c.end(ref, want.CurrentLeaderEpoch, committed)
	if err != nil {
		return err
	}
	if _, found := kafkatag.Find(&want.UnknownTags, tierstore.UsageTag); found {
		usage, _ := json.Marshal(ref.Tier().Usage()) // numbers
		p.UnknownTags.Set(tierstore.UsageTag, usage)
	}
	var o record.Offset
	switch want.Timestamp {
	case offsetLatest:
		o, p.LeaderEpoch = end, ref.LeaderEpoch()
	case offsetEarliestLocal:
		o = ref.LocalStart()
		p.LeaderEpoch = ref.EpochAt(o)
	case offsetEarliest:
		o = ref.LogStart()
		p.LeaderEpoch = ref.EpochAt(o)
	case offsetLatestTiered, offsetPendingUpload:
		head := ref.Tier().Head()
		if head.End == 0 {
			return nil
		}
		if o = ref.Tier().Next(); want.Timestamp == offsetLatestTiered {
			o = head.End - 1
		}
		p.LeaderEpoch = ref.EpochAt(o)
	default:
		if want.Timestamp == offsetMaxTime {
			o, p.Timestamp, p.LeaderEpoch, err = ref.MaxTimestamp()
		} else {
			o, p.Timestamp, p.LeaderEpoch, err = ref.OffsetAt(want.Timestamp)
		}
		if o >= readableEnd(ref, committed) { // by now: more may have come while it was looked for
			o, p.Timestamp, p.LeaderEpoch = offsetUnknown, offsetUnknown, -1
		}
	}
	if err == nil {
		p.Offset = int64(o)
	}
	return err
}
