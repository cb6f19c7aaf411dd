package partitionlog

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"github.com/sluicehq/sluice/internal/encoding/binread"
	"github.com/sluicehq/sluice/internal/encoding/checksum"
	"github.com/sluicehq/sluice/persistence/record"
)

// kafkaSegments are the segments that Kafka would have made of a log; they have nothing to do
// with its files. They cannot be derived later: where one ends depends on batches that are gone.
// The list ascends, has at most kafkaSegmentsMax elements, and ends with the active segment.
type kafkaSegments struct {
	list             []kafkaSegment
	firstTime, bytes int64 // of the active one
}

// kafkaSegment begins where the one before ends.
type kafkaSegment struct {
	next    record.Offset
	maxTime int64 // -1: no record has a time
	added   int64 // when its newest batch was, ms since the epoch
}

const (
	// kafkaSegmentsMax is from how many on neighbours are merged, which only keeps records longer.
	kafkaSegmentsMax     = 2048
	kafkaSegmentBytesMin = 3
)

func (s kafkaSegment) merged(later kafkaSegment) kafkaSegment {
	later.maxTime = max(later.maxTime, s.maxTime)
	return later
}

// add notes batches of so many bytes, unless they are known. Kafka rolls before a batch that does
// not fit, or whose timestamp is more than segment.ms after that of the segment's first.
func (k *kafkaSegments) add(a Aging, batches kafkaSegment, bytes int64) {
	last := len(k.list) - 1
	if a.SegmentBytes == 0 || last >= 0 && batches.next <= k.list[last].next {
		return
	}
	aged := a.SegmentAge >= 0 && batches.maxTime-k.firstTime > a.SegmentAge.Milliseconds()
	if last >= 0 && !aged && k.bytes+bytes <= a.SegmentBytes {
		k.list[last] = k.list[last].merged(batches)
		k.bytes += bytes
		return
	}
	if len(k.list) == kafkaSegmentsMax {
		k.halve()
	}
	k.list = append(k.list, batches)
	k.firstTime, k.bytes = batches.maxTime, bytes
	if k.firstTime < 0 {
		k.firstTime = batches.added
	}
}

func (k *kafkaSegments) halve() {
	half := len(k.list) / 2
	for i := range half {
		k.list[i] = k.list[2*i].merged(k.list[2*i+1])
	}
	k.list = k.list[:half]
}

func (k *kafkaSegments) trim(start record.Offset) {
	for len(k.list) > 0 && k.list[0].next <= start {
		k.list = k.list[1:]
	}
}

// AppendSegments appends a snapshot of the segments that Kafka would have; FORMAT.md describes it.
// It is stored apart from Append's.
func (x *Index) AppendSegments(b []byte) []byte {
	x.mu.Lock()
	defer x.mu.Unlock()
	from := len(b)
	b = append(b, snapshotVersion)
	b = binary.AppendVarint(b, x.segments.firstTime)
	b = binary.AppendVarint(b, x.segments.bytes)
	b = binary.AppendUvarint(b, uint64(len(x.segments.list)))
	for _, s := range x.segments.list {
		b = appendVarints(b, int64(s.next), s.maxTime, s.added)
	}
	return checksum.Append(b, from)
}

// RestoreSegments takes what AppendSegments wrote of a log that now ends at end, after SetAging.
// What b does not cover is estimated from the lines: all, if it is empty or there is an error.
func (x *Index) RestoreSegments(b []byte, end record.Offset) (err error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if len(b) > 0 {
		x.segments, err = decodeSegments(b)
	}
	x.segments.list = slices.DeleteFunc(x.segments.list, func(s kafkaSegment) bool { return s.next > end })
	for _, l := range x.lines {
		x.segments.add(x.aging, kafkaSegment{l.next, l.maxTime, l.added}, l.bytes)
	}
	return err
}

func decodeSegments(b []byte) (kafkaSegments, error) {
	body := len(b) - checksum.Size
	if body < 1 || b[0] != snapshotVersion || !checksum.Valid(b) {
		return kafkaSegments{}, fmt.Errorf("%w: segment list of %d bytes has a wrong version or checksum", ErrSnapshot, len(b))
	}
	r := &reader{binread.New(b[1:body])}
	k := kafkaSegments{firstTime: r.Varint(), bytes: r.Varint()}
	next := int64(0)
	for range min(r.count(kafkaSegmentBytesMin), kafkaSegmentsMax) {
		next = r.within(next+1, math.MaxInt64/2)
		k.list = append(k.list, kafkaSegment{record.Offset(next), r.Varint(), r.Varint()})
	}
	if r.Failed() || r.Len() > 0 {
		return kafkaSegments{}, fmt.Errorf("%w: malformed segment list", ErrSnapshot)
	}
	return k, nil
}
