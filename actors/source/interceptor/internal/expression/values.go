package expression

import (
	"errors"
	"math"
	"strconv"
	"time"

	"github.com/sluicehq/sluice/actors/internal/exprjson"
)

// appendValue appends a result as it stands in a header or body.
func (b *budget) appendValue(dst []byte, v any) ([]byte, error) {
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
		return strconv.AppendFloat(dst, v, 'f', -1, 64), nil
	case time.Time:
		return strconv.AppendInt(dst, v.UnixMilli(), 10), nil
	case time.Duration:
		return strconv.AppendInt(dst, v.Milliseconds(), 10), nil
	}
	text, err := b.toJSON(v)
	return append(dst, text...), err
}

func (b *budget) toJSON(v any) (string, error) { return exprjson.Encode(v, b.use) }

func (b *budget) fromJSON(text string) (any, error) { return exprjson.Decode(text, b.use) }
