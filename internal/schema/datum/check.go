package datum

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/sluicehq/sluice/internal/encoding/jsonscan"
)

// FromAvro returns data as a Value if it is one datum of t, within the limits.
func FromAvro(t *Type, data []byte) (Value, error) {
	c := checker{in: data}
	if c.value(t, 0); c.err == nil && len(c.in) > 0 {
		c.err = fmt.Errorf("%d bytes follow the Avro datum", len(c.in))
	}
	return Value{Type: t, Data: data}, c.err
}

// FromJSON returns text as a Value if it is JSON. It need not fit t.
func FromJSON(t *Type, text []byte) (Value, error) {
	if !jsonscan.Valid(text) {
		return Value{}, fmt.Errorf("not JSON: %w", json.Unmarshal(text, new(struct{})))
	}
	return Value{Type: t, Data: bytes.TrimSpace(text), IsJSON: true}, nil
}

// checker consumes a datum. It counts values, since an array of nulls can have any length in a few bytes.
type checker struct {
	in     []byte
	values int
	err    error // the first
}

// require notes a failure, and reports whether all is well.
func (c *checker) require(ok bool, err error) bool {
	if !ok && c.err == nil {
		c.err = err
	}
	return c.err == nil
}

func (c *checker) long() int64 {
	v, size := binary.Varint(c.in)
	if !c.require(size > 0, ErrMalformed) {
		return 0
	}
	c.in = c.in[size:]
	return v
}

func (c *checker) index(count int) (int64, bool) {
	i := c.long()
	return i, c.require(i >= 0 && i < int64(count), ErrMalformed)
}

func (c *checker) take(size int64) (v []byte) {
	if c.require(size >= 0 && size <= int64(len(c.in)), ErrMalformed) && c.require(size <= MaxBytes, ErrTooLarge) {
		v, c.in = c.in[:size], c.in[size:]
	}
	return v
}

func (c *checker) text() { c.require(utf8.Valid(c.take(c.long())), ErrNotUTF8) }

func (c *checker) value(t *Type, depth int) {
	if t.Kind == Union {
		i, ok := c.index(len(t.Branches))
		if !ok {
			return
		}
		t = t.Branches[i]
	}
	if c.values++; !c.require(depth <= MaxDepth, ErrTooDeep) || !c.require(c.values <= MaxValues, ErrTooMany) {
		return
	}
	switch t.Kind {
	case Boolean:
		v := c.take(1)
		c.require(v != nil && v[0] <= 1, ErrMalformed)
	case Int, Long:
		c.require(t.holds(c.long()), ErrMalformed)
	case Enum:
		c.index(len(t.Symbols))
	case Float:
		c.take(4)
	case Double:
		c.take(8)
	case String, JSON:
		c.text()
	case Bytes, Fixed:
		size := int64(t.Size)
		if t.Kind == Bytes {
			size = c.long()
		}
		c.require(len(c.take(size)) <= MaxDigits || !t.IsDecimal(), ErrMalformed)
	case Array, Map:
		c.items(t, depth)
	case Record:
		for i := 0; i < len(t.Fields) && c.err == nil; i++ {
			if c.value(t.Fields[i].Type, depth+1); c.err != nil {
				c.err = InField(t.Fields[i].Name, c.err)
			}
		}
	}
}

func (c *checker) items(t *Type, depth int) {
	for count := c.long(); count != 0; count = c.long() {
		if count < 0 {
			count = -count
			c.long() // the block's size
		}
		for c.require(count > 0, ErrMalformed); count > 0 && c.err == nil; count-- {
			if t.Kind == Map {
				c.text()
			}
			c.value(t.Items, depth+1)
		}
	}
}

// holds reports whether n is within the range of an Int or Long.
func (t *Type) holds(n int64) bool { return t.Kind != Int || n == int64(int32(n)) }

// Limits of a record.
const (
	MaxDepth  = 128      // of nesting
	MaxBytes  = 16 << 20 // as a datum, and as JSON
	MaxValues = 1 << 21  // at all levels, nulls included
	MaxDigits = 1000     // of a number, which keeps exact arithmetic cheap
	MaxScale  = 2047     // of a decimal; PostgreSQL's driver reports the scale -1 as that
)

// Limits of a table's columns: their levels, and their fields and items.
const MaxColumnDepth, MaxColumnMembers = 14, 900

// GetsColumns reports whether a type with count fields or items gets columns for them, at a depth
// of a table that has members already. If not, it is one column of JSON.
func GetsColumns(depth, members, count int) bool {
	return count > 0 && depth < MaxColumnDepth && (depth == 0 || members+count <= MaxColumnMembers)
}

// What can be wrong with any record.
var (
	ErrTooDeep   = fmt.Errorf("it is nested more than %d levels deep", MaxDepth)
	ErrTooLarge  = fmt.Errorf("it is larger than %d MiB once decoded", MaxBytes>>20)
	ErrTooMany   = fmt.Errorf("it has more than %d values", MaxValues)
	ErrNotUTF8   = errors.New("the text is not valid UTF-8")
	ErrMalformed = errors.New("the Avro datum ends early or is malformed")
)

// fieldError says where in a record or schema something is wrong.
type fieldError struct {
	path string
	err  error
}

func (e *fieldError) Error() string {
	return "field " + strings.TrimPrefix(e.path, ".") + ": " + e.err.Error()
}

func (e *fieldError) Unwrap() error { return e.err }

// InField puts a field before the path of err.
func InField(name string, err error) error { return within("."+name, err) }

// InItem puts an index before the path of err.
func InItem(i int, err error) error { return within(fmt.Sprintf("[%d]", i), err) }

// InEntry puts a key before the path of err.
func InEntry(key []byte, err error) error { return within("["+Quote(key)+"]", err) }

func within(step string, err error) error {
	if inner, ok := errors.AsType[*fieldError](err); ok {
		return &fieldError{fmt.Sprintf("%.300s", step+inner.path), inner.err}
	}
	return &fieldError{step, err}
}

// Quote shows the beginning of a user's text in an error.
func Quote(text []byte) string {
	const shown = 40
	if len(text) > shown {
		return fmt.Sprintf("%q...", text[:shown])
	}
	return fmt.Sprintf("%q", text)
}
