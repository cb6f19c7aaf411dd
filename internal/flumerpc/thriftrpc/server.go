package thriftrpc

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/apache/thrift/lib/go/thrift"

	"github.com/sluicehq/sluice/internal/flumerpc/calls"
	"github.com/sluicehq/sluice/persistence/record"
)

// Session is one connection of a client. Each of its messages may be in either
// protocol, and is answered in the same.
type Session struct {
	conn    net.Conn
	in      io.Reader
	name    string
	serial  int32
	compact bool
	frame   *bytes.Buffer // what is not read yet of the call
	end     int           // where the frame ends in the memory
	call    thrift.TProtocol
	headers []header // of an event whose body has not come
	out     bytes.Buffer
}

// header is a header's name, and where its value stands in the memory.
type header struct {
	name       string
	start, end int
}

// NewSession begins to serve conn. in is what reads from it.
func NewSession(conn net.Conn, in io.Reader) *Session { return &Session{conn: conn, in: in} }

// Read waits for the next call, of at most limit bytes, and answers its name. Its
// arguments follow with Events.
func (s *Session) Read(into calls.Memory, limit int) (name string, err error) {
	s.name = ""
	if err := s.conn.SetReadDeadline(time.Time{}); err != nil {
		return "", err
	}
	size, err := readFrame(s.in, into, limit, s.conn.SetReadDeadline)
	if err != nil {
		return "", err
	}
	all := into.Buffer()
	message := all[len(all)-size:]
	s.compact = size > 0 && message[0] == compactMark
	s.frame, s.end = bytes.NewBuffer(message), len(all)
	s.call = protocol(s.compact, s.frame)
	name, kind, serial, err := s.call.ReadMessageBegin(never)
	if err != nil {
		return "", fmt.Errorf("invalid request: %w", err)
	}
	if kind != thrift.CALL {
		return "", fmt.Errorf("unexpected message type %d, expected a call", kind)
	}
	s.name, s.serial = name, serial
	return name, nil
}

// at is where the next byte of the call stands in the memory.
func (s *Session) at() int { return s.end - s.frame.Len() }

// Events makes records of batch, the memory of the call, of its arguments.
func (s *Session) Events(batch *record.Slab) error {
	if s.name != calls.Append && s.name != calls.AppendBatch {
		return fmt.Errorf("unknown method %.40q: Flume's thrift source has append and appendBatch", s.name)
	}
	err := s.fields(func(id int16, t thrift.TType) (bool, error) {
		switch {
		case id == argument && s.name == calls.Append && t == thrift.STRUCT:
			return true, s.event(batch)
		case id == argument && s.name == calls.AppendBatch && t == thrift.LIST:
			of, count, err := s.call.ReadListBegin(never)
			if err != nil || of != thrift.STRUCT && count > 0 {
				return true, errors.Join(err, errors.New("expected a list of events"))
			}
			for range count {
				if err := s.event(batch); err != nil {
					return true, err
				}
			}
			return true, s.call.ReadListEnd(never)
		}
		return false, nil
	})
	if err == nil && s.frame.Len() > 0 {
		err = errors.New("unexpected data after the events")
	}
	return err
}

// fields calls read for every field of a struct, and skips those that it does not
// take.
func (s *Session) fields(read func(id int16, t thrift.TType) (taken bool, err error)) error {
	if _, err := s.call.ReadStructBegin(never); err != nil {
		return err
	}
	for {
		_, t, id, err := s.call.ReadFieldBegin(never)
		if err != nil {
			return err
		}
		if t == thrift.STOP {
			return s.call.ReadStructEnd(never)
		}
		taken, err := read(id, t)
		if err == nil && !taken {
			err = s.call.Skip(never, t)
		}
		if err == nil {
			err = s.call.ReadFieldEnd(never)
		}
		if err != nil {
			return err
		}
	}
}

// event makes a record of a ThriftFlumeEvent. What it holds stays where it is.
func (s *Session) event(batch *record.Slab) error {
	start, end := s.at(), s.at()
	s.headers = s.headers[:0]
	err := s.fields(func(id int16, t thrift.TType) (_ bool, err error) {
		switch {
		case id == headersField && t == thrift.MAP:
			return true, s.readHeaders()
		case id == bodyField && t == thrift.STRING:
			start, end, err = s.bytes()
			return true, err
		}
		return false, nil
	})
	if err != nil {
		return fmt.Errorf("invalid Flume event: %w", err)
	}
	batch.Mark(start, end)
	for _, h := range s.headers {
		batch.MarkHeader(batch.Len()-1, h.name, h.start, h.end)
	}
	return nil
}

func (s *Session) readHeaders() error {
	key, value, count, err := s.call.ReadMapBegin(never)
	if err != nil {
		return err
	}
	if count > 0 && (key != thrift.STRING || value != thrift.STRING) {
		return errors.New("headers must be strings")
	}
	for range count {
		name, err := s.call.ReadString(never)
		if err != nil {
			return err
		}
		start, end, err := s.bytes()
		if err != nil {
			return err
		}
		s.headers = append(s.headers, header{name, start, end})
	}
	return s.call.ReadMapEnd(never)
}

// bytes reads a string or binary and says where it stands in the memory.
func (s *Session) bytes() (start, end int, err error) {
	b, err := s.call.ReadBinary(never)
	return s.at() - len(b), s.at(), err
}

// Answer ends the call with a status.
func (s *Session) Answer(status Status) error {
	return s.reply(thrift.REPLY, func(p thrift.TProtocol) error {
		return errors.Join(
			p.WriteStructBegin(never, ""),
			p.WriteFieldBegin(never, "success", thrift.I32, statusField), p.WriteI32(never, int32(status)), p.WriteFieldEnd(never),
			p.WriteFieldStop(never), p.WriteStructEnd(never))
	})
}

// Refuse ends the call with an error, which the client throws.
func (s *Session) Refuse(why string) error {
	return s.reply(thrift.EXCEPTION, func(p thrift.TProtocol) error {
		return thrift.NewTApplicationException(thrift.PROTOCOL_ERROR, why).Write(never, p)
	})
}

func (s *Session) reply(kind thrift.TMessageType, write func(thrift.TProtocol) error) error {
	s.out.Reset()
	s.out.Write(make([]byte, lengthSize))
	p := protocol(s.compact, &s.out)
	err := errors.Join(p.WriteMessageBegin(never, s.name, kind, s.serial), write(p), p.WriteMessageEnd(never), p.Flush(never))
	if err == nil {
		err = s.conn.SetWriteDeadline(time.Now().Add(aMoment))
	}
	if err != nil {
		return err
	}
	return send(s.conn, s.out.Bytes())
}
