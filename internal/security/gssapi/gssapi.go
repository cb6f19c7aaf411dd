// Package gssapi is the SASL mechanism GSSAPI (RFC 4752) with Kerberos 5, for clients and
// servers. It has no security layer: use TLS for that. Errors hold no keys.
package gssapi

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/client/kerberos"
)

// LoginModule is the class that a JAAS entry for Kerberos names.
const LoginModule = "com.sun.security.auth.module.Krb5LoginModule"

// Login says whose keys or tickets are used.
type Login struct {
	Principal   string // name[/host][@REALM], where host may be _HOST; optional without a Keytab
	Keytab      string // if empty, the ticket cache is used
	TicketCache string // if empty, that of kinit
}

// inertOptions of LoginModule concern prompts, the JVM's state, or what is always done here.
var inertOptions = []string{
	"clearPass", "client", "debug", "doNotPrompt", "isInitiator", "refreshKrb5Config", "renewTGT", "renewTicket",
	"storeKey", "storePass", "tryFirstPass", "useFirstPass",
}

// FromJAAS reads the options of a LoginModule entry. serviceName is Kafka's
// sasl.kerberos.service.name; the result is that or the option serviceName, and may be empty.
func FromJAAS(options map[string]string, serviceName string) (login Login, service string, err error) {
	for _, name := range slices.Sorted(maps.Keys(options)) {
		if !slices.Contains(inertOptions, name) && !slices.Contains([]string{"principal", "useKeyTab", "keyTab", "useTicketCache", "ticketCache", "serviceName"}, name) {
			return login, "", fmt.Errorf("unknown option %.40q of Krb5LoginModule; names are case-sensitive, as in useKeyTab and keyTab", name)
		}
	}
	if service = options["serviceName"]; service == "" {
		service = serviceName
	} else if serviceName != "" && serviceName != service {
		return login, "", errors.New("the option serviceName and sasl.kerberos.service.name differ; remove one")
	}
	login.Principal = options["principal"]
	switch {
	case strings.EqualFold(options["useKeyTab"], "true"):
		if login.Keytab = strings.TrimPrefix(options["keyTab"], "file:"); login.Keytab == "" || login.Principal == "" {
			return login, "", errors.New(`useKeyTab=true needs keyTab="FILE" and principal="NAME"`)
		}
	case strings.EqualFold(options["useTicketCache"], "true"):
		login.TicketCache = options["ticketCache"]
	default:
		return login, "", errors.New("Krb5LoginModule needs useKeyTab=true or useTicketCache=true; there is no prompt for a password")
	}
	if login.Principal != "" {
		_, err = kerberos.ParsePrincipal(login.Principal)
	}
	return login, service, err
}

// rejectedAfter is how long exchanges with a service may stay unfinished before its ticket is
// taken for rejected. Servers just close the connection, as after a change of their key.
const rejectedAfter = 2 * time.Second

// clients maps a Login to its *Client. Connections share tickets, and a ticket from the
// cache is renewed once for all of them.
var clients sync.Map

// Client holds the tickets of a Login and keeps them fresh. It is safe for concurrent use.
type Client struct {
	tickets    *kerberos.Client
	unfinished sync.Map // kerberos.Principal to the time.Time of its first exchange since one finished
}

// ClientFor returns the process's client for a login. It reads no file and opens no connection.
func ClientFor(login Login) (*Client, error) {
	tickets, err := kerberos.New(kerberos.Config{Principal: login.Principal, Keytab: login.Keytab, Getenv: func(name string) string {
		if name == "KRB5CCNAME" && login.TicketCache != "" {
			return login.TicketCache
		}
		return os.Getenv(name)
	}})
	if err != nil {
		return nil, err
	}
	c, existed := clients.LoadOrStore(login, &Client{tickets: tickets})
	if existed {
		tickets.Close()
	}
	return c.(*Client), nil
}

// Waiting returns an error that says so while an exchange waits for a KDC, and else nil.
func (c *Client) Waiting() error { return c.tickets.Waiting() }

// ClientExchange is one login to a service, which must prove its identity too.
type ClientExchange struct {
	sasl     *kerberos.SASL
	finished func()
}

// Start returns the initial response for a service's principal, in which _HOST stands for
// host or, if the KDC does not know that, for a canonical name of it.
func (c *Client) Start(ctx context.Context, service, host string) (*ClientExchange, []byte, error) {
	principal, err := kerberos.ParsePrincipal(service)
	if err == nil {
		principal, err = c.tickets.ServiceOn(ctx, principal, host)
	}
	if err != nil {
		return nil, nil, err
	}
	if since, ok := c.unfinished.LoadOrStore(principal, time.Now()); ok && time.Since(since.(time.Time)) > rejectedAfter {
		c.tickets.Forget(principal)
		c.unfinished.Store(principal, time.Now())
	}
	sasl, token, err := c.tickets.SASL(ctx, principal, []kerberos.QOP{kerberos.Authentication})
	if err != nil {
		return nil, nil, err
	}
	return &ClientExchange{sasl: sasl, finished: func() { c.unfinished.Delete(principal) }}, token, nil
}

// Step answers a challenge. The response must be sent even if it is empty or the last.
func (e *ClientExchange) Step(challenge []byte) (response []byte, done bool, err error) {
	if response, err = e.sasl.Step(challenge); err != nil || !e.sasl.Done() {
		return response, false, err
	}
	e.finished()
	return response, true, nil
}

// lookupTimeout bounds the DNS lookup for a principal with _HOST.
const lookupTimeout = 10 * time.Second

// Server checks clients' tickets with the keys of a keytab, which it reads again at each
// login. It refuses replays and never contacts a KDC. It is safe for concurrent use.
type Server struct{ acceptor *kerberos.Acceptor }

// NewServer fails unless the keytab has a key of the principal.
func NewServer(login Login) (*Server, error) {
	if login.Keytab == "" {
		return nil, errors.New("a Kerberos service needs a keytab; a ticket cache has no key to check tickets with")
	}
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	acceptor, err := kerberos.NewAcceptor(ctx, kerberos.Config{Principal: login.Principal, Keytab: login.Keytab})
	if err != nil {
		return nil, err
	}
	return &Server{acceptor}, nil
}

// Principal is the service's complete principal.
func (s *Server) Principal() string { return s.acceptor.Service().String() }

// DefaultRealm is that of krb5.conf, or else the service's.
func (s *Server) DefaultRealm() string { return s.acceptor.DefaultRealm() }

// ServerExchange is one login of a client.
type ServerExchange struct{ sasl *kerberos.ServerSASL }

// Start begins an exchange, which the client opens.
func (s *Server) Start() *ServerExchange { return &ServerExchange{s.acceptor.SASL()} }

// Step takes the client's next token. An error ends the exchange; its text is for the
// operator, not for the client.
func (e *ServerExchange) Step(response []byte) (challenge []byte, done bool, err error) {
	challenge, err = e.sasl.Step(response)
	return challenge, err == nil && e.sasl.Done(), err
}

// Client is the principal in the client's ticket, or empty if that could not be decrypted.
// It is authenticated only once Step has reported done.
func (e *ServerExchange) Client() string { return e.sasl.Client().String() }

// Expires is from when the authenticated client's ticket is refused.
func (e *ServerExchange) Expires() time.Time { return e.sasl.Expires() }

// CheckAuthorizationID fails if the authenticated client has asked to act as somebody else.
func (e *ServerExchange) CheckAuthorizationID() error { return e.sasl.CheckAuthorizationID() }
