// Package thriftrpc speaks Flume's service ThriftSourceProtocol, with which agents and
// clients in other languages send events: calls of Apache Thrift in frames of an int32
// length, in its compact or its binary protocol.
package thriftrpc

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/apache/thrift/lib/go/thrift"

	"github.com/sluicehq/sluice/internal/client/stall"
	"github.com/sluicehq/sluice/internal/flumerpc/calls"
)

// Status is what a source answers.
type Status int32

// The answers, by their numbers in the protocol.
const (
	OK Status = iota
	Failed
	Error
	Unknown
)

func (s Status) String() string {
	if s < OK || s > Unknown {
		return fmt.Sprintf("status %d", int32(s))
	}
	return [...]string{"OK", "FAILED", "ERROR", "UNKNOWN"}[s]
}

// Fields of the service's types: the arguments of both calls, an event, an answer.
const (
	argument     = 1
	headersField = 1
	bodyField    = 2
	statusField  = 0
)

// lengthSize is how many bytes the length of a frame has.
const lengthSize = 4

// aMoment is the timeout for writing a response.
const aMoment = time.Minute

// readFrame appends the next frame, of at most limit bytes, to into and returns its
// length. A server passes setDeadline, which then follows the frame's progress.
func readFrame(in io.Reader, into calls.Memory, limit int, setDeadline func(time.Time) error) (int, error) {
	var head [lengthSize]byte
	if _, err := io.ReadFull(in, head[:]); err != nil {
		return 0, err
	}
	size := int(binary.BigEndian.Uint32(head[:]))
	if size > limit {
		return 0, fmt.Errorf("%w: frame of %d bytes exceeds the limit of %d; does the peer use Thrift's framed transport?", calls.ErrTooLarge, size, limit)
	}
	if setDeadline != nil {
		in = stall.NewReader(in, setDeadline)
	}
	if err := calls.Read(in, into, size); err != nil {
		return 0, fmt.Errorf("incomplete frame: %w", err)
	}
	return size, nil
}

// send writes what is in out behind a length that it fills in.
func send(conn net.Conn, out []byte) error {
	binary.BigEndian.PutUint32(out, uint32(len(out)-lengthSize))
	_, err := conn.Write(out)
	return err
}

// compactMark is the first byte of a message in the compact protocol.
const compactMark = 0x82

// protocol reads or writes values in buf.
func protocol(compact bool, buf *bytes.Buffer) thrift.TProtocol {
	memory := &thrift.TMemoryBuffer{Buffer: buf}
	if compact {
		return thrift.NewTCompactProtocolConf(memory, nil)
	}
	return thrift.NewTBinaryProtocolConf(memory, nil)
}

// never is the context of reading and writing memory.
var never = context.Background()
