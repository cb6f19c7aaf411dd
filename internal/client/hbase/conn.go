package hbase

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"os"
	"time"

	"github.com/sluicehq/sluice/internal/client/stall"
	"github.com/sluicehq/sluice/internal/encoding/bounded"
	"github.com/sluicehq/sluice/internal/encoding/pb"
)

const (
	maxResponseBytes = 64 << 20
	maxDialTime      = 10 * time.Second

	preamble     = "HBas\x00" // magic and version; the authentication method follows
	authSimple   = 80
	authKerberos = 81
)

// conn is a connection to a region server, with one call in flight at most. Any failure
// other than an exception of that call closes it.
type conn struct {
	socket  net.Conn
	address string
	timeout time.Duration
	callID  uint32
	closed  bool
}

func dial(ctx context.Context, address string, config *Config) (*conn, error) {
	socket, err := stall.Dialer(min(config.Timeout, maxDialTime))(ctx, "tcp", address)
	if op, ok := errors.AsType[*net.OpError](err); ok {
		err = op.Err // without the address
	}
	if err != nil {
		return nil, fmt.Errorf("region server %s: %w", address, err)
	}
	c := &conn{socket: socket, address: address, timeout: config.Timeout}
	if err := c.io(ctx, func() error { return c.handshake(ctx, config) }); err != nil {
		return nil, err
	}
	return c, nil
}

// handshake authenticates and sends the ConnectionHeader, which the server answers only to refuse.
func (c *conn) handshake(ctx context.Context, config *Config) error {
	method := byte(authSimple)
	if config.Kerberos != nil {
		method = authKerberos
	}
	if _, err := c.socket.Write(append([]byte(preamble), method)); err != nil {
		return err
	}
	header := pb.Builder{}.Message(1, pb.Builder{}.String(1, config.User))
	if config.Kerberos != nil {
		ctx, cancel := context.WithTimeout(ctx, c.timeout) // for the KDC
		defer cancel()
		host, _, _ := net.SplitHostPort(c.address)
		session, err := config.Kerberos.RPC(ctx, c.socket, host)
		if err != nil {
			return lastingError{err}
		}
		if c.socket = session.Conn; session.Principal.Name != "" {
			header = nil // another user than the principal would be impersonated
		}
	}
	_, err := c.socket.Write(appendFrame(nil, header.String(2, "ClientService")))
	return err
}

func appendFrame(dst, payload []byte) []byte {
	return append(binary.BigEndian.AppendUint32(dst, uint32(len(payload))), payload...)
}

// send starts a call.
func (c *conn) send(ctx context.Context, method string, request pb.Builder) error {
	c.callID = (c.callID + 1) % math.MaxInt32
	header := pb.Builder{}.Uint(1, uint64(c.callID)).String(3, method).Bool(4, true).
		Uint(7, uint64(min(c.timeout.Milliseconds(), math.MaxInt32))) // the server drops a call that is overdue
	head := binary.AppendUvarint(header.Delimited(make([]byte, 4, 64)), uint64(len(request)))
	binary.BigEndian.PutUint32(head, uint32(len(head)-4+len(request)))
	return c.io(ctx, func() error {
		_, err := (&net.Buffers{head, request}).WriteTo(c.socket)
		return err
	})
}

// receive returns the response to the call that was sent last.
func (c *conn) receive(ctx context.Context) (response pb.Message, err error) {
	var thrown *exception
	err = c.io(ctx, func() error {
		frame, err := bounded.ReadFrame(c.socket, maxResponseBytes)
		if err == nil {
			response, thrown, err = parseResponse(frame, c.callID)
		}
		return err
	})
	if thrown != nil {
		err = fmt.Errorf("region server %s: %w", c.address, thrown)
	}
	return response, err
}

// parseResponse returns the response to a call, or its exception. After err the
// connection is unusable.
func parseResponse(frame []byte, callID uint32) (response pb.Message, thrown *exception, err error) {
	header, rest, err := pb.ParseDelimited(frame)
	if err != nil {
		return response, nil, err
	}
	ours := uint32(header.Uint(1)) == callID
	if header.Has(2) {
		e := header.Message(2)
		if thrown = newException(e.String(1), e.String(2)); !ours {
			return response, nil, thrown // about the connection
		}
		return response, thrown, nil
	}
	if !ours {
		return response, nil, fmt.Errorf("got the response to call %d, want %d", header.Uint(1), callID)
	}
	response, _, err = pb.ParseDelimited(rest)
	return response, nil, err
}

// io runs step until it returns, nothing has moved for the timeout, or ctx ends.
func (c *conn) io(ctx context.Context, step func() error) error {
	socket := c.socket
	err := socket.SetDeadline(time.Now().Add(c.timeout))
	if err == nil {
		stop := context.AfterFunc(ctx, func() { _ = socket.Close() })
		if err = step(); !stop() {
			err = context.Cause(ctx)
		}
	}
	switch {
	case err == nil:
		return nil
	case errors.Is(err, os.ErrDeadlineExceeded):
		err = lastingError{stall.Error{After: c.timeout}}
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		err = errors.New("it closed the connection")
	}
	c.close()
	return fmt.Errorf("region server %s: %w", c.address, err)
}

func (c *conn) close() {
	c.closed = true
	_ = c.socket.Close()
}
