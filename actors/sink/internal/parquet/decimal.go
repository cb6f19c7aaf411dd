package parquet

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/big"
)

// decimal is the logical type of an integer with scale digits after the point.
type decimal struct {
	precision, scale int
	bound            *big.Int // 10^precision
}

// decimalBytes hold any decimal, as big-endian two's complement.
const decimalBytes = 16

// width is the size of a value in its column: an INT32, an INT64 or a fixed array.
func (d *decimal) width() int {
	switch {
	case d.precision <= 9:
		return 4
	case d.precision <= 18:
		return 8
	}
	return d.bound.BitLen()/8 + 1
}

func (d *decimal) errTooLarge() error {
	return fmt.Errorf("the number has too many digits for decimal(%d,%d)", d.precision, d.scale)
}

// widen sign-extends Avro's bytes of a value, and checks its precision.
func (d *decimal) widen(raw []byte, scratch *big.Int) (wide [decimalBytes]byte, err error) {
	if len(raw) == 0 {
		return wide, errors.New("a decimal cannot have no bytes")
	}
	sign := byte(int8(raw[0]) >> 7)
	for len(raw) > decimalBytes && raw[0] == sign && byte(int8(raw[1])>>7) == sign {
		raw = raw[1:]
	}
	if len(raw) > decimalBytes {
		return wide, d.errTooLarge()
	}
	for i := range decimalBytes - len(raw) {
		wide[i] = sign
	}
	copy(wide[decimalBytes-len(raw):], raw)
	magnitude := wide
	if sign != 0 {
		negate(&magnitude)
	}
	if scratch.SetBytes(magnitude[:]).Cmp(d.bound) >= 0 {
		return wide, d.errTooLarge()
	}
	return wide, nil
}

func negate(v *[decimalBytes]byte) {
	high, low := ^binary.BigEndian.Uint64(v[:]), -binary.BigEndian.Uint64(v[8:])
	if low == 0 {
		high++
	}
	binary.BigEndian.PutUint64(v[:], high)
	binary.BigEndian.PutUint64(v[8:], low)
}
