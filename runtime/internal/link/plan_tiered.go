package link

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/kafkatag"
	"github.com/sluicehq/sluice/internal/tiered"
	"github.com/sluicehq/sluice/persistence/record"
)

const (
	// earliestLocal is the timestamp of ListOffsets for the first offset on a broker's disk, from that version on.
	earliestLocal, earliestLocalVersion = -4, 8
	// Each topic's tiered records are sampled in tierSamples places, until tierSampleTimeout has passed.
	tierSamples, tierSampleBytes = 4, 256 << 10
	tierSampleTimeout            = 20 * time.Second
)

// tieredPartition has the offsets from start to localStart only in the source's tiered storage.
type tieredPartition struct {
	id                     partition.ID
	start, localStart, end int64
	localBytes             int64
	usage                  tiered.Usage // only a sluice tells it
}

func (p tieredPartition) tieredOffsets() int64 { return p.localStart - p.start }

// tieredBytes returns the size of what is not on the source's disks, or -1. bytesPerOffset is
// that of a sample, or 0.
func (p tieredPartition) tieredBytes(bytesPerOffset float64) int64 {
	switch {
	case p.usage.TieredBytes > 0:
		return max(p.usage.TieredBytes+p.usage.UploadLagBytes-p.localBytes, 0)
	case bytesPerOffset > 0:
		return int64(bytesPerOffset * float64(p.tieredOffsets()))
	case p.end > p.localStart:
		return int64(float64(p.localBytes) / float64(p.end-p.localStart) * float64(p.tieredOffsets()))
	}
	return -1
}

// addTieredBytes adds to sizes, which are those on the source's disks, and returns how much.
func addTieredBytes(ctx context.Context, s *session, source side, ids []partition.ID, starts, sizes offsets) (total int64) {
	byTopic, err := tieredPartitions(ctx, source, ids, starts, sizes)
	if err != nil {
		s.note("the size may lack what is in tiered storage: %s", atSource("list offsets", err))
	}
	ctx, cancel := context.WithTimeout(ctx, tierSampleTimeout)
	defer cancel()
	var topics []string
	var caveat string
	for topic, partitions := range byTopic {
		topics = append(topics, topic)
		longest := slices.MaxFunc(partitions, func(a, b tieredPartition) int { return cmp.Compare(a.tieredOffsets(), b.tieredOffsets()) })
		var bytesPerOffset float64
		if longest.usage.TieredBytes == 0 {
			bytesPerOffset = sampleTier(ctx, source, longest)
			caveat = "; that is an estimate from samples, as Kafka does not tell it"
		}
		for _, p := range partitions {
			bytes := p.tieredBytes(bytesPerOffset)
			if bytes < 0 {
				s.note("%s: the size lacks %d offsets in tiered storage, which could not be read", p.id, p.tieredOffsets())
				continue
			}
			sizes[p.id] += bytes
			total += bytes
		}
	}
	if total > 0 {
		s.note("the size includes %s of %s in the source's tiered storage%s", humanize.IBytes(uint64(total)), some(topics), caveat)
	}
	return total
}

// tieredPartitions returns them by topic. With an error they may not be all.
func tieredPartitions(ctx context.Context, source side, ids []partition.ID, starts, sizes offsets) (map[string][]tieredPartition, error) {
	byTopic := map[string][]tieredPartition{}
	ends, failed := source.list(ctx, highWatermark, ids)
	for some := range slices.Chunk(ids, requestPartitions) {
		resp, err := bound{earliestLocal, readUncommitted}.request(some, tiered.UsageTag).RequestWith(ctx, source.Client)
		if failed = cmp.Or(failed, err); resp == nil || resp.Version < earliestLocalVersion {
			continue
		}
		for _, topic := range resp.Topics {
			for _, answer := range topic.Partitions {
				id := partition.ID{Topic: topic.Topic, Index: answer.Partition}
				p := tieredPartition{id: id, start: starts[id], localStart: answer.Offset, end: ends[id], localBytes: sizes[id]}
				if value, found := kafkatag.Find(&answer.UnknownTags, tiered.UsageTag); found {
					_ = json.Unmarshal(value, &p.usage) // or it is estimated
				}
				if _, listed := starts[id]; listed && p.tieredOffsets() > 0 {
					byTopic[id.Topic] = append(byTopic[id.Topic], p)
				}
				failed = cmp.Or(failed, kerr.ErrorForCode(answer.ErrorCode))
			}
		}
	}
	return byTopic, failed
}

// sampleTier returns the mean bytes for each tiered offset, or 0 if it can read none.
func sampleTier(ctx context.Context, source side, p tieredPartition) float64 {
	var sum, samples float64
	for n := range int64(tierSamples) {
		from := p.start + p.tieredOffsets()/tierSamples*n
		batches := sampleBatches(ctx, source, fetchLimits{bytes: tierSampleBytes, wait: sampleFor}, p.id, from)
		if len(batches) > 0 {
			sum += float64(sizeOfBatches(batches)) / float64(batches[len(batches)-1].LastOffset()+1-batches[0].BaseOffset())
			samples++
		}
	}
	return sum / max(samples, 1)
}

// sampleBatches returns what one fetch brings. The link itself reports errors and damage.
func sampleBatches(ctx context.Context, source side, limits fetchLimits, id partition.ID, from int64) []record.Batch {
	limits.bytes = source.buffer.Limit(limits.bytes)
	answers, err := source.fetch(ctx, limits, position{id, source.routeOf(id), from})
	if err != nil || answers[0] == nil {
		return nil
	}
	fetched := answers[0].RecordBatches
	source.buffer.Hold(len(fetched), len(fetched))
	batches, _ := split(fetched)
	return batches
}

func sizeOfBatches(batches []record.Batch) (bytes int) {
	for _, b := range batches {
		bytes += len(b)
	}
	return bytes
}
