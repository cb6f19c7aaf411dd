package datum

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/big"
	"strconv"
	"strings"
)

// decimal is unscaled / 10^scale.
type decimal struct {
	unscaled *big.Int
	scale    int
}

// decimal returns v if it is a decimal within MaxDigits and MaxScale.
func (v Value) decimal() (decimal, bool) {
	scale := int64(v.Type.Scale)
	if v.Type.Form == VariableDecimal {
		own, _ := v.Member("scale")
		v, _ = v.Member("value")
		if own.IsNull() || v.IsNull() {
			return decimal{}, false
		}
		v, scale = v.Branch(), own.Branch().long()
	} else if !v.Type.IsDecimal() {
		return decimal{}, false
	}
	raw := v.bytes()
	n := new(big.Int).SetBytes(raw)
	if len(raw) > 0 && raw[0] >= 0x80 {
		n.Sub(n, new(big.Int).Lsh(big.NewInt(1), uint(8*len(raw))))
	}
	return decimal{n, int(scale)}, len(raw) <= MaxDigits && -MaxDigits <= scale && scale <= MaxScale
}

func (d decimal) String() string {
	digits, sign := d.unscaled.String(), ""
	switch {
	case d.scale <= 0 && digits == "0":
		return digits
	case d.scale <= 0:
		return digits + strings.Repeat("0", -d.scale)
	case digits[0] == '-':
		digits, sign = digits[1:], "-"
	}
	digits = strings.Repeat("0", max(0, d.scale+1-len(digits))) + digits
	return sign + digits[:len(digits)-d.scale] + "." + digits[len(digits)-d.scale:]
}

// appendDecimal encodes the number in text. It never rounds.
func appendDecimal(dst []byte, t *Type, text []byte) ([]byte, error) {
	var room [80]byte
	digits, negative, err := scaleNumber(room[:0], text, t.Precision, t.Scale)
	if err == nil && t.Size > MaxDigits {
		err = ErrTooLarge
	}
	if err != nil {
		return dst, fmt.Errorf("%s does not fit decimal(%d,%d): %w", Quote(text), t.Precision, t.Scale, err)
	}
	raw := ShortestDecimal(twosComplement(make([]byte, 0, 8), digits, negative))
	if t.Kind == Bytes {
		return AppendBytes(dst, raw), nil
	}
	for range t.Size - len(raw) {
		dst = append(dst, signOf(raw[0]))
	}
	return append(dst, raw...), nil
}

// ShortestDecimal drops the leading bytes that only repeat the sign, as Java does: keys are compared as bytes.
func ShortestDecimal(raw []byte) []byte {
	for len(raw) > 1 && raw[0] == signOf(raw[1]) {
		raw = raw[1:]
	}
	return raw
}

func signOf(b byte) byte { return byte(int8(b) >> 7) }

func twosComplement(dst, digits []byte, negative bool) []byte {
	if n, err := strconv.ParseInt(string(digits), 10, 64); err == nil {
		if negative {
			n = -n
		}
		return binary.BigEndian.AppendUint64(dst, uint64(n))
	}
	n, _ := new(big.Int).SetString(string(digits), 10) // they are digits
	size := n.BitLen()/8 + 1
	if negative {
		n.Sub(new(big.Int).Lsh(big.NewInt(1), uint(8*size)), n)
	}
	return n.FillBytes(make([]byte, size))
}

// parseInteger also takes 1.0 and 1e3.
func parseInteger(number []byte) (int64, bool) {
	if v, err := strconv.ParseInt(string(number), 10, 64); err == nil {
		return v, true
	}
	digits, negative, err := scaleNumber(nil, number, 19, 0)
	if negative {
		digits = append([]byte("-"), digits...)
	}
	v, overflow := strconv.ParseInt(string(digits), 10, 64)
	return v, err == nil && overflow == nil
}

// keepsDigits reports whether f, which is parsed from number, gives back all of its digits.
func keepsDigits(f float64, number []byte) bool {
	const safeDigits = 15
	if len(number) <= safeDigits && f != 0 {
		return true
	}
	var room, printed, again [32]byte
	if !bytes.ContainsAny(number, ".eE") { // the last zeros of an integer count
		return bytes.Equal(number, strconv.AppendFloat(printed[:0], f, 'f', 0, 64))
	}
	digits := significant(room[:0], number)
	if bytes.Equal(digits, significant(again[:0], strconv.AppendFloat(printed[:0], f, 'e', len(digits)-1, 64))) {
		return true
	}
	return printsAs(f, 64, number) // the shortest text of a power of two need not be the nearest
}

// printsAs reports whether the shortest text of a float has the digits of the number that it is parsed from.
func printsAs(f float64, bits int, number []byte) bool {
	var room, printed, again [32]byte
	return bytes.Equal(significant(room[:0], number), significant(again[:0], strconv.AppendFloat(printed[:0], f, 'e', -1, bits)))
}

// maxSafeInteger is where a double begins to skip whole numbers.
const maxSafeInteger = 1 << 53

// overstrains reports whether number is too small for f, which is parsed from it, or is a whole
// number beyond maxSafeInteger. Rounding such an id would make it another one.
func overstrains(f float64, number []byte) bool {
	if f == 0 {
		var room [32]byte
		return len(significant(room[:0], number)) > 0
	}
	if math.Abs(f) < maxSafeInteger || isFraction(number) {
		return false
	}
	n, ok := parseInteger(number)
	return !ok || n > maxSafeInteger || n < -maxSafeInteger
}

func significant(dst, number []byte) []byte {
	for _, c := range number {
		if c == 'e' || c == 'E' {
			break
		} else if '0' <= c && c <= '9' {
			dst = append(dst, c)
		}
	}
	return bytes.Trim(dst, "0")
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
