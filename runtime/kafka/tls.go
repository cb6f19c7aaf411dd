package kafka

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/security/audit"
	"github.com/sluicehq/sluice/runtime/internal/security/certs"
)

// TLS secures a listener.
type TLS struct {
	Certs *certs.Server
	// Listener is the listener's name in logs.
	Listener string
	// Timeout bounds a handshake; 0 is 10 seconds.
	Timeout time.Duration
}

const handshakeTimeout = 10 * time.Second

// errHandshake ends a connection whose failure has been reported.
var errHandshake = fmt.Errorf("TLS handshake: %w", net.ErrClosed)

// startTLS puts TLS between c and its socket. Deadlines, socket options and Close still go
// to the socket itself.
func (c *conn) startTLS(o *TLS) {
	c.tls = newTLSStream(c.socket, o.Certs.Config(), unsentLimit(c.server.memory.limit))
	c.in.Reset(c.tls)
}

// handshake runs before the first request is read, and names the client's principal.
func (c *conn) handshake() error {
	o := c.server.o.TLS
	timeout := cmp.Or(o.Timeout, handshakeTimeout)
	c.deadline(timeout)
	_ = c.socket.SetWriteDeadline(time.Now().Add(timeout))
	principal, err := o.Certs.Handshake(c.tls.conn)
	if failure, ok := errors.AsType[*certs.Failure](err); ok {
		if !c.draining() {
			c.reportHandshake(failure)
		}
		return errHandshake
	}
	if err != nil {
		return err
	}
	c.tls.established()
	host := c.client.host
	c.untrack, err = o.Certs.Track(c.tls.conn, func(why error) {
		c.fail(net.ErrClosed)
		c.server.o.Audit.Record(audit.Event{
			Type: audit.Denial, Principal: principal, Host: host, Listener: o.Listener, Mechanism: "TLS", Detail: "closed the connection: " + why.Error(),
		})
	})
	if err != nil {
		return errHandshake // the client's next attempt is reported
	}
	if principal != security.Anonymous {
		c.client.principal = string(principal)
		c.server.o.Audit.Record(audit.Event{Type: audit.Login, OK: true, Principal: principal, Host: c.client.host, Listener: o.Listener, Mechanism: "TLS"})
	}
	return nil
}

func (c *conn) reportHandshake(f *certs.Failure) {
	s := c.server
	if f.Refusal() {
		e := audit.Event{Type: audit.Login, Host: c.client.host, Listener: s.o.TLS.Listener, Mechanism: "TLS", Detail: string(f.Reason) + ": " + f.Error()}
		if f.Subject != "" {
			e.Principal = security.User(f.Subject)
		}
		s.o.Audit.Record(e)
	}
	log := s.log.Debug
	if seen, _ := s.handshakeFailures.LoadOrStore(f.Reason, new(events)); seen.(*events).note() {
		log = s.log.Warn
	}
	log("TLS handshake failed: "+f.Hint(), "listener", s.o.TLS.Listener, "host", c.client.host, "reason", f.Reason, "subject", f.Subject, "err", f.Error())
}

// looksLikeTLS reports whether the length of a frame is the start of a ClientHello.
func looksLikeTLS(length []byte) bool {
	const handshakeRecord = 22
	return length[0] == handshakeRecord && length[1] == tls.VersionTLS12>>8
}

// budgetShares is how many times budgetPerConnection c counts: crypto/tls keeps an input
// buffer of about two records.
func (c *conn) budgetShares() int64 {
	if c.tls != nil {
		return 2
	}
	return 1
}

const (
	tlsRecord = 16 << 10 // bytes of plaintext
	// tlsOverhead bounds what any cipher suite adds to a record.
	tlsOverhead = 128
	// tlsQueueMax bounds unsent ciphertext. Only a client that asks for key updates and never
	// for a response reaches it.
	tlsQueueMax = 2 * unsentMax
	// handshakeMax bounds what a client may send before its handshake is complete.
	handshakeMax = 64 << 10
)

// tlsStream is the TLS of one connection. A tls.Conn alone would not do: it makes a system
// call for each record, a write that times out breaks it for good, and its Close may block.
// So it encrypts into a queue, and tlsStream writes that to the socket.
type tlsStream struct {
	conn *tls.Conn
	wire tlsWire

	mu    sync.Mutex // held while writing; guards the rest
	batch int        // bytes of ciphertext for one system call
	// sealed counts leading bytes of the caller's data that are encrypted already.
	sealed int
	buffer []byte // ciphertext
	unsent []byte // its end
}

func newTLSStream(socket net.Conn, config *tls.Config, batch int) *tlsStream {
	s := &tlsStream{batch: batch}
	s.wire.Conn = socket
	s.conn = tls.Server(&s.wire, config)
	return s
}

// established is called after the handshake, whose messages go straight to the socket.
func (s *tlsStream) established() {
	s.wire.mu.Lock()
	defer s.wire.mu.Unlock()
	s.wire.queueing = true
}

// Read may be called again after a timeout.
func (s *tlsStream) Read(p []byte) (int, error) { return s.conn.Read(p) }

// write sends v, leaves in it what is unsent, and returns how many bytes the socket took.
// After a timeout the caller must go on with the bytes that were left, however divided.
func (s *tlsStream) write(v *net.Buffers) (moved int64, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for {
		if len(s.unsent) > 0 {
			n, err := s.wire.Conn.Write(s.unsent)
			s.unsent, moved = s.unsent[n:], moved+int64(n)
			if err != nil {
				return moved, err
			}
			record.PutBuffer(s.buffer)
			s.buffer, s.unsent = nil, nil
		}
		s.sealed -= discard(v, s.sealed)
		if len(*v) == 0 || len((*v)[0]) == 0 {
			return moved, nil
		}
		if err := s.seal(*v); err != nil {
			return moved, err
		}
	}
}

// discard drops up to n bytes from the front of v and returns how many. The last buffer
// stays, even if empty.
func discard(v *net.Buffers, n int) (dropped int) {
	for len(*v) > 0 {
		k := min(n-dropped, len((*v)[0]))
		(*v)[0], dropped = (*v)[0][k:], dropped+k
		if len((*v)[0]) > 0 || len(*v) == 1 {
			break
		}
		*v = (*v)[1:]
	}
	return dropped
}

func overhead(plaintext int) int { return (plaintext/tlsRecord + 1) * tlsOverhead }

// seal encrypts the next batch of v.
func (s *tlsStream) seal(v net.Buffers) error {
	pieces, size := 0, 0
	for ; pieces < len(v) && size < s.batch; pieces++ {
		size += len(v[pieces]) + overhead(len(v[pieces]))
	}
	s.wire.reserve(min(size, s.batch))
	room := s.batch
	for _, b := range v[:pieces] {
		n := max(0, min(len(b), room-overhead(room)))
		if _, err := s.conn.Write(b[:n]); err != nil {
			return err
		}
		if s.sealed, room = s.sealed+n, room-n-overhead(n); n < len(b) {
			break
		}
	}
	s.buffer = s.wire.take()
	s.unsent = s.buffer
	return nil
}

// throttle keeps little ciphertext waiting for a client that does not read, until restore
// is called. It returns how many bytes may wait. A nil stream has none.
func (s *tlsStream) throttle() (held int, restore func()) {
	if s == nil {
		return 0, func() {}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	unsent, batch := bytes.Clone(s.unsent), s.batch
	record.PutBuffer(s.buffer)
	s.buffer, s.unsent, s.batch = nil, unsent, tlsRecord
	return max(len(unsent), tlsRecord), func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.batch = batch
	}
}

// notifyClose sends close_notify if that needs no waiting. Without it OpenSSL reports an
// error instead of a disconnect.
func (s *tlsStream) notifyClose() {
	if s == nil || !s.mu.TryLock() {
		return
	}
	defer s.mu.Unlock()
	socket, ok := s.wire.Conn.(syscall.Conn)
	if !ok || len(s.unsent) > 0 || !s.wire.isQueueing() || s.conn.CloseWrite() != nil {
		return
	}
	if raw, err := socket.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { _, _ = syscall.Write(int(fd), s.wire.take()) }) // the socket is non-blocking
	}
}

// tlsWire is the socket as crypto/tls sees it. Once it queues, a write never blocks. The
// connection's reader writes too: alerts and key updates.
type tlsWire struct {
	net.Conn
	received int // bytes during the handshake; only the reader uses it

	mu       sync.Mutex
	queueing bool
	queue    []byte
}

func (w *tlsWire) isQueueing() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.queueing
}

func (w *tlsWire) Read(p []byte) (int, error) {
	if w.isQueueing() {
		return w.Conn.Read(p)
	}
	if w.received >= handshakeMax {
		return 0, errors.New("the handshake exceeds 64 KiB")
	}
	n, err := w.Conn.Read(p[:min(len(p), handshakeMax-w.received)])
	w.received += n
	return n, err
}

func (w *tlsWire) Write(p []byte) (int, error) {
	if !w.isQueueing() {
		return w.Conn.Write(p)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.queue) > tlsQueueMax {
		return 0, errors.New("too many TLS key updates")
	}
	w.queue = append(w.queue, p...)
	return len(p), nil
}

// SetWriteDeadline keeps crypto/tls from changing the socket's.
func (w *tlsWire) SetWriteDeadline(time.Time) error { return nil }

// reserve makes room for n more bytes in a pooled buffer.
func (w *tlsWire) reserve(n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.queue = append(record.GetBuffer(len(w.queue)+n), w.queue...)
}

// take empties the queue.
func (w *tlsWire) take() []byte {
	w.mu.Lock()
	defer w.mu.Unlock()
	queue := w.queue
	w.queue = nil
	return queue
}
