package cluster

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/persistence/record"
)

// Every message format begins with an offset and a length, and has its version at one place.
const (
	lengthEnd      = 12
	magicAt        = 16
	legacyBytesMin = 26
)

var decompressor = kgo.DefaultDecompressor()

// Split returns the whole batches of data, which may end in a part of one. Messages of formats 0
// and 1 are converted.
func Split(data []byte) (batches []record.Batch, err error) {
	for len(data) > magicAt {
		size, offset := lengthEnd+int(int32(binary.BigEndian.Uint32(data[8:]))), int64(binary.BigEndian.Uint64(data))
		if size > len(data) {
			break
		}
		if size < legacyBytesMin {
			return nil, fmt.Errorf("%w at offset %d: %d bytes", record.ErrCorrupt, offset, size)
		}
		b := record.Batch(data[:size:size])
		if data[magicAt] < 2 {
			b, err = convertLegacy(b)
		}
		if err == nil {
			err = b.Check()
		}
		if err != nil {
			return nil, fmt.Errorf("offset %d: %w", offset, err)
		}
		batches, data = append(batches, b), data[size:]
	}
	return batches, nil
}

// convertLegacy makes a batch of one message of format 0 or 1, which may wrap compressed ones.
func convertLegacy(message []byte) (record.Batch, error) {
	const codecBits, logAppendTime = 7, 8
	records, err := Decode(message)
	if err != nil || len(records) == 0 {
		return nil, fmt.Errorf("%w: a message of format %d without readable records (%v)", record.ErrCorrupt, message[magicAt], err)
	}
	attributes := message[magicAt+1]
	timeOf := func(r *kgo.Record) int64 {
		switch {
		case message[magicAt] == 0:
			return -1
		case attributes&logAppendTime != 0:
			return int64(binary.BigEndian.Uint64(message[magicAt+2:]))
		}
		return r.Timestamp.UnixMilli()
	}
	first := records[0]
	header := kmsg.RecordBatch{
		FirstOffset: first.Offset, PartitionLeaderEpoch: -1, Magic: 2, Attributes: int16(attributes & (codecBits | logAppendTime)),
		FirstTimestamp: timeOf(first), MaxTimestamp: timeOf(first), ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1, NumRecords: int32(len(records)),
	}
	var encoded []byte
	for _, r := range records {
		if r.Offset-first.Offset > math.MaxInt32 {
			return nil, fmt.Errorf("%w: one message holds offsets %d and %d", record.ErrCorrupt, first.Offset, r.Offset)
		}
		header.LastOffsetDelta = int32(r.Offset - first.Offset)
		converted := kmsg.Record{TimestampDelta64: timeOf(r) - header.FirstTimestamp, OffsetDelta: header.LastOffsetDelta, Key: r.Key, Value: r.Value}
		body := converted.AppendTo(nil)[1:] // without its length, which is not set
		encoded = append(binary.AppendVarint(encoded, int64(len(body))), body...)
	}
	return record.Batch(header.AppendTo(nil)).Retain(nil, encoded, slices.Repeat([]bool{true}, len(records)), record.NoHorizon)
}

// Decode returns the records of one batch, markers and aborted ones too.
func Decode(batch []byte) ([]*kgo.Record, error) {
	p, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{KeepControlRecords: true}, &kmsg.FetchResponseTopicPartition{RecordBatches: batch}, decompressor, nil)
	return p.Records, p.Err
}

// Canonical appends all that a consumer sees of r.
func Canonical(b []byte, r *kgo.Record) []byte {
	field := func(value []byte) {
		if value == nil {
			b = append(b, 0)
		} else {
			b = append(binary.AppendUvarint(b, uint64(len(value))+1), value...)
		}
	}
	for _, n := range [...]int64{r.Offset, r.Timestamp.UnixMilli(), r.ProducerID, int64(r.ProducerEpoch), int64(r.LeaderEpoch)} {
		b = binary.AppendVarint(b, n)
	}
	field(r.Key)
	field(r.Value)
	for _, h := range r.Headers {
		field([]byte(h.Key))
		field(h.Value)
	}
	return b
}

// IsGap reports whether b only takes offsets. Markers without a producer are how sluice shows that.
func IsGap(b record.Batch) bool { return b.Count() == 0 || b.Control() && b.ProducerID() < 0 }

// Thinned reports whether batches lack an offset from next on.
func Thinned(next record.Offset, batches []record.Batch) bool {
	for _, b := range batches {
		if next += record.Offset(b.Count()); IsGap(b) || next <= b.LastOffset() {
			return true
		}
	}
	return false
}

// Overlap counts the records of theirs by what ours has at their offsets: the same, another, or none.
func Overlap(ours, theirs record.Batch) (same, different, extra int, err error) {
	if bytes.Equal(ours, theirs) {
		return int(ours.Count()), 0, 0, nil
	}
	var have []*kgo.Record
	want, err := Decode(theirs)
	if err == nil && !IsGap(ours) {
		have, err = Decode(ours)
	}
	for _, r := range want {
		switch at, found := slices.BinarySearchFunc(have, r.Offset, func(h *kgo.Record, offset int64) int { return cmp.Compare(h.Offset, offset) }); {
		case !found:
			extra++
		case bytes.Equal(Canonical(nil, have[at]), Canonical(nil, r)):
			same++
		default:
			different++
		}
	}
	return same, different, extra, err
}
