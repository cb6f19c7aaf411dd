package thriftrpc

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/apache/thrift/lib/go/thrift"

	"github.com/sluicehq/sluice/internal/flumerpc/calls"
	"github.com/sluicehq/sluice/persistence/record"
)

// Client calls a source, one call after the other. After an error it is of no use
// any more.
type Client struct {
	conn    net.Conn
	in      *bufio.Reader
	compact bool
	serial  int32
	events  bytes.Buffer // of the next call
	count   int
	event   thrift.TProtocol // writes them
	out     bytes.Buffer
}

// NewClient calls over conn, in the compact protocol or the binary one.
func NewClient(conn net.Conn, compact bool) *Client {
	c := &Client{conn: conn, in: bufio.NewReader(conn), compact: compact}
	c.event = protocol(compact, &c.events)
	return c
}

// Close ends the connection.
func (c *Client) Close() error { return c.conn.Close() }

// Add puts record i of s into the next call.
func (c *Client) Add(s *record.Slab, i int) {
	headers := 0
	for range s.Headers(i) {
		headers++
	}
	p := c.event // writing to memory cannot fail
	_ = p.WriteStructBegin(never, "")
	_ = p.WriteFieldBegin(never, "headers", thrift.MAP, headersField)
	_ = p.WriteMapBegin(never, thrift.STRING, thrift.STRING, headers)
	for name, value := range s.Headers(i) {
		_ = p.WriteString(never, name)
		_ = p.WriteBinary(never, value)
	}
	_ = p.WriteMapEnd(never)
	_ = p.WriteFieldEnd(never)
	_ = p.WriteFieldBegin(never, "body", thrift.STRING, bodyField)
	_ = p.WriteBinary(never, s.Body(i))
	_ = p.WriteFieldEnd(never)
	_ = p.WriteFieldStop(never)
	_ = p.WriteStructEnd(never)
	c.count++
}

// Pending is how many bytes the events of the next call have.
func (c *Client) Pending() int { return c.events.Len() }

// Do makes the call with the events that were added, and waits until deadline for its
// status.
func (c *Client) Do(deadline time.Time) (Status, error) {
	c.serial++
	c.out.Reset()
	c.out.Write(make([]byte, lengthSize))
	p := protocol(c.compact, &c.out)
	err := errors.Join(
		p.WriteMessageBegin(never, calls.AppendBatch, thrift.CALL, c.serial),
		p.WriteStructBegin(never, ""),
		p.WriteFieldBegin(never, "events", thrift.LIST, argument),
		p.WriteListBegin(never, thrift.STRUCT, c.count), p.Flush(never))
	c.out.Write(c.events.Bytes())
	c.events.Reset()
	c.count = 0
	err = errors.Join(err, p.WriteListEnd(never), p.WriteFieldEnd(never), p.WriteFieldStop(never), p.WriteStructEnd(never), p.WriteMessageEnd(never), p.Flush(never),
		c.conn.SetDeadline(deadline))
	if err != nil {
		return Unknown, err
	}
	if err := send(c.conn, c.out.Bytes()); err != nil {
		return Unknown, err
	}
	return c.answer()
}

// answerMax bounds an answer: a status, or the text of an error.
const answerMax = 1 << 20

func (c *Client) answer() (Status, error) {
	frame := record.NewSlab(256)
	defer frame.Release()
	if _, err := readFrame(c.in, frame, answerMax, nil); err != nil {
		return Unknown, fmt.Errorf("no response: %w", err)
	}
	s := &Session{frame: bytes.NewBuffer(frame.Buffer())}
	s.call = protocol(c.compact, s.frame)
	_, kind, serial, err := s.call.ReadMessageBegin(never)
	switch {
	case err != nil:
		return Unknown, fmt.Errorf("invalid response: %w", err)
	case serial != c.serial:
		return Unknown, fmt.Errorf("got the response to call %d, expected %d", serial, c.serial)
	case kind == thrift.EXCEPTION:
		thrown := thrift.NewTApplicationException(thrift.UNKNOWN_APPLICATION_EXCEPTION, "")
		if err := thrown.Read(never, s.call); err != nil {
			return Unknown, fmt.Errorf("invalid response: %w", err)
		}
		return Unknown, fmt.Errorf("server exception: %.500s", thrown.Error())
	}
	status := Unknown
	err = s.fields(func(id int16, t thrift.TType) (bool, error) {
		if id != statusField || t != thrift.I32 {
			return false, nil
		}
		n, err := s.call.ReadI32(never)
		status = Status(n)
		return true, err
	})
	return status, err
}
