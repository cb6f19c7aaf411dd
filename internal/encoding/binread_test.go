package encoding_test

import (
	"bytes"
	"encoding/binary"
	"math"
	"testing"

	"github.com/sluicehq/sluice/internal/encoding/binread"
)

type fields struct {
	u8      uint8
	u16     uint16
	u32     uint32
	u64, uv uint64
	v       int64
	text    string
}

func (f fields) encode() []byte {
	b := binary.BigEndian.AppendUint16([]byte{f.u8}, f.u16)
	b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint32(b, f.u32), f.u64)
	b = binary.AppendVarint(binary.AppendUvarint(b, f.uv), f.v)
	return append(binary.AppendUvarint(b, uint64(len(f.text))), f.text...)
}

func decode(r *binread.Reader) fields {
	return fields{r.Uint8(), r.Uint16(), r.Uint32(), r.Uint64(), r.Uvarint(), r.Varint(), string(r.VarBytes())}
}

// Whatever encoding/binary writes is read back, and every truncation of it fails.
func FuzzRoundTrip(f *testing.F) {
	f.Add(uint64(0), int64(0), "")
	f.Add(uint64(0x0102030405060708), int64(-1), "text")
	f.Add(uint64(math.MaxUint64), int64(math.MinInt64), "\xff")
	f.Add(uint64(128), int64(math.MaxInt64), "x")
	f.Fuzz(func(t *testing.T, u uint64, v int64, text string) {
		want := fields{uint8(u), uint16(u), uint32(u), u, u, v, text}
		b := want.encode()
		r := binread.New(b)
		if got := decode(&r); got != want || r.Failed() || r.Len() != 0 {
			t.Fatalf("got %+v, failed %t, %d bytes left; want %+v", got, r.Failed(), r.Len(), want)
		}
		for n := range b {
			r := binread.New(b[:n])
			if decode(&r); !r.Failed() {
				t.Fatalf("%d of %d bytes were accepted", n, len(b))
			}
		}
	})
}

// No sequence of reads leaves the input, and a failed Reader stays failed and empty.
func FuzzAnyInput(f *testing.F) {
	huge := binary.AppendUvarint(nil, math.MaxUint64)
	f.Add([]byte{0, 1, 2, 3, 4, 5, 6, 7}, bytes.Repeat([]byte{1}, 40))
	f.Add([]byte{6, 0}, append(huge, 1))
	f.Add([]byte{7, 0}, append(huge, 1))
	f.Add([]byte{4, 0}, bytes.Repeat([]byte{0xff}, 12)) // a varint that overflows
	f.Add([]byte{8, 0}, []byte{1, 2})                   // a negative length
	f.Add([]byte{3, 0}, []byte{1, 2})
	f.Fuzz(func(t *testing.T, reads, input []byte) {
		r := binread.New(input)
		for _, read := range reads {
			failed, left := r.Failed(), r.Len()
			var got uint64
			var taken []byte
			switch read {
			case 0:
				got = uint64(r.Uint8())
			case 1:
				got = uint64(r.Uint16())
			case 2:
				got = uint64(r.Uint32())
			case 3:
				got = r.Uint64()
			case 4:
				got = r.Uvarint()
			case 5:
				got = uint64(r.Varint())
			case 6:
				taken = r.VarBytes()
			case 7:
				if got = uint64(r.Count(r.Uvarint(), 4)); got > uint64(r.Len()/4) {
					t.Fatalf("a count of %d with %d bytes left", got, r.Len())
				}
			default:
				taken = r.Take(int(read) - 9)
			}
			switch {
			case failed && !r.Failed():
				t.Fatalf("read %d cleared the failure", read)
			case r.Failed() && (got != 0 || taken != nil || r.Len() != 0):
				t.Fatalf("failed read %d returned %d, %x and left %d bytes", read, got, taken, r.Len())
			case r.Len() > left || !bytes.HasSuffix(input, r.Rest()):
				t.Fatalf("read %d left %x of %x", read, r.Rest(), input)
			case cap(taken) != len(taken):
				t.Fatalf("appending to the result of read %d would overwrite the input", read)
			}
		}
	})
}
