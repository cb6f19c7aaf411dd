package internal_test

import (
	"encoding/binary"
	"encoding/hex"
	"hash/crc32"
	"math"
	"slices"
	"testing"

	"github.com/sluicehq/sluice/internal/encoding/checksum"
	"github.com/sluicehq/sluice/persistence/internal/logindex"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

var sample = []logindex.Row{
	{Base: 7, Last: 9, MaxTime: math.MaxInt64, Index: 4, Term: 1, At: segment.Place{Segment: logindex.SharedSegments + 1, Offset: 900, Bytes: 80, CRC: 1}},
	{Base: 10, Last: 10, MaxTime: -1, Index: 6, Term: 2, At: segment.Place{Segment: 3, Offset: 200, Bytes: 70_000, CRC: 2}},
	{Base: 11, Last: 1 << 40, MaxTime: 5, Index: 900, Term: 2, Type: logindex.AfterGap, At: segment.Place{Segment: logindex.SharedSegments + 1, Offset: 1100, Bytes: 61, CRC: 3}},
}

// sampleValue is stored data: it must decode in every later release.
const sampleValue = "04000780808080802003fda304048407010201000000000281808080068407890980808080802003c801b8a4040a0e04feffffffffffffffff010802" +
	"828080800c880ea00100000000010200ffffffffffffffffff010402fbffffff0bf70ac0c408000000000202eaffffffff3f0cfc0d00fcffffff0b880ee5c4088000000003ddc4df63"

func rowsOf(value []byte, last, from record.Offset) (r logindex.Run, rows []logindex.Row, err error) {
	if r, err = logindex.Decode(value, last); err == nil {
		err = r.Each(r.Rows, from, func(row logindex.Row) error { rows = append(rows, row); return nil })
	}
	return r, rows, err
}

func TestARunKeepsItsRowsAndItsEncoding(t *testing.T) {
	unpacked := logindex.Unpacked(sample)
	value := unpacked.Encode()
	if got := hex.EncodeToString(value); got != sampleValue {
		t.Errorf("encoded as %s", got)
	}
	r, rows, err := rowsOf(value, 1<<40, 10)
	if err != nil || !slices.Equal(rows, sample[1:]) {
		t.Fatalf("rows from 10 on: %+v, %v", rows, err)
	}
	want := []logindex.Extent{{Segment: logindex.SharedSegments + 1, From: 900, To: 1161, Last: 1 << 40}, {Segment: 3, From: 200, To: 70_200, Last: 10}}
	if r.Between != 1 || !slices.Equal(r.Extents, want) {
		t.Errorf("%d entries between, in %+v; want 1, in %+v", r.Between, r.Extents, want)
	}
	if !r.Needs(10, logindex.Own) || r.Needs(11, logindex.Own) {
		t.Error("the own segment is not needed exactly up to offset 10")
	}
	for bit := range 8 * len(value) {
		damaged := slices.Clone(value)
		damaged[bit/8] ^= 1 << (bit % 8)
		if _, err := logindex.Decode(damaged, 1<<40); err == nil {
			t.Fatalf("bit %d flips unnoticed", bit)
		}
	}
}

func FuzzDecode(f *testing.F) {
	unpacked := logindex.Unpacked(sample)
	value := unpacked.Encode()
	f.Add(value[:len(value)-crc32.Size])
	f.Fuzz(func(t *testing.T, body []byte) {
		value := binary.BigEndian.AppendUint32(slices.Clone(body), checksum.Of(body))
		if r, rows, err := rowsOf(value, 1<<40, math.MinInt64); err == nil && len(rows) != r.Batches {
			t.Errorf("%d rows in a run of %d", len(rows), r.Batches)
		}
	})
}
