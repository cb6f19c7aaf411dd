// Package calls is what the two protocols between Flume's agents have in common, that of
// Avro (avrorpc) and that of Thrift (thriftrpc).
package calls

import (
	"errors"
	"io"
)

// The calls that a source takes: with one event, and with a list of them.
const (
	Append      = "append"
	AppendBatch = "appendBatch"
)

// ErrTooLarge is wrapped when a message has more bytes than are taken, ErrNoMemory when
// there are too many large ones at once.
var (
	ErrTooLarge = errors.New("message too large")
	ErrNoMemory = errors.New("too many large messages in flight")
)

// Memory is where a message goes: a record.Slab, which says what these do. Where Tail
// answers less than it is asked for, no more is taken.
type Memory interface {
	Tail(n int) []byte
	Advance(n int)
	Buffer() []byte
}

// step is how much room a message gets at once, whatever it announces.
const step = 64 << 10

// Read appends the next n bytes of r to into.
func Read(r io.Reader, into Memory, n int) error {
	for n > 0 {
		part := min(n, step)
		free := into.Tail(part)
		if len(free) < part {
			return ErrNoMemory
		}
		if _, err := io.ReadFull(r, free[:part]); err != nil {
			return errors.Join(io.ErrUnexpectedEOF, err)
		}
		into.Advance(part)
		n -= part
	}
	return nil
}
