package record_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"

	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/record"
)

var everyCodec = []record.Codec{record.None, record.Gzip, record.Snappy, record.LZ4, record.Zstd}

func rawRecord(delta int32, value []byte) []byte {
	r := kmsg.Record{OffsetDelta: delta, TimestampDelta64: int64(delta), Value: value, Headers: []kmsg.Header{{Key: "h"}}}
	r.Length = int32(len(r.AppendTo(nil)) - 1)
	return r.AppendTo(nil)
}

// wrapped is a batch around payload, which is taken as it is.
func wrapped(codec record.Codec, count int32, payload []byte) record.Batch {
	b := (&kmsg.RecordBatch{
		Length: int32(record.HeaderSize - 12 + len(payload)), Magic: 2, Attributes: int16(codec) | 1<<4, LastOffsetDelta: count - 1,
		FirstTimestamp: 1000, ProducerID: 7, ProducerEpoch: 3, FirstSequence: 40, NumRecords: count, Records: payload,
	}).AppendTo(nil)
	binary.BigEndian.PutUint32(b[17:], crc32.Checksum(b[21:], crc32.MakeTable(crc32.Castagnoli)))
	return b
}

// squeezed is records as franz-go compresses them.
func squeezed(t testing.TB, codec record.Codec, records []byte) []byte {
	t.Helper()
	if codec == record.None {
		return records
	}
	c, err := kgo.DefaultCompressor([]kgo.CompressionCodec{{}, kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()}[codec])
	if err != nil {
		t.Fatal(err)
	}
	out, _ := c.Compress(new(bytes.Buffer), records)
	return out
}

// logLines is count records of size bytes that compress like text.
func logLines(count, size int) (records []byte) {
	random := rand.New(rand.NewPCG(1, 2))
	for i := range count {
		var line []byte
		for len(line) < size {
			line = fmt.Appendf(line, "GET /item/%d status=200 agent=curl ", random.IntN(1e6))
		}
		records = append(records, rawRecord(int32(i), line[:size])...)
	}
	return records
}

func TestScanReadsGoodBatchesOfEveryCodec(t *testing.T) {
	for _, shape := range [][2]int{{1, 0}, {5000, 33}, {3, 300_000}} {
		records := logLines(shape[0], shape[1])
		for _, codec := range everyCodec {
			b, seen := wrapped(codec, int32(shape[0]), squeezed(t, codec, records)), 0
			sum, err := b.Scan(func(record.Scanned) { seen++ })
			if err != nil || seen != shape[0] || sum.Bytes != len(records) || sum.Headers != seen || sum.MaxTimestamp != int64(999+seen) {
				t.Errorf("%s %v: %d records, %+v, %v", codec, shape, seen, sum, err)
			}
			wantExpanded(t, b, records)
		}
	}
}

func wantExpanded(t *testing.T, b record.Batch, records []byte) {
	t.Helper()
	same := false
	if err := b.Expand(func(got []byte) error { same = bytes.Equal(got, records); return nil }); err != nil || !same {
		t.Errorf("%s: Expand does not give the %d bytes back: %v", b.Codec(), len(records), err)
	}
}

func TestScanRefusesBrokenRecordsInEveryCodec(t *testing.T) {
	first, second := rawRecord(0, []byte("a")), rawRecord(1, []byte("b"))
	two := slices.Concat(first, second)
	for name, c := range map[string]struct {
		count   int32
		records []byte
	}{
		"fewer than counted":      {3, two},
		"more than counted":       {1, two},
		"junk":                    {1, []byte("this is not a record at all, no")},
		"endless varint":          {1, bytes.Repeat([]byte{0xff}, 40)},
		"six-byte length":         {1, slices.Concat([]byte{first[0] | 0x80, 0x80, 0x80, 0x80, 0x80, 0}, first[1:])},
		"trailing byte":           {2, slices.Concat(two, []byte{0})},
		"truncated":               {2, two[:len(two)-1]},
		"repeated offset":         {2, slices.Concat(first, first)},
		"offset beyond the batch": {2, slices.Concat(first, rawRecord(7, nil))},
		"null header name":        {1, []byte{16, 0, 0, 0, 1, 1, 2, 1, 1}},
		"length beyond fields":    {1, []byte{14, 0, 0, 0, 1, 1, 0, 0}},
	} {
		for _, codec := range everyCodec {
			if _, err := wrapped(codec, c.count, squeezed(t, codec, c.records)).Scan(nil); !errors.Is(err, record.ErrCorrupt) {
				t.Errorf("%s, %s: got %v", name, codec, err)
			}
		}
	}
}

func TestScanRefusesInvalidCompressedData(t *testing.T) {
	records := logLines(20, 100)
	for _, codec := range everyCodec[1:] {
		good := squeezed(t, codec, records)
		bad := [][]byte{[]byte("this is not compressed"), slices.Concat(good, []byte("x")), slices.Concat(good, []byte("more junk"))}
		for n := range good {
			bad = append(bad, good[:n])
		}
		for _, payload := range bad {
			if _, err := wrapped(codec, 20, payload).Scan(nil); !errors.Is(err, record.ErrCorrupt) {
				t.Errorf("%s, %d bytes in place of %d: got %v", codec, len(payload), len(good), err)
			}
		}
	}
	// Go can read this, the Java client cannot.
	//lint:ignore SA1019 S2 is what Snappy readers must refuse
	if _, err := wrapped(record.Snappy, 20, s2.EncodeBest(nil, records)).Scan(nil); !errors.Is(err, record.ErrCorrupt) { //nolint:staticcheck // as above
		t.Errorf("S2 as snappy: got %v", err)
	}
}

// zstdZeros is a frame with one record of so many zeros, in a window of 2^windowLog.
func zstdZeros(zeros int, windowLog byte) []byte {
	head := binary.AppendVarint([]byte{0, 0, 0, 1}, int64(zeros))
	head = append(binary.AppendVarint(nil, int64(len(head)+zeros+1)), head...)
	frame := append([]byte{0x28, 0xb5, 0x2f, 0xfd, 0, (windowLog - 10) << 3, byte(len(head) << 3), 0, 0}, head...)
	for left := zeros + 1; left > 0; {
		n := min(left, 128<<10)
		block := n<<3 | 2
		if left -= n; left == 0 {
			block |= 1
		}
		frame = append(frame, byte(block), byte(block>>8), byte(block>>16), 0)
	}
	return frame
}

func TestABombIsRefusedWithoutBeingHeld(t *testing.T) {
	tier.Medium(t)
	plain := wrapped(record.None, 1, rawRecord(0, make([]byte, 65<<20)))
	bombs := []record.Batch{wrapped(record.Zstd, 1, zstdZeros(2e9, 21)), wrapped(record.Zstd, 1, zstdZeros(2e9, 27))}
	for _, codec := range []record.Codec{record.Gzip, record.Snappy, record.LZ4} {
		b, err := plain.Recompress(nil, codec, 0, 1<<30)
		if err != nil {
			t.Fatal(err)
		}
		bombs = append(bombs, b)
	}
	for _, b := range bombs {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, scanErr := b.Scan(nil)
		expandErr := b.Expand(func([]byte) error { return nil })
		runtime.ReadMemStats(&after)
		if !errors.Is(scanErr, record.ErrTooLarge) || !errors.Is(expandErr, record.ErrTooLarge) {
			t.Errorf("%s: Scan says %v, Expand %v", b.Codec(), scanErr, expandErr)
		}
		if n := after.TotalAlloc - before.TotalAlloc; n > 32<<20 {
			t.Errorf("%s: %d bytes were allocated", b.Codec(), n)
		}
	}
	if used := record.DecompressionPool().Stats().Used; used != 0 {
		t.Errorf("%d bytes are still leased", used)
	}
}

// libzstd announces a window of 128 MiB at level 22, whatever follows.
func TestZstdWithALargeWindowIsRead(t *testing.T) {
	if sum, err := wrapped(record.Zstd, 1, zstdZeros(1000, 27)).Scan(nil); err != nil || sum.LargestRecord < 1000 {
		t.Errorf("a small batch: %+v, %v", sum, err)
	}
	noise := make([]byte, 10<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise[:1<<16])
	records := slices.Concat(rawRecord(0, noise), rawRecord(1, noise[:1<<16])) // a match 10 MiB back
	var out bytes.Buffer
	w, err := zstd.NewWriter(&out, zstd.WithWindowSize(32<<20), zstd.WithEncoderConcurrency(1))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.Write(records); err != nil || w.Close() != nil || out.Len() > 100_000 {
		t.Fatalf("%d bytes: %v", out.Len(), err)
	}
	wantExpanded(t, wrapped(record.Zstd, 2, out.Bytes()), records)
}

func TestRecompressKeepsRecordsAndHeader(t *testing.T) {
	records := logLines(700, 100)
	for _, from := range everyCodec {
		b := wrapped(from, 700, squeezed(t, from, records))
		for _, to := range everyCodec {
			out, err := b.Recompress(nil, to, 0, 1<<20)
			got := record.Batch(out)
			if err != nil || got.Validate() != nil || got.Codec() != to || !got.Transactional() || !bytes.Equal(out[23:record.HeaderSize], b[23:record.HeaderSize]) {
				t.Fatalf("%s to %s: %v", from, to, err)
			}
			plain, err := kgo.DefaultDecompressor().Decompress(out[record.HeaderSize:], kgo.CompressionCodecType(to))
			if err != nil || !bytes.Equal(plain, records) {
				t.Errorf("%s to %s: franz-go reads other records: %v", from, to, err)
			}
			wantExpanded(t, got, records)
			if _, err := b.Recompress(nil, to, 0, len(out)-1); !errors.Is(err, record.ErrTooLarge) {
				t.Errorf("%s to %s with too little room: %v", from, to, err)
			}
		}
	}
}

func TestRecompressHonoursTheLevel(t *testing.T) {
	b := wrapped(record.None, 2000, logLines(2000, 100))
	for codec, levels := range map[record.Codec][2]int{record.Gzip: {1, 9}, record.LZ4: {9, 17}, record.Zstd: {-5, 19}} {
		fast, err1 := b.Recompress(nil, codec, levels[0], 1<<20)
		small, err2 := b.Recompress(nil, codec, levels[1], 1<<20)
		if err1 != nil || err2 != nil || len(small) >= len(fast) {
			t.Errorf("%s at levels %v: %d and %d bytes, %v, %v", codec, levels, len(fast), len(small), err1, err2)
		}
	}
}

// What Scan accepts, franz-go reads whole.
func FuzzScan(f *testing.F) {
	for _, codec := range everyCodec {
		f.Add(uint8(codec), uint8(3), squeezed(f, codec, logLines(3, 50)))
	}
	f.Fuzz(func(t *testing.T, codec, count uint8, payload []byte) {
		b := wrapped(record.Codec(codec%5), int32(count)+1, payload)
		if _, err := b.Scan(nil); err != nil {
			return
		}
		read, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{}, &kmsg.FetchResponseTopicPartition{RecordBatches: b}, kgo.DefaultDecompressor(), nil)
		if read.Err != nil || len(read.Records) != b.Count() {
			t.Fatalf("franz-go reads %d of %d records: %v", len(read.Records), b.Count(), read.Err)
		}
	})
}

// BenchmarkScan is validation alone, by decompressed bytes.
func BenchmarkScan(b *testing.B) {
	for _, size := range []int{100, 1000} {
		count := 64_000 / size
		records := logLines(count, size)
		for _, codec := range everyCodec {
			batch := wrapped(codec, int32(count), squeezed(b, codec, records))
			b.Run(fmt.Sprintf("%s/%dB", codec, size), func(b *testing.B) {
				b.SetBytes(int64(len(records)))
				b.ReportAllocs()
				for b.Loop() {
					if _, err := batch.Scan(nil); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}
