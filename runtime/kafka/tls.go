package kafka

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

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
