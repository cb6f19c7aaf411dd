package sql

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/java/charsets"
)

// csvFormat writes rows as the plugin does, with opencsv and Java's toString. It differs
// from encoding/csv in what it quotes.
type csvFormat struct {
	delimiter string
	quoteAll  bool
	charset   *charsets.Charset

	field, line []byte // scratch
}

// appendRow takes the values of a driver, and the database's names of their types.
func (f *csvFormat) appendRow(dst []byte, values []any, types []string) []byte {
	line := f.line[:0]
	for i, value := range values {
		if i > 0 {
			line = append(line, f.delimiter...)
		}
		f.field = appendValue(f.field[:0], value, types[i])
		if !f.quoteAll && !bytes.ContainsAny(f.field, "\"\r\n") && !bytes.Contains(f.field, []byte(f.delimiter)) {
			line = append(line, f.field...)
			continue
		}
		line = append(line, '"')
		for _, c := range f.field {
			if line = append(line, c); c == '"' {
				line = append(line, c)
			}
		}
		line = append(line, '"')
	}
	if f.line = line; f.charset.UTF8() {
		return append(dst, line...)
	}
	return f.charset.Encode(dst, line)
}

func appendValue(dst []byte, value any, typ string) []byte {
	switch v := value.(type) {
	case nil:
		return dst
	case string:
		return append(dst, v...)
	case []byte:
		return appendText(dst, v, typ)
	case bool:
		return strconv.AppendBool(dst, v)
	case int64:
		if typ == "YEAR" {
			return fmt.Appendf(dst, "%04d-01-01", v)
		}
		return strconv.AppendInt(dst, v, 10)
	case float32:
		return appendFloat(dst, float64(v), 32)
	case float64:
		if typ == "FLOAT4" {
			return appendFloat(dst, v, 32)
		}
		return appendFloat(dst, v, 64)
	case time.Time:
		return appendTime(dst, v, typ)
	}
	return fmt.Append(dst, value)
}

func isBinary(typ string) bool {
	return typ == "BYTEA" || typ == "GEOMETRY" || typ == "VECTOR" || strings.HasSuffix(typ, "BLOB") || strings.HasSuffix(typ, "BINARY")
}

// appendText converts what the driver leaves as the server sent it.
func appendText(dst, text []byte, typ string) []byte {
	switch {
	case typ == "NUMERIC", typ == "DECIMAL":
		return appendDecimal(dst, string(text))
	case typ == "DATETIME", typ == "TIMESTAMP" && !bytes.HasSuffix(text, []byte("infinity")):
		seconds, fraction, _ := bytes.Cut(text, []byte("."))
		return appendFraction(append(dst, seconds...), string(fraction))
	case typ == "TIME":
		seconds, _, _ := bytes.Cut(text, []byte("."))
		return append(dst, seconds...)
	case typ == "BIT" && len(text) == 1 && (text[0] <= 1 || text[0] == '0' || text[0] == '1'):
		return strconv.AppendBool(dst, text[0]&1 == 1)
	case isBinary(typ), typ == "BIT" && len(bytes.Trim(text, "01")) > 0:
		return hex.AppendEncode(dst, text) // the plugin writes the address of a Java array
	}
	return append(dst, text...)
}

func appendTime(dst []byte, t time.Time, typ string) []byte {
	if strings.HasSuffix(typ, "TZ") {
		t = t.Local()
	}
	switch typ {
	case "DATE":
		return t.AppendFormat(dst, time.DateOnly)
	case "TIME", "TIMETZ":
		return t.AppendFormat(dst, time.TimeOnly)
	}
	return appendFraction(t.AppendFormat(dst, time.DateTime), fmt.Sprintf("%09d", t.Nanosecond()))
}

// appendFraction writes a point and at least one digit, without trailing zeros.
func appendFraction(dst []byte, digits string) []byte {
	if digits = strings.TrimRight(digits, "0"); digits == "" {
		digits = "0"
	}
	return append(append(dst, '.'), digits...)
}

// appendFloat is Java's Double.toString or Float.toString.
func appendFloat(dst []byte, v float64, bits int) []byte {
	switch abs := math.Abs(v); {
	case math.IsNaN(v):
		return append(dst, "NaN"...)
	case math.IsInf(v, 1):
		return append(dst, "Infinity"...)
	case math.IsInf(v, -1):
		return append(dst, "-Infinity"...)
	case abs == 0 || abs >= 1e-3 && abs < 1e7:
		whole, fraction, _ := strings.Cut(strconv.FormatFloat(v, 'f', -1, bits), ".")
		return appendFraction(append(dst, whole...), fraction)
	}
	mantissa, exponent, _ := strings.Cut(strconv.FormatFloat(v, 'e', -1, bits), "e")
	whole, fraction, _ := strings.Cut(mantissa, ".")
	n, _ := strconv.ParseInt(exponent, 10, 64)
	return strconv.AppendInt(append(appendFraction(append(dst, whole...), fraction), 'E'), n, 10)
}

// appendDecimal is Java's BigDecimal.toString, which has an exponent below 0.000001.
func appendDecimal(dst []byte, text string) []byte {
	fraction, small := strings.CutPrefix(strings.TrimPrefix(text, "-"), "0.")
	digits := strings.TrimLeft(fraction, "0")
	if digits == "" {
		digits = "0"
	}
	exponent := len(digits) - 1 - len(fraction)
	if !small || exponent >= -6 {
		return append(dst, text...)
	}
	if text[0] == '-' {
		dst = append(dst, '-')
	}
	if dst = append(dst, digits[0]); len(digits) > 1 {
		dst = append(append(dst, '.'), digits[1:]...)
	}
	return strconv.AppendInt(append(dst, 'E'), int64(exponent), 10)
}
