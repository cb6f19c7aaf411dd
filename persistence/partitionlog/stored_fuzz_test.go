package partitionlog

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/sluicehq/sluice/internal/encoding/checksum"
	"github.com/sluicehq/sluice/internal/testing/fuzztest"
	"github.com/sluicehq/sluice/internal/topic/offsetgap"
	"github.com/sluicehq/sluice/persistence/record"
)

func withChecksum(b []byte) []byte    { return checksum.Append(bytes.Clone(b), 0) }
func withoutChecksum(b []byte) []byte { return b[:len(b)-checksum.Size] }

func FuzzKafkaSegments(f *testing.F) {
	parse := func(b []byte) (kafkaSegments, error) { return decodeSegments(withChecksum(b)) }
	encode := func(k kafkaSegments) []byte { return withoutChecksum((&Index{segments: k}).AppendSegments(nil)) }
	fuzztest.RoundTrip(f, parse, encode, encode(kafkaSegments{firstTime: 5, bytes: 70, list: []kafkaSegment{{3, 4, 5}, {9, 7, 8}}}))
}

func FuzzStoredGaps(f *testing.F) {
	parse := func(b []byte) (offsetgap.Tracker, error) {
		gaps, ok := decodeGaps(withChecksum(b))
		if !ok {
			return gaps, ErrSnapshot
		}
		return gaps, nil
	}
	encode := func(gaps offsetgap.Tracker) []byte { return withoutChecksum((&Index{gaps: gaps}).AppendGaps(nil)) }
	fuzztest.RoundTrip(f, parse, encode, encode(offsetgap.Tracker{Next: 9, RecordsEnd: 7}))
}

// A packed block never leaves memory, so only the round trip matters.
func FuzzPackedProducer(f *testing.F) {
	f.Add(int64(7), int16(1), int32(3), int32(9), int64(100), int64(1700000000000))
	f.Fuzz(func(t *testing.T, id int64, epoch int16, first, last int32, base, timeMs int64) {
		p := newProducer(id, epoch)
		p.count, p.lastTime = 1, timeMs
		p.batches[0] = SequenceRange{FirstSeq: first, LastSeq: last, Base: record.Offset(base), Time: timeMs / 2}
		want := []producer{newProducer(1, 0), p}
		block := packBlock(want)
		if got := block.unpack(nil); !reflect.DeepEqual(got, want) {
			t.Errorf("unpacked %+v, want %+v", got, want)
		}
	})
}
