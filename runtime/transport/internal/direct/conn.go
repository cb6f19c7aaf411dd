// Package direct carries frames from one node to another in NATS's client protocol, on the
// port of the receiver's embedded server, without passing through a server's buffers.
//
// The server accepts the connection, does the TLS handshake of a route and sends INFO. The
// sender completes its CONNECT with the routes' password, at which the [Acceptor] takes
// the connection over and says +OK. From then on the sender writes one PUB for each frame.
package direct

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"time"

	"github.com/sluicehq/sluice/internal/encoding/wirebuf"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/record"
)

const (
	// User is the name in CONNECT that tells these connections from routes.
	User = "sluice-direct"

	handshakeTimeout = 5 * time.Second
	// bufferBytes bounds a protocol line, and what is copied of a frame that is read.
	bufferBytes = 16 << 10

	pub  = "PUB bulk "
	crlf = "\r\n"
	ok   = "+OK" + crlf
)

// ErrProtocol says that the other end has sent something that is not allowed.
var ErrProtocol = errors.New("NATS protocol violation")

// Target is a server to connect to.
type Target struct {
	Addresses []string // HOST:PORT, of which one may lead to it
	ServerID  string   // that its INFO must have
	Password  string
	TLS       *tls.Config // nil: none
}

// Sender is the end that publishes. One goroutine may write.
type Sender struct {
	socket, conn net.Conn      // conn is socket, or TLS over it
	lines        []byte        // the PUB lines of one Write; reused
	vector       net.Buffers   // the slices of one Write; reused
	joined       *bufio.Writer // for TLS, which would make a record of each slice
}

// Dial logs in at the first address where the server is. If there is none, the error is that of the first.
func Dial(ctx context.Context, to Target) (*Sender, error) {
	var first error
	for _, address := range to.Addresses {
		s, err := dial(ctx, address, to)
		if err == nil {
			return s, nil
		}
		first = cmp.Or(first, err)
	}
	return nil, first
}

func dial(ctx context.Context, address string, to Target) (*Sender, error) {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	socket, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	s := &Sender{socket: socket, conn: socket}
	if to.TLS != nil {
		config := to.TLS.Clone()
		host, _, _ := net.SplitHostPort(address) // it was dialed
		config.ServerName = cmp.Or(config.ServerName, host)
		s.conn = tls.Client(socket, config)
		s.joined = bufio.NewWriterSize(s.conn, bufferBytes)
	}
	stop := context.AfterFunc(ctx, task.Guard(task.Logged(nil, "direct connection"), s.Close))
	if err = s.login(to); !stop() {
		err = context.Cause(ctx)
	}
	if err != nil {
		s.Close()
		return nil, fmt.Errorf("log in at %s: %w", address, err)
	}
	return s, nil
}

func (s *Sender) login(to Target) error {
	// The verb tells a shared port that this is a node. The password waits until the server is known.
	if _, err := io.WriteString(s.conn, "CONNECT "); err != nil {
		return err
	}
	r := bufio.NewReaderSize(s.conn, bufferBytes)
	line, err := r.ReadSlice('\n')
	if err != nil {
		return err
	}
	var info struct {
		ID string `json:"server_id"`
	}
	if json.Unmarshal(bytes.TrimPrefix(line, []byte("INFO ")), &info) != nil || info.ID != to.ServerID {
		return errors.New("the listener at this address is not the peer")
	}
	connect, _ := json.Marshal(map[string]any{"user": User, "pass": to.Password, "verbose": true})
	if _, err := fmt.Fprintf(s.conn, "%s\r\n", connect); err != nil {
		return err
	}
	for {
		switch line, err := r.ReadSlice('\n'); {
		case err != nil:
			return err
		case string(line) == ok:
			return nil
		case string(line) != "PING"+crlf: // which the server sends if the login is slow
			return fmt.Errorf("the peer answered %.100q", bytes.TrimSpace(line))
		}
	}
}

// Conn is the connection of s, for a look at its TLS.
func (s *Sender) Conn() net.Conn { return s.conn }

// Write publishes frames, with one writev where there is no TLS, and releases them.
func (s *Sender) Write(frames []wirebuf.Vector) error {
	s.lines, s.vector = s.lines[:0], s.vector[:0]
	for i := range frames {
		f, from := &frames[i], len(s.lines)
		s.lines = append(strconv.AppendInt(append(s.lines, pub...), int64(f.Len()), 10), crlf...)
		s.vector = append(f.AppendTo(append(s.vector, s.lines[from:])), s.lines[len(s.lines)-len(crlf):])
	}
	err := s.write(s.vector)
	clear(s.vector) // or an idle connection would keep the last batches from being collected
	for i := range frames {
		record.PutBuffer(frames[i].Own)
	}
	return err
}

func (s *Sender) write(vector net.Buffers) error {
	if s.joined == nil {
		_, err := vector.WriteTo(s.conn)
		return err
	}
	if _, err := vector.WriteTo(s.joined); err != nil {
		return err
	}
	return s.joined.Flush()
}

// Wait returns when the connection has ended, with the reason.
func (s *Sender) Wait() error {
	_, err := io.Copy(io.Discard, s.conn)
	return cmp.Or(err, io.EOF)
}

// Close ends the connection, and a Write that hangs. It does not block, as closing TLS could.
func (s *Sender) Close() { _ = s.socket.Close() }

// readFrame reads one PUB of at most limit bytes into a buffer of record's pool.
func readFrame(r *bufio.Reader, limit int) ([]byte, error) {
	line, err := r.ReadSlice('\n')
	if err != nil && !errors.Is(err, bufio.ErrBufferFull) {
		return nil, err
	}
	digits, isPub := bytes.CutPrefix(bytes.TrimSuffix(line, []byte(crlf)), []byte(pub))
	size, err := strconv.Atoi(string(digits))
	// The size is checked before the buffer is taken: the sender must not choose how much is allocated.
	if !isPub || err != nil || size < 0 || size > limit {
		return nil, fmt.Errorf("%w: %.40q is not a PUB of at most %d bytes", ErrProtocol, line, limit)
	}
	frame := record.GetBuffer(size + len(crlf))[:size+len(crlf)]
	if _, err := io.ReadFull(r, frame); err != nil {
		return nil, err
	}
	if string(frame[size:]) != crlf {
		return nil, fmt.Errorf("%w: a PUB is longer than its %d bytes", ErrProtocol, size)
	}
	return frame[:size], nil
}
