package datum

import (
	"errors"
	"fmt"
	"strings"
)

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
