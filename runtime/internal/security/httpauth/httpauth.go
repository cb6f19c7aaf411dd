// Package httpauth finds out who calls the admin API, and with which role. See
// docs/secure/admin-access.md.
package httpauth

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/security/audit"
	"github.com/sluicehq/sluice/runtime/internal/security/certs"
)

// Role is what a caller may do, or what a route asks for. Each includes those before it.
// The zero value is none of them.
type Role int

// The roles.
const (
	Open Role = iota + 1
	Reader
	Admin
)

func (r Role) String() string {
	return map[Role]string{Open: "open", Reader: "reader", Admin: "admin"}[r]
}

// Listener is the API's name in the audit log, in metrics and in listener.name.NAME configs.
const Listener = "http"

// AnyUser in Guard.Roles stands for everyone who has logged in.
const AnyUser security.Principal = "User:*"

// checkTimeout bounds the wait for a password or token check.
const checkTimeout = 10 * time.Second

// Guard holds a node's rules. The zero value is those of a node without security settings.
// Its settings must not change once it is in use.
type Guard struct {
	// Required says that the node has users: a caller without credentials is no reader.
	Required bool
	Roles    map[security.Principal]Role
	// TrustOwner says whether a loopback connection of the node's user or of root is an admin.
	// With nil it is only without users: it may be a port forward, whose clients have not logged in.
	TrustOwner *bool
	// StoresUsers, if set, reports whether the cluster has users, even if the node asks for no login.
	StoresUsers func() bool
	// TLS serves HTTPS, if set.
	TLS *certs.Server
	// Password and Token check Basic and Bearer credentials; nil refuses them all. Their
	// errors are for the audit log.
	Password func(ctx context.Context, host, name, password string) error
	Token    func(ctx context.Context, token string) (security.Principal, error)
	// FailureDelay is the least time that a failed login takes.
	FailureDelay time.Duration
	Audit        *audit.Log

	FailedLogins, Denials atomic.Int64

	sessions sessions
}

// SafeInPublic reports whether the API may listen beyond loopback without --insecure-public.
func (g *Guard) SafeInPublic() bool {
	return g.Required && g.TLS != nil && g.Roles[security.Anonymous] < Admin
}

// Caller is who sent a request.
type Caller struct {
	Principal security.Principal
	Role      Role
	Host      string
	// Unchecked is set where the role is only owed to --insecure-public.
	Unchecked bool
	// Via is the node that forwarded the request; "" if none did.
	Via string
}

// Refusal is why a request is not served. Its text is for the client.
type Refusal struct {
	Status int // 401, 403 or 503
	text   string
}

func (r *Refusal) Error() string { return r.text }

func refusal(status int, format string, args ...any) *Refusal {
	return &Refusal{status, fmt.Sprintf(format, args...)}
}

// Admit returns the caller of r if it has the role that the route needs. Failed logins and
// denials are counted and audited; route names the request there.
func (g *Guard) Admit(r *http.Request, route string, need Role) (Caller, *Refusal) {
	p := peerOf(r)
	c, refused := g.identify(r, p)
	if c.Role > Open && p.hasRole != nil {
		p.hasRole.Store(true)
	}
	if refused != nil && need == Open { // a probe does not depend on its credentials
		return Caller{Principal: security.Anonymous, Role: Open, Host: p.host}, nil
	}
	if refused != nil || need >= Open && c.Role >= need {
		return c, refused
	}
	g.Denials.Add(1)
	denial := audit.Event{Type: audit.Denial, Principal: c.Principal, Host: c.Host, Listener: Listener, Request: route, Operation: need.String()}
	if uid, err := p.uid(); err == nil {
		denial.Detail = fmt.Sprint("local uid ", uid)
	}
	g.Audit.Record(denial)
	return c, g.denied(c, p, need)
}

// Identify returns the caller of r for a service that goes by ACLs, and needs no role.
func (g *Guard) Identify(r *http.Request) (Caller, *Refusal) {
	p := peerOf(r)
	c, refused := g.identify(r, p)
	if refused == nil && g.TLS != nil && !p.private() {
		refused = g.denied(c, p, Open)
	}
	if refused == nil && c.Principal != security.Anonymous && p.hasRole != nil {
		p.hasRole.Store(true)
	}
	return c, refused
}

// identify goes by the first of these that a request has: the Unix socket, an Authorization
// header, a client certificate, a local user.
func (g *Guard) identify(r *http.Request, p *peer) (Caller, *Refusal) {
	if c, ok := ForwardedCaller(r); ok {
		return c, nil
	}
	c := Caller{Principal: security.Anonymous, Role: Open, Host: p.host}
	if p.trusted {
		c.Principal, c.Role = p.localPrincipal(), Admin
		return c, nil
	}
	var refused *Refusal
	// Without users the header is for a proxy in front of the node.
	switch header := r.Header.Get("Authorization"); {
	case g.Required && header != "":
		if c.Principal, refused = g.authenticate(r, p, header); refused != nil {
			return c, refused
		}
	case g.Required && p.certified != "":
		c.Principal = p.certified
	case g.isOwner(p):
		c.Principal, c.Role = p.localPrincipal(), Admin
		return c, nil
	}
	if g.TLS != nil && !p.private() {
		return c, nil
	}
	c.Role = max(Open, g.Roles[c.Principal], g.Roles[security.Anonymous])
	switch {
	case c.Principal != security.Anonymous:
		c.Role = max(c.Role, g.Roles[AnyUser])
	case !g.Required && p.public && c.Role < Admin:
		c.Role, c.Unchecked = Admin, true
	case !g.Required:
		c.Role = max(c.Role, Reader)
	}
	return c, nil
}

func (g *Guard) trustsOwner() bool {
	if g.TrustOwner != nil {
		return *g.TrustOwner
	}
	return !g.Required && (g.StoresUsers == nil || !g.StoresUsers())
}

func (g *Guard) isOwner(p *peer) bool {
	if !g.trustsOwner() {
		return false
	}
	uid, err := p.uid()
	return err == nil && (uid == 0 || uid == uint32(os.Geteuid()))
}

// login checks an Authorization header. Its refusal is the same whatever was wrong.
func (g *Guard) login(r *http.Request, p *peer, header string) (security.Principal, *Refusal) {
	refuseAt := time.Now().Add(g.FailureDelay)
	event, err := g.check(r, p, header)
	event.Type, event.Host, event.Listener, event.OK = audit.Login, p.host, Listener, err == nil
	if err == nil {
		if p.firstLogin(event.Principal) {
			g.Audit.Record(event)
		}
		return event.Principal, nil
	}
	g.FailedLogins.Add(1)
	event.Detail = err.Error()
	g.Audit.Record(event)
	backoff.Sleep(r.Context(), time.Until(refuseAt))
	if errors.Is(err, errClearText) {
		return security.Anonymous, refusal(http.StatusForbidden, "%v: %s", err, g.useTLS())
	}
	if errors.Is(err, ErrUsersUnknown) {
		return security.Anonymous, refusal(http.StatusServiceUnavailable, "%v; meanwhile, use the node's socket as its user (--server DATA_DIRECTORY)", ErrUsersUnknown)
	}
	return security.Anonymous, refusal(http.StatusUnauthorized, "login failed: wrong user name, password or token; the node's audit log says which")
}

// ErrUsersUnknown is for Guard.Password to return. The client is told, and may try again.
var ErrUsersUnknown = errors.New("the node is starting, and cannot check passwords until it has reached a quorum")

var errClearText = errors.New("credentials from other machines are not accepted without TLS")

func (g *Guard) check(r *http.Request, p *peer, header string) (e audit.Event, err error) {
	ctx, cancel := context.WithTimeout(r.Context(), checkTimeout)
	defer cancel()
	scheme, token, _ := strings.Cut(header, " ")
	name, password, basic := r.BasicAuth()
	if basic {
		e.Mechanism, e.Principal = "Basic", security.User(name)
	} else if strings.EqualFold(scheme, "Bearer") {
		e.Mechanism = "Bearer"
	}
	switch {
	case !p.private():
		err = errClearText
	case basic && g.Password != nil:
		err = g.Password(ctx, p.host, name, password)
	case e.Mechanism == "Bearer" && g.Token != nil:
		e.Principal, err = g.Token(ctx, strings.TrimSpace(token))
	default:
		err = errors.New("the Authorization header is malformed, or of a kind that the node does not take")
	}
	return e, err
}

// Recheck refuses a request that Admit has passed, if its credentials were withdrawn since. It is
// for answers that have waited, or that take long to send.
func (g *Guard) Recheck(r *http.Request) *Refusal {
	p, header := peerOf(r), r.Header.Get("Authorization")
	if _, forwarded := ForwardedCaller(r); forwarded || p.trusted || !g.Required || header == "" {
		return nil // the node that forwards a request checks it
	}
	valid := true
	if token, isSession := strings.CutPrefix(header, sessionScheme); isSession {
		header, valid = g.sessions.header(token)
	}
	if valid {
		if _, err := g.check(withAuthorization(r, header), p, header); err == nil {
			return nil
		}
	}
	return refusal(http.StatusUnauthorized, "the login has ended during the request: log in again")
}

func (g *Guard) useTLS() string {
	if g.TLS != nil {
		return "use https://"
	}
	return "start the node with --http-tls, and use https://"
}

// denied says what c can do to get the role.
func (g *Guard) denied(c Caller, p *peer, need Role) *Refusal {
	setting := "--http-admins"
	if need == Reader {
		setting = "--http-readers"
	}
	const socket = "use the node's socket as its user (--server DATA_DIRECTORY)"
	_, unknown := p.uid()
	switch {
	case g.TLS != nil && !p.private():
		return refusal(http.StatusForbidden, "this node serves other machines only over TLS: %s", g.useTLS())
	case c.Principal != security.Anonymous:
		return refusal(http.StatusForbidden, "%s does not have the %s role: add it to the node's %s, or log in as another user", c.Principal, need, setting)
	case g.Required:
		return refusal(http.StatusUnauthorized, "this needs the %s role: log in (--command-config FILE, or curl -u NAME), or %s", need, socket)
	case !g.trustsOwner() && g.TrustOwner == nil:
		return refusal(http.StatusForbidden, "this needs the admin role, which loopback does not give in a cluster that has users: %s", socket)
	case !g.trustsOwner():
		return refusal(http.StatusForbidden, "this needs the admin role, and the node runs with --http-trust-owner=false: %s", socket)
	case unknown != nil:
		return refusal(http.StatusForbidden, "this needs the admin role, and %v: %s", unknown, socket)
	}
	return refusal(http.StatusForbidden, "only the node's user and root may do this: run the command as one of them, or give the node users and name yours in %s", setting)
}

// Challenges are the values of WWW-Authenticate for a 401.
func (g *Guard) Challenges() []string {
	challenges := []string{`Basic realm="sluice", charset="UTF-8"`}
	if g.Token != nil {
		challenges = append(challenges, `Bearer realm="sluice"`)
	}
	return challenges
}
