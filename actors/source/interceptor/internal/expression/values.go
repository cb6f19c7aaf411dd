package expression

import (
	"errors"
	"math"
	"strconv"
	"time"
)

// appendValue appends a result as it stands in a header or body. Without asFraction, a whole float64
// has no point: a computed header often names a folder or a partition.
func (b *budget) appendValue(dst []byte, v any, asFraction bool) ([]byte, error) {
	switch v := v.(type) {
	case string:
		return append(dst, v...), b.use(len(v))
	case []byte:
		return append(dst, v...), b.use(len(v))
	case int:
		return strconv.AppendInt(dst, int64(v), 10), nil
	case float64:
		if math.IsNaN(v) || math.IsInf(v, 0) {
			return dst, errors.New("the result is not a finite number")
		}
		if asFraction {
			return append(dst, b.spellings.Fraction(v)...), nil
		}
		return strconv.AppendFloat(dst, v, 'f', -1, 64), nil
	case time.Time:
		return strconv.AppendInt(dst, v.UnixMilli(), 10), nil
	case time.Duration:
		return strconv.AppendInt(dst, v.Milliseconds(), 10), nil
	}
	text, err := b.toJSON(v)
	return append(dst, text...), err
}

func (b *budget) toJSON(v any) (string, error) { return b.spellings.Encode(v, b.use) }

func (b *budget) fromJSON(text string) (any, error) { return b.spellings.Decode(text, b.use) }
