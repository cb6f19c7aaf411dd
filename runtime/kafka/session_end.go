package kafka

import (
	"fmt"
	"net"
	"time"

	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/security/audit"
)

// errWithdrawn closes a connection without the records that it has waited for.
var errWithdrawn = fmt.Errorf("the client's credential was withdrawn: %w", net.ErrClosed)

// checkEnd ends an expired or withdrawn session at its next request. It is not ended earlier,
// since clients re-authenticate only when they have something to send.
func (s *session) checkEnd(a *api) error {
	if a.key == saslHandshakeKey && !s.expires.IsZero() {
		return nil
	}
	c := s.conn
	why := c.whyWithdrawn(&c.client)
	if !s.expires.IsZero() && !time.Now().Before(s.expires) {
		why = "the session has expired and the client did not re-authenticate"
	}
	if why == "" {
		return nil
	}
	e := s.event()
	e.Request, e.Detail = a.name, why
	c.server.recordSessionEnd(e)
	return errSessionOver
}

// whyWithdrawn is "" while the credential that a client has logged in with is valid. It does not allocate.
func (c *conn) whyWithdrawn(who *client) string {
	if who.password.Withdrawn() {
		return "the session's user was deleted, or its password was changed"
	}
	if who.token != "" {
		if _, err := c.server.o.Tokens.Check(who.token); err != nil {
			return "the session's delegation token has expired"
		}
	}
	return ""
}

// checkFetches comes between reading the records of answers and sending them: a fetch may have
// waited for minutes since its session was checked.
func (c *conn) checkFetches(answered []*request) error {
	for _, r := range answered {
		if r.key != fetchKey && r.key != shareFetchKey {
			continue
		}
		if why := c.whyWithdrawn(&r.client); why != "" {
			c.server.recordSessionEnd(audit.Event{
				Principal: security.Principal(r.client.principal), Host: r.client.host, Listener: c.server.o.SASL.Name, Request: r.api.name, Detail: why,
			})
			return errWithdrawn
		}
	}
	return nil
}

func (s *Server) recordSessionEnd(e audit.Event) {
	s.o.SASL.Stats.Expired.Add(1)
	e.Type = audit.Denial
	s.o.Audit.Record(e)
	if s.pending.expired.note() {
		s.log.Warn("closed a connection: "+e.Detail, "listener", e.Listener, "host", e.Host, "principal", shortened(string(e.Principal)))
	}
}
