package parquet

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/big"
	"strconv"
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

var (
	errNotNumber = errors.New("not a number")
	errInexact   = errors.New("too many digits after the point")
	errOverflow  = errors.New("too many digits")
)

// scaleNumber appends the digits of the number in text times 10^scale, which must be an
// integer of at most precision digits. It never rounds.
func scaleNumber(dst, text []byte, precision, scale int) (digits []byte, negative bool, err error) {
	text, negative = bytes.CutPrefix(text, []byte("-"))
	if at := bytes.IndexAny(text, "eE"); at >= 0 {
		exponent, err := strconv.ParseInt(string(text[at+1:]), 10, 16)
		if err != nil {
			return nil, false, errNotNumber
		}
		text, scale = text[:at], scale+int(exponent)
	}
	whole, fraction, _ := bytes.Cut(text, []byte("."))
	digits = append(append(dst, whole...), fraction...)
	if len(digits) == 0 || len(bytes.Trim(digits, "0123456789")) > 0 {
		return nil, false, errNotNumber
	}
	significant := bytes.TrimRight(digits, "0")
	zeros := scale - len(fraction) + len(digits) - len(significant)
	switch digits = bytes.TrimLeft(significant, "0"); {
	case len(digits) == 0:
		return append(dst, '0'), false, nil
	case zeros < 0:
		return nil, false, errInexact
	case len(digits)+zeros > precision:
		return nil, false, errOverflow
	}
	for range zeros {
		digits = append(digits, '0')
	}
	return digits, negative, nil
}

// parse returns the value of a number in text.
func (d *decimal) parse(text []byte) (wide [decimalBytes]byte, err error) {
	var room [2 * maxPrecision]byte
	digits, negative, err := scaleNumber(room[:0], text, d.precision, d.scale)
	if err != nil {
		return wide, fmt.Errorf("%s does not fit decimal(%d,%d): %w", quote(text), d.precision, d.scale, err)
	}
	for _, digit := range digits {
		carry := uint(digit - '0')
		for i := decimalBytes - 1; i >= 0; i-- {
			carry += uint(wide[i]) * 10
			wide[i], carry = byte(carry), carry>>8
		}
	}
	if negative {
		negate(&wide)
	}
	return wide, nil
}

// appendDecimal encodes a value of the decimal n for Avro.
func appendDecimal(dst []byte, n *node, wide [decimalBytes]byte) []byte {
	if n.kind == kindBytes {
		return appendBytes(dst, wide[decimalBytes-n.decimal.width():])
	}
	for range n.size - decimalBytes {
		dst = append(dst, byte(int8(wide[0])>>7))
	}
	return append(dst, wide[max(0, decimalBytes-n.size):]...)
}
