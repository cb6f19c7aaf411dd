package gssapi

import (
	"context"
	"os"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/client/kerberos"
)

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
