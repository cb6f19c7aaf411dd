package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/security/audit"
	"github.com/sluicehq/sluice/runtime/internal/security/sasl"
)

// sessionState is what a connection on a SASL listener may send next.
type sessionState int

const (
	wantHandshake sessionState = iota // or ApiVersions
	wantAuthenticate
	wantRawToken // after SaslHandshake v0, or GSSAPI without a handshake
	authenticated
	loginFailed // nothing more is read
)

const (
	// maxLoginRequests bounds the requests of one login, ApiVersions included.
	maxLoginRequests = 12
	// minReauthInterval is how soon after a re-authentication the next may start.
	minReauthInterval = time.Second
	// maxLoggedName is how much of a name that a client sent goes to the log, in bytes.
	maxLoggedName = 256
)

var (
	// errSessionOver stops reading. What was read before is still answered.
	errSessionOver  = fmt.Errorf("SASL session is over: %w", errDrained)
	errLoginTimeout = errors.New("the client did not log in in time")
)

// session is the SASL state of a connection, owned by its reader goroutine. It is nil on
// a listener without SASL.
type session struct {
	conn     *conn
	listener *sasl.Listener
	state    sessionState

	// ctx ends with the connection, or when drop closes it before its first login.
	ctx      context.Context
	cancel   context.CancelCauseFunc
	deadline *time.Timer
	opened   time.Time

	// The login in progress.
	offer            *sasl.Offer
	exchange         sasl.Exchange
	requests, tokens int

	// The last login that succeeded.
	identity    sasl.Identity
	expires     time.Time // zero: never
	reauthAfter time.Time
}

// startSession starts the clock of a new connection's login.
func (c *conn) startSession() {
	l := c.server.o.SASL
	if l == nil {
		return
	}
	s := &session{conn: c, listener: l, opened: time.Now()}
	s.ctx, s.cancel = context.WithCancelCause(sasl.WithHost(context.Background(), c.client.host))
	s.deadline = time.AfterFunc(l.Timeout, task.Guard(c.crashed, func() { c.server.pending.drop(s, errLoginTimeout) }))
	c.session = s
	c.server.pending.add(s)
}

// abort closes a connection that has not logged in. Any goroutine may call it.
func (s *session) abort(why error) {
	s.listener.Stats.Dropped.Add(1)
	s.cancel(why)
	s.conn.fail(net.ErrClosed)
	if server := s.conn.server; server.pending.dropped.note() {
		server.log.Warn("closed a connection before its login", "listener", s.listener.Name, "host", s.conn.client.host, "why", why)
	}
}

// close is called when the connection has ended.
func (s *session) close() {
	if s == nil {
		return
	}
	s.cancel(errLoginAbandoned)
	s.deadline.Stop()
	s.conn.server.pending.remove(s)
	if s.tokens == 0 || s.state == loginFailed || s.conn.draining() {
		return
	}
	// Clients that exit abandon the logins of connections they no longer need. That is no
	// failure, unless they were already refused.
	if why := cmp.Or(sasl.Refusal(s.exchange), context.Cause(s.ctx)); !errors.Is(why, errLoginAbandoned) {
		s.recordFailure(why)
	}
}

var errLoginAbandoned = errors.New("the client closed the connection during its login")

// is reports whether the connection has a session in this state.
func (s *session) is(state sessionState) bool { return s != nil && s.state == state }

// admit decides on a request of size bytes before its body is read.
func (s *session) admit(a *api, size int) error {
	switch {
	case s == nil:
		return nil
	case s.state == authenticated:
		return s.checkEnd(a)
	}
	limit := s.listener.MaxRequest
	if a.key == saslAuthenticateKey && s.state != wantHandshake {
		limit = s.offer.MaxRequest
	}
	// A controller answers DescribeCluster, to say that it needs a login.
	opening := a.key == apiVersionsKey || kmsg.Key(a.key) == kmsg.DescribeCluster && s.conn.server.o.Role != BrokerRole
	var why error
	switch s.requests++; {
	case a.key != saslHandshakeKey && a.key != saslAuthenticateKey && (!opening || s.state != wantHandshake):
		why = fmt.Errorf("%s request before the login; the client's security.protocol must be SASL_PLAINTEXT or SASL_SSL", a.name)
	case size > limit:
		why = fmt.Errorf("%s of %d bytes; the limit before the login is %d", a.name, size, limit)
	case s.requests > maxLoginRequests:
		why = fmt.Errorf("more than %d requests in one login", maxLoginRequests)
	default:
		return nil
	}
	s.refuse(why, time.Now())
	return errSessionOver
}

// attach keeps the requests of clients that have not logged in out of the others' memory.
func (s *session) attach(r *request) {
	if s != nil && s.state != authenticated {
		r.held = s.conn.server.pending.memory.Lease()
	}
}

// step passes a client's message to the mechanism. After a failure, which it has
// delayed, the session is refused.
func (s *session) step(message []byte, came time.Time) (reply []byte, ok bool) {
	ctx, cancel := context.WithTimeout(s.ctx, s.listener.Timeout)
	defer cancel()
	s.tokens++
	reply, done, err := s.exchange.Step(ctx, message)
	clear(message)
	if err == nil && done {
		err = s.complete(s.exchange.Identity())
	}
	if err != nil {
		s.refuse(err, came)
		return nil, false
	}
	return reply, true
}

// complete makes the connection that of id.
func (s *session) complete(id sasl.Identity) error {
	now, again := time.Now(), s.reauthenticating()
	switch {
	case id.Principal.Name() == "":
		return errors.New("the credential names no user")
	case again && id.Principal != s.identity.Principal:
		return fmt.Errorf("cannot change the principal from %s", shortened(string(s.identity.Principal)))
	case !again && !s.conn.server.pending.remove(s):
		return errLoginTimeout // abort is closing the connection
	}
	s.deadline.Stop()
	s.expires = id.Expires
	if end := now.Add(s.offer.MaxSession); s.offer.MaxSession > 0 && (s.expires.IsZero() || end.Before(s.expires)) {
		s.expires = end
	}
	e := s.event()
	e.OK = true
	e.Detail = cmp.Or(e.Detail, id.AuditDetail)
	s.conn.server.o.Audit.Record(e)
	s.listener.Stats.Succeeded.Add(1)
	if again {
		s.listener.Stats.Reauthenticated.Add(1)
		s.reauthAfter = now.Add(min(minReauthInterval, s.expires.Sub(now)/2))
	}
	s.state, s.identity, s.exchange, s.requests, s.tokens = authenticated, id, nil, 0, 0
	s.conn.client.principal, s.conn.client.token = string(id.Principal), id.Token
	s.conn.client.password, s.conn.client.expires = id.Password, s.expires
	return nil
}

func (s *session) reauthenticating() bool { return s.identity.Principal != "" }

// mayReauthenticate reports whether a SaslHandshake starts another login (KIP-368).
func (s *session) mayReauthenticate() bool {
	return s.state == authenticated && !s.expires.IsZero() && !time.Now().Before(s.reauthAfter)
}

// lifetimeMillis is how long the session lasts from now; 0 is forever.
func (s *session) lifetimeMillis() int64 {
	if s.state != authenticated || s.expires.IsZero() {
		return 0
	}
	return max(1, time.Until(s.expires).Milliseconds())
}

// refuse ends the session. It returns FailureDelay after the client's message came, so
// that the time of the answer does not depend on the reason.
func (s *session) refuse(why error, came time.Time) {
	s.state = loginFailed
	s.recordFailure(why)
	select {
	case <-time.After(time.Until(came.Add(s.listener.FailureDelay))):
	case <-s.conn.gone:
	case <-s.conn.server.stopping:
	}
}

func (s *session) recordFailure(why error) {
	s.listener.Stats.Failed.Add(1)
	server, e := s.conn.server, s.event()
	e.Detail = why.Error()
	if s.reauthenticating() {
		e.Detail = "re-authentication: " + e.Detail
	}
	server.o.Audit.Record(e)
	log := server.log.Debug
	if server.pending.failed.note() {
		log = server.log.Warn
	}
	log("login failed", "listener", e.Listener, "host", e.Host, "mechanism", e.Mechanism, "principal", shortened(string(e.Principal)), "why", shortened(e.Detail))
}

// event is a login by whoever the client says it is.
func (s *session) event() audit.Event {
	e := audit.Event{Type: audit.Login, Principal: s.identity.Principal, Host: s.conn.client.host, Listener: s.listener.Name}
	if s.offer != nil {
		e.Mechanism = s.offer.Name()
	}
	token := s.identity.Token
	if s.exchange != nil && s.exchange.Identity().Principal != "" {
		e.Principal, token = s.exchange.Identity().Principal, s.exchange.Identity().Token
	}
	if token != "" {
		e.Resource = tokenResource(token)
	}
	if s.exchange != nil && s.reauthenticating() {
		e.Detail = "re-authentication"
	}
	return e
}

func shortened(text string) string { return text[:min(len(text), maxLoggedName)] }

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
