package hadoopsasl

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
)

const (
	// maxHandshakeBytes bounds a message from a server that has not yet proved its identity.
	maxHandshakeBytes = 1 << 20
	// maxFrameBytes is Hadoop's ipc.maximum.response.length: a server wraps a response
	// whole, whatever buffer size was agreed.
	maxFrameBytes = 128 << 20
)

// IsConnectionError tells a broken connection, which a new one may cure, from a failure
// to authenticate.
func IsConnectionError(err error) bool {
	_, ok := errors.AsType[*net.OpError](err)
	return ok || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}

// securityLayer is a completed SASL mechanism with integrity or privacy.
type securityLayer interface {
	Wrap(message []byte) ([]byte, error)
	Unwrap(token []byte) ([]byte, error)
	MaxSend() int
}

// framing carries the tokens of a security layer.
type framing struct {
	write func(w io.Writer, token []byte) error
	read  func(r io.Reader) (token []byte, err error)
}

// lengthPrefixed is SASL's own framing.
func lengthPrefixed() framing {
	return framing{write: writeFrame, read: func(r io.Reader) ([]byte, error) { return readFrame(r, maxFrameBytes) }}
}

func writeFrame(w io.Writer, b []byte) error {
	frame := binary.BigEndian.AppendUint32(make([]byte, 0, 4+len(b)), uint32(len(b)))
	_, err := w.Write(append(frame, b...))
	return err
}

func readFrame(r io.Reader, limit int) ([]byte, error) {
	var size uint32
	if err := binary.Read(r, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	return readSized(r, uint64(size), limit)
}

func readSized(r io.Reader, size uint64, limit int) ([]byte, error) {
	if size > uint64(limit) {
		return nil, fmt.Errorf("the server sent a SASL message of %d bytes; the limit is %d", size, limit)
	}
	b := make([]byte, size)
	_, err := io.ReadFull(r, b)
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	return b, err
}

// wrappedConn sends and receives through a security layer.
type wrappedConn struct {
	net.Conn
	layer   securityLayer
	framing framing
	unread  []byte
	readErr error // a failed read may have consumed part of a frame
}

func (c *wrappedConn) Read(p []byte) (int, error) {
	for len(c.unread) == 0 && len(p) > 0 {
		if c.readErr != nil {
			return 0, c.readErr
		}
		var token []byte
		if token, c.readErr = c.framing.read(c.Conn); c.readErr == nil {
			c.unread, c.readErr = c.layer.Unwrap(token)
		}
	}
	n := copy(p, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}

func (c *wrappedConn) Write(p []byte) (written int, err error) {
	for chunk := range slices.Chunk(p, c.layer.MaxSend()) {
		token, err := c.layer.Wrap(chunk)
		if err == nil {
			err = c.framing.write(c.Conn, token)
		}
		if err != nil {
			return written, err
		}
		written += len(chunk)
	}
	return written, nil
}

// NetConn returns the connection below.
func (c *wrappedConn) NetConn() net.Conn { return c.Conn }
