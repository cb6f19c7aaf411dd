package datum

import (
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"math"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/sluicehq/sluice/internal/encoding/jsonscan"
)

// AppendText appends what a column of text holds for v: its JSON, without the quotes of a string.
// Stored values and new ones both get their text here, so that equal values have equal texts.
func AppendText(dst []byte, v Value) []byte {
	if v = v.Branch(); v.Type.Kind == JSON && !v.IsJSON {
		v = Value{Type: Any, Data: v.bytes(), IsJSON: true}
	}
	t := v.Type
	switch {
	case v.IsJSON && v.Data[0] == '"':
		return jsonscan.Unescape(dst, v.Data[1:len(v.Data)-1])
	case v.IsJSON:
		return jsonscan.AppendCompact(dst, v.Data)
	case t.Clock != nil:
		if out, ok := v.appendTimeText(dst); ok {
			return out
		}
	}
	if n, ok := v.decimal(); ok {
		return append(dst, n.String()...)
	}
	switch {
	case t.Kind == Boolean:
		return strconv.AppendBool(dst, v.long() == 1)
	case t.isInteger():
		return strconv.AppendInt(dst, v.long(), 10)
	case t.isFloat():
		return appendFloatText(dst, v.float(), t.bits())
	case t.Kind == Enum:
		return append(dst, t.symbol(v.long())...)
	case t.UUID:
		return appendUUIDText(dst, v.Data)
	case t.Kind == String, t.Form == Text && utf8.Valid(v.bytes()):
		return append(dst, v.bytes()...)
	case t.Kind == Bytes, t.Kind == Fixed:
		return base64.StdEncoding.AppendEncode(dst, v.bytes())
	}
	dst, _ = v.AppendJSON(dst) // a time or decimal that is out of range, and so far below MaxBytes
	return dst
}

// ConvertToText is the Conversion of any scalar to a String, by AppendText.
func ConvertToText(dst []byte, v Value, _ *Type) ([]byte, Fit) {
	var room [64]byte
	return AppendBytes(dst, AppendText(room[:0], v)), Exact
}

// appendFloatText prints the shortest digits as JavaScript and Go's encoding/json do. A whole
// number then has the text that it would have had as an integer.
func appendFloatText(dst []byte, f float64, bits int) []byte {
	smallest, tooLarge := 1e-6, 1e21
	if bits == 32 {
		smallest, tooLarge = float64(float32(smallest)), float64(float32(tooLarge))
	}
	switch size := math.Abs(f); {
	case math.IsNaN(f):
		return append(dst, "NaN"...)
	case math.IsInf(f, 1):
		return append(dst, "Infinity"...)
	case math.IsInf(f, -1):
		return append(dst, "-Infinity"...)
	case size == 0, size >= smallest && size < tooLarge:
		return strconv.AppendFloat(dst, f, 'f', -1, bits)
	}
	dst = strconv.AppendFloat(dst, f, 'e', -1, bits)
	if end := len(dst); string(dst[end-4:end-1]) == "e-0" {
		return append(dst[:end-2], dst[end-1])
	}
	return dst
}

func appendUUIDText(dst, id []byte) []byte {
	for i, size := range [...]int{4, 2, 2, 2, 6} {
		if i > 0 {
			dst = append(dst, '-')
		}
		dst, id = hex.AppendEncode(dst, id[:size]), id[size:]
	}
	return dst
}

// appendTimeText reports false for a value that is no time after all.
func (v Value) appendTimeText(dst []byte) ([]byte, bool) {
	clock := v.Type.Clock
	if v.Type.isInteger() {
		return clock.AppendText(dst, v.long()), true
	}
	m, ok := v.moment()
	if !ok || clock.Family == TimeOfDay {
		return dst, false
	}
	return m.appendText(dst, string(clock.Family)), true
}

// AppendText appends a count in ISO 8601. Strict lakes store times of day and nanoseconds as this
// text, so those have a fixed number of digits and sort as the times do.
func (c *Clock) AppendText(dst []byte, count int64) []byte {
	layout := string(c.Family)
	switch {
	case c.Family == TimeOfDay:
		return c.appendTimeOfDay(dst, count)
	case c.Unit == time.Nanosecond && c.Family == Instant:
		layout = "2006-01-02T15:04:05.000000000Z"
	case c.Unit == time.Nanosecond:
		layout = "2006-01-02T15:04:05.000000000"
	}
	return c.moment(count).appendText(dst, layout)
}

// appendTimeOfDay also takes what is negative or beyond a day, as MySQL's TIME can be.
func (c *Clock) appendTimeOfDay(dst []byte, count int64) []byte {
	size, perSecond := uint64(count), uint64(time.Second/c.Unit)
	if count < 0 {
		dst, size = append(dst, '-'), -size
	}
	seconds, nanos := size/perSecond, size%perSecond*uint64(c.Unit)
	dst = fmt.Appendf(dst, "%02d:%02d:%02d", seconds/3600, seconds/60%60, seconds%60)
	if c.Unit == time.Nanosecond {
		return fmt.Appendf(dst, ".%09d", nanos)
	}
	return fmt.Appendf(dst, ".%06d", nanos/1000)
}

func (m moment) appendText(dst []byte, layout string) []byte {
	switch {
	case m.infinite > 0:
		return append(dst, "infinity"...)
	case m.infinite < 0:
		return append(dst, "-infinity"...)
	case m.seconds > lastSecond: // ISO 8601 wants a sign before more than four digits
		dst = append(dst, '+')
	}
	return time.Unix(m.seconds, m.nanos).UTC().AppendFormat(dst, layout)
}
