package avrorpc

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/client/stall"
	"github.com/sluicehq/sluice/internal/flumerpc/calls"
)

// Server knows the protocols of its clients. They name theirs by a hash, and give
// the text only when they are asked for it. The zero value is ready.
type Server struct {
	mu    sync.Mutex
	known map[hash]bool
}

// knownMax bounds the protocols that a server remembers.
const knownMax = 1000

// knows says whether the protocol of a client is known, and remembers it if it is
// told.
func (s *Server) knows(client hash, told bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if told && len(s.known) < knownMax {
		if s.known == nil {
			s.known = map[hash]bool{}
		}
		s.known[client] = true
	}
	return told || s.known[client] || client == ours
}

// Session is one connection of a client.
type Session struct {
	server *Server
	conn   net.Conn
	in     io.Reader
	agreed bool // no handshake comes any more
	out    []byte
	serial uint32
}

// NewSession begins to serve conn. in is what reads from it.
func (s *Server) NewSession(conn net.Conn, in io.Reader) *Session {
	return &Session{server: s, conn: conn, in: in}
}

// Wait returns when the next message begins.
func (s *Session) Wait() (Head, error) {
	h, err := ReadHead(s.in)
	if err != nil {
		return h, err
	}
	s.serial = h.Serial
	return h, nil
}

// Read reads the message behind h, of at most limit bytes, and answers what is called
// and where in the memory its arguments begin. Where nothing is called (name ""), the
// session has answered already.
func (s *Session) Read(h Head, into calls.Memory, limit int) (name string, args int, err error) {
	size, err := ReadMessage(stall.NewReader(s.in, s.conn.SetReadDeadline), h, into, limit)
	if err != nil {
		return "", 0, err
	}
	if err := s.conn.SetReadDeadline(time.Time{}); err != nil {
		return "", 0, err
	}
	all := into.Buffer()
	message := all[len(all)-size:]
	s.out = frame(s.out, s.serial)
	if !s.agreed {
		if message, err = s.shake(message); err != nil {
			return "", 0, err
		}
		if !s.agreed {
			return "", 0, s.send()
		}
	}
	var c call
	rest, err := callSchema.Decode(message, &c)
	switch {
	case err != nil:
		return "", 0, fmt.Errorf("invalid request: %w", err)
	case c.Name == "": // a client that asks for the handshake only
		return "", 0, s.send()
	}
	return c.Name, len(all) - len(rest), nil
}

// shake answers the handshake before a call, and returns the call.
func (s *Session) shake(message []byte) ([]byte, error) {
	var o offer
	rest, err := offerSchema.Decode(message, &o)
	if err != nil {
		return nil, fmt.Errorf("invalid handshake: %w", err)
	}
	text := protocol
	m := match{Match: "BOTH"}
	s.agreed = s.server.knows(o.ClientHash, o.ClientProtocol != nil)
	switch {
	case !s.agreed:
		m = match{Match: "NONE", ServerProtocol: &text, ServerHash: &ours}
	case o.ServerHash != ours:
		m = match{Match: "CLIENT", ServerProtocol: &text, ServerHash: &ours}
	}
	s.out, err = matchSchema.AppendEncode(s.out, &m)
	return rest, err
}

// Answer ends the call with a status.
func (s *Session) Answer(status Status) error {
	s.out = append(s.out, 0, 0) // no meta data, no error
	s.out = binary.AppendVarint(s.out, int64(status))
	return s.send()
}

// Refuse ends the call with an error, which Java's client throws.
func (s *Session) Refuse(why string) error {
	s.out = append(s.out, 0, 1, 0) // no meta data, an error, a text
	s.out = append(binary.AppendVarint(s.out, int64(len(why))), why...)
	return s.send()
}

func (s *Session) send() error {
	if err := s.conn.SetWriteDeadline(time.Now().Add(aMoment)); err != nil {
		return err
	}
	_, err := s.conn.Write(seal(s.out))
	return err
}
