package copyback

import (
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/link/settings"
)

const (
	// batchBytesMax bounds a packed batch before compression, unless it has only one record.
	batchBytesMax = 1 << 20
	// batchesMax bounds the batches that a partition plans at once.
	batchesMax = 128
)

// outgoing is a batch for the source, and the copy's position after it.
type outgoing struct {
	batch record.Batch // nil if the offsets up to end have no records
	end   point
}

// packer makes batches that a broker takes from a producer: without holes and transactions. It
// joins small ones, since a request has only one batch for each partition.
type packer struct {
	limit   int   // bytes of a batch
	at      point // after the last record that was added
	codec   record.Codec
	open    record.Packer
	headers []record.RecordHeader
	out     []outgoing
	err     error
}

// pack returns the records of chunk from a position on, or as many as fit into batchesMax batches.
func pack(chunk Chunk, from point, limit int) ([]outgoing, error) {
	p := packer{limit: limit, at: from.plus(0)}
	for _, b := range chunk.Batches {
		if p.addBatch(b); p.err != nil || p.full() {
			return p.out, p.err
		}
	}
	if p.flush(); len(p.out) == 0 {
		p.out = []outgoing{{end: p.at}}
	}
	p.out[len(p.out)-1].end.Local = chunk.Next
	return p.out, p.err
}

func (p *packer) full() bool { return len(p.out) >= batchesMax }

func (p *packer) addBatch(b record.Batch) {
	if p.err = b.Validate(); p.err != nil {
		return
	}
	if !p.takesWhole(b) {
		if _, err := eachRecord(b, p.addRecord); err != nil {
			p.err = err
		}
		return
	}
	p.flush()
	p.at = point{Local: int64(b.LastOffset()) + 1, Source: p.at.Source + int64(b.Count())}
	p.out = append(p.out, outgoing{b, p.at})
}

// takesWhole reports whether b can go without recompression, and is worth a request.
func (p *packer) takesWhole(b record.Batch) bool {
	_, cleaned := b.DeleteHorizon()
	intact := int64(b.BaseOffset()) >= p.at.Local && b.Count() == int(b.LastOffsetDelta())+1
	least := min(p.limit, batchBytesMax) / 8
	if b.Codec() == record.None { // joining those costs less than a round trip
		least *= 6
	}
	return intact && !cleaned && !b.LogAppendTime() && len(b) <= p.limit && len(b) >= least
}

func (p *packer) addRecord(e entry) bool {
	if e.offset() < p.at.Local {
		return true
	}
	p.headers = p.headers[:0]
	for name, value := range e.Headers {
		p.headers = append(p.headers, record.RecordHeader{Name: string(name), Value: value})
	}
	p.add(e.Key(), e.Value(), e.timestamp())
	p.at.Local = e.offset() + 1
	p.codec = max(p.codec, e.batch.Codec())
	return p.err == nil && !p.full()
}

func (p *packer) add(key, value []byte, timestamp int64) {
	if p.open.Size()+p.open.Need(key, value, p.headers) > min(p.limit, batchBytesMax) {
		p.flush()
	}
	p.open.Add(key, value, p.headers, timestamp)
	p.at.Source++
}

func (p *packer) flush() {
	if p.open.Count() == 0 || p.err != nil {
		return
	}
	var packed record.Batch
	if packed, p.err = p.open.Batch(p.codec, noProducer, -1, -1); p.err != nil {
		return
	}
	for _, codec := range []record.Codec{record.None, record.Gzip, record.Zstd} {
		if len(packed) <= p.limit {
			break
		}
		if smaller, err := packed.Recompress(nil, codec, 0, p.limit); err == nil { // else the source decides
			packed = smaller
		}
	}
	p.out = append(p.out, outgoing{slices.Clone(packed), p.at})
	p.open.Reset()
	p.codec = record.None
}

// stamp makes b the batch of an idempotent producer.
func stamp(b record.Batch, producer int64, epoch int16, sequence int32) {
	const atLeaderEpoch, atAttributes, atProducer, atEpoch, atSequence = 12, 21, 43, 51, 53
	record.SetBaseOffset(b, 0)
	binary.BigEndian.PutUint32(b[atLeaderEpoch:], math.MaxUint32)
	binary.BigEndian.PutUint16(b[atAttributes:], uint16(b.Codec()))
	binary.BigEndian.PutUint64(b[atProducer:], uint64(producer))
	binary.BigEndian.PutUint16(b[atEpoch:], uint16(epoch))
	binary.BigEndian.PutUint32(b[atSequence:], uint32(sequence))
	record.SetCRC(b)
}

// noTimestamp passes every limit on timestamps.
const noTimestamp = -1

// checkRecords reads the committed records up to end, and names the first that l rejects.
func checkRecords(ctx context.Context, l settings.Limits, log Log, from At, end int64, now time.Time) error {
	rest := scan{log: log, id: from.ID, from: from.Offset, to: end, isolation: Committed}
	for e := range rest.records(ctx) {
		if reason := rejects(l, e, now.UnixMilli()); reason != "" {
			return fmt.Errorf("the record at offset %d %s at the source; change that config there", e.offset(), reason)
		}
	}
	return rest.err
}

func rejects(l settings.Limits, e entry, nowMs int64) (reason string) {
	switch age := nowMs - e.timestamp(); {
	case l.NeedsKeys && e.Key() == nil:
		return "has no key for cleanup.policy=compact"
	case int64(len(e.batch)) > l.BatchBytes && int64(len(packAlone(e, int(l.BatchBytes)))) > l.BatchBytes:
		return fmt.Sprint("exceeds max.message.bytes=", l.BatchBytes)
	case e.timestamp() == noTimestamp:
	case age > l.BeforeMs:
		return fmt.Sprint("is too old for message.timestamp.before.max.ms=", l.BeforeMs)
	case -age > l.AfterMs:
		return fmt.Sprint("is too far ahead for message.timestamp.after.max.ms=", l.AfterMs)
	}
	return ""
}

// packAlone compresses the record only if it exceeds limit.
func packAlone(e entry, limit int) record.Batch {
	p := packer{limit: limit}
	p.addRecord(e)
	p.codec = record.None
	if p.flush(); p.err != nil {
		return e.batch
	}
	return p.out[0].batch
}
