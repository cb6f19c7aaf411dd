// Package kerberos implements Kerberos 5. A [Client] logs in with a keytab or uses the ticket
// cache of kinit, keeps its tickets fresh, and authenticates to services by SASL GSSAPI
// ([Client.SASL]) and HTTP SPNEGO ([Client.Negotiate]). An [Acceptor] is the
// service's side of SASL GSSAPI. The package knows no application protocol.
//
// krb5.conf, the keytab and the cache are read again whenever a ticket is needed from the
// KDC, so a corrected or rotated file takes effect without a restart. Errors hold no keys.
package kerberos

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/task"
)

// refreshRetry is the pause after a failed refresh while the old ticket is still valid.
const refreshRetry = 10 * time.Second

// Config says who logs in.
type Config struct {
	// Principal may have _HOST as its instance. Without a Keytab it is optional; if it is
	// given, the ticket cache must be this principal's.
	Principal string
	// Keytab is a path. If it is empty, the ticket cache is used.
	Keytab string
	// Getenv reads KRB5_CONFIG, KRB5CCNAME and Java's variables. The default is os.Getenv.
	Getenv func(string) string
}

// credentials are a source of ticket-granting tickets.
type credentials interface {
	// tgt returns a valid ticket, newer than current (which may be nil) if it can.
	tgt(ctx context.Context, k kdc, current *ticket) (*ticket, error)
}

// Client holds the tickets of one principal. It is safe for concurrent use.
type Client struct {
	getenv      func(string) string
	now         func() time.Time
	credentials credentials
	aliases     sync.Map // Principal to Principal: see ServiceOn
	closed      context.Context
	close       context.CancelFunc

	// lock is held during exchanges with the KDC, and guards the rest. It is a channel so
	// that a caller can stop waiting.
	lock      chan struct{}
	transport transport
	tgt       *ticket
	services  map[Principal]*ticket
	retryAt   time.Time   // until then, valid tickets are used without a refresh
	renewal   *time.Timer // only for a ticket from the cache
}

// New checks cfg. It reads no file and opens no connection.
func New(cfg Config) (*Client, error) {
	var principal Principal
	if cfg.Principal != "" {
		var err error
		if principal, err = ParsePrincipal(cfg.Principal); err != nil {
			return nil, err
		}
	} else if cfg.Keytab != "" {
		return nil, errors.New("a Kerberos keytab needs a principal")
	}
	c := &Client{getenv: cfg.Getenv, now: time.Now, lock: make(chan struct{}, 1), services: map[Principal]*ticket{}}
	if c.getenv == nil {
		c.getenv = os.Getenv
	}
	c.credentials = &cacheLogin{principal: principal, getenv: c.getenv}
	if cfg.Keytab != "" {
		c.credentials = &keytabLogin{principal: principal, path: cfg.Keytab}
	}
	c.closed, c.close = context.WithCancel(context.Background())
	return c, nil
}

// Close ends renewal in the background.
func (c *Client) Close() { c.close() }

func (c *Client) acquire(ctx context.Context) error {
	select {
	case c.lock <- struct{}{}:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("waiting for the KDC: %w", context.Cause(ctx))
	}
}

func (c *Client) release() { <-c.lock }

func (c *Client) kdc() (kdc, error) {
	conf, err := loadKrb5Conf(c.getenv)
	return kdc{conf: conf, transport: &c.transport, now: c.now}, err
}

// usable reports whether t can be used without asking the KDC first.
func (c *Client) usable(t *ticket) bool {
	now := c.now()
	return t.fresh(now) || t.valid(now) && now.Before(c.retryAt)
}

// Login makes sure that the client has a valid ticket-granting ticket, and returns its principal.
func (c *Client) Login(ctx context.Context) (Principal, error) {
	if err := c.acquire(ctx); err != nil {
		return Principal{}, err
	}
	defer c.release()
	if err := c.refresh(ctx); err != nil {
		return Principal{}, err
	}
	return c.tgt.client, nil
}

// refresh replaces a ticket-granting ticket that is near its end. It fails only if no
// valid one remains, so that a short outage of the KDC goes unnoticed.
func (c *Client) refresh(ctx context.Context) error {
	if c.usable(c.tgt) {
		return nil
	}
	k, err := c.kdc()
	var tgt *ticket
	if err == nil {
		tgt, err = c.credentials.tgt(ctx, k, c.tgt)
	}
	switch {
	case err == nil:
		if c.tgt != nil && c.tgt.client != tgt.client {
			clear(c.services)
		}
		c.tgt = tgt
	case !c.tgt.valid(c.now()):
		return err
	}
	if !c.tgt.fresh(c.now()) {
		c.retryAt = c.now().Add(min(refreshRetry, c.tgt.end.Sub(c.now())/2))
	}
	c.scheduleRenewal()
	return nil
}

// scheduleRenewal keeps a ticket from the cache alive while no caller asks for it: once
// it has expired it cannot be renewed. A keytab needs none of this.
func (c *Client) scheduleRenewal() {
	if _, cached := c.credentials.(*cacheLogin); !cached || !c.tgt.renewable() {
		return
	}
	if c.renewal != nil {
		c.renewal.Stop()
	}
	wait := max(c.tgt.refreshAt().Sub(c.now()), c.retryAt.Sub(c.now())) + 10*time.Millisecond
	c.renewal = time.AfterFunc(wait, task.Guard(task.Logged(nil, "Kerberos ticket renewal"), func() {
		if c.closed.Err() == nil {
			_, _ = c.Login(c.closed) // the next caller gets the error
		}
	}))
}
