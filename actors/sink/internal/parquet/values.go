package parquet

import (
	"encoding/binary"
	"errors"

	"github.com/parquet-go/parquet-go/encoding/bytestreamsplit"
	"github.com/parquet-go/parquet-go/encoding/delta"
	"github.com/parquet-go/parquet-go/encoding/plain"
	"github.com/parquet-go/parquet-go/format"
)

// valueList holds values as the plain encoding has them, but a boolean in a byte and a byte array without its length.
type valueList struct {
	count   int
	data    []byte
	width   int      // 0 for byte arrays
	offsets []uint32 // of byte arrays
	ints    []int32
	longs   []int64
}

func (l *valueList) at(i int) []byte {
	if l.width == 0 {
		return l.data[l.offsets[i]:l.offsets[i+1]]
	}
	return l.data[i*l.width : (i+1)*l.width]
}

var widths = map[format.Type]int{format.Boolean: 1, format.Int32: 4, format.Int64: 8, format.Int96: 12, format.Float: 4, format.Double: 8}

func (l *valueList) decode(column *stored, encoding format.Encoding, src []byte, count int) error {
	typ := column.Type.V
	l.count, l.width = count, widths[typ]
	if typ == format.FixedLenByteArray {
		l.width = int(column.TypeLength.V)
	}
	if l.width < 0 || l.width == 0 && typ != format.ByteArray {
		return damaged("its values have %d bytes", l.width)
	}
	err := l.decodeData(typ, encoding, src)
	switch {
	case errors.Is(err, ErrUnsupported):
		return err
	case err != nil:
		return damaged("the values of a page: %v", err)
	case l.width == 0 && len(l.offsets) <= count, len(l.data) < count*l.width:
		return damaged("a page has fewer than its %d values", count)
	}
	return nil
}

func (l *valueList) decodeData(typ format.Type, encoding format.Encoding, src []byte) (err error) {
	isDelta := encoding >= format.DeltaBinaryPacked && encoding <= format.DeltaByteArray
	switch {
	case isDelta && deltaCount(src) != uint64(l.count):
		err = errors.New("their count differs from the header's")
	case typ == format.Boolean && (encoding == format.Plain || encoding == format.RLE):
		err = l.decodeBooleans(encoding, src)
	case encoding == format.Plain && l.width > 0:
		l.data = append(l.data[:0], src...)
	case encoding == format.Plain:
		l.data, l.offsets, err = new(plain.Encoding).DecodeByteArray(l.data, src, l.offsets)
	case encoding == format.DeltaLengthByteArray && l.width == 0:
		l.data, l.offsets, err = new(delta.LengthByteArrayEncoding).DecodeByteArray(l.data, src, l.offsets)
	case encoding == format.DeltaByteArray && l.width == 0:
		l.data, l.offsets, err = new(delta.ByteArrayEncoding).DecodeByteArray(l.data, src, l.offsets)
	case encoding == format.DeltaByteArray && typ == format.FixedLenByteArray:
		l.data, err = new(delta.ByteArrayEncoding).DecodeFixedLenByteArray(l.data, src, l.width)
	case encoding == format.DeltaBinaryPacked && typ == format.Int32:
		if l.ints, err = new(delta.BinaryPackedEncoding).DecodeInt32(l.ints, src); err == nil {
			l.data, err = binary.Append(l.data[:0], binary.LittleEndian, l.ints)
		}
	case encoding == format.DeltaBinaryPacked && typ == format.Int64:
		if l.longs, err = new(delta.BinaryPackedEncoding).DecodeInt64(l.longs, src); err == nil {
			l.data, err = binary.Append(l.data[:0], binary.LittleEndian, l.longs)
		}
	case encoding == format.ByteStreamSplit && l.width > 0:
		l.data, err = new(bytestreamsplit.Encoding).DecodeFixedLenByteArray(l.data, src, l.width)
	default:
		err = unsupported("the encoding %v of %v", encoding, typ)
	}
	return err
}

// deltaCount reads the third number in the header of the delta encodings, by which parquet-go allocates.
func deltaCount(src []byte) (count uint64) {
	for range 3 {
		var n int
		count, n = binary.Uvarint(src)
		src = src[max(n, 0):]
	}
	return count
}

func (l *valueList) decodeBooleans(encoding format.Encoding, src []byte) (err error) {
	if encoding == format.RLE {
		runs, _ := cutPrefixed(src)
		l.data, err = decodeLevels(l.data, runs, 1, l.count)
		return err
	}
	l.data = l.data[:0]
	for i := range l.count {
		l.data = append(l.data, src[i/8]>>(i%8)&1)
	}
	return nil
}
