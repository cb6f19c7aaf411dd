package expression

import (
	"errors"
	"fmt"
	"math"
	"reflect"
	"strconv"
	"time"

	"github.com/sluicehq/sluice/internal/pipeline/exprlib"
)

// elementSize is what an element of an array or map counts as, in bytes.
const elementSize = exprlib.ElementSize

type limits struct {
	iterations, bytes int
	timeout           time.Duration
}

// budget is what all expressions together have used for one event.
type budget struct {
	limits            limits
	iterations, bytes int
	started           time.Time         // at the first iteration
	spellings         exprlib.Spellings // of the JSON that was decoded
}

func (b *budget) reset() {
	b.iterations, b.bytes = 0, 0
	b.spellings.Reset()
}

// iterate counts one iteration of a loop and returns its argument. Time is limited too, since an
// iteration may search a large body.
func (b *budget) iterate(args ...any) (any, error) {
	switch b.iterations++; {
	case b.iterations > b.limits.iterations:
		return nil, fmt.Errorf("more than %d iterations (maxIterations)", b.limits.iterations)
	case b.iterations == 1:
		b.started = time.Now()
	case time.Since(b.started) > b.limits.timeout:
		return nil, fmt.Errorf("loops ran for more than %v (timeout)", b.limits.timeout)
	}
	return args[0], nil
}

// charge counts the memory of a new value and returns it.
func (b *budget) charge(args ...any) (any, error) {
	switch v := reflect.ValueOf(args[0]); v.Kind() {
	case reflect.String:
		return args[0], b.use(v.Len())
	case reflect.Slice, reflect.Map:
		return args[0], b.use(v.Len() * elementSize)
	default:
		return args[0], nil
	}
}

func (b *budget) use(bytes int) error {
	if b.bytes += bytes; b.bytes > b.limits.bytes {
		return fmt.Errorf("more than %d bytes of memory (maxMemory)", b.limits.bytes)
	}
	return nil
}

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
