// Package kerberos implements Kerberos 5. A [Client] logs in with a keytab or uses the ticket
// cache of kinit, keeps its tickets fresh, and authenticates to services by SASL GSSAPI
// ([Client.SASL]) and HTTP SPNEGO ([Client.Negotiate]). An [Acceptor] is the
// service's side of SASL GSSAPI. The package knows no application protocol.
//
// krb5.conf, the keytab and the cache are read again whenever a ticket is needed from the
// KDC, so a corrected or rotated file takes effect without a restart. Errors hold no keys.
package kerberos

import (
	"cmp"
	"context"
	"errors"
	"os"
	"sync"
	"sync/atomic"
	"time"
	"weak"

	"github.com/sluicehq/sluice/internal/task"
)

// cachePoll is how often a ticket cache is read until it has a valid ticket.
const cachePoll = 5 * time.Second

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

// Client holds the tickets of one principal. It is safe for concurrent use. All Clients
// with the same keys share one login.
type Client struct {
	getenv      func(string) string
	now         func() time.Time
	credentials credentials
	aliases     sync.Map // Principal to Principal: see ServiceOn
	closed      context.Context
	close       context.CancelFunc
	transport   transport
	tgt         ticketHolder
	pending     atomic.Int32 // running fetches of tickets that have no valid predecessor
	asked       atomic.Value // the realm of the last request

	mu       sync.Mutex // guards the rest
	services map[Principal]*ticketHolder
	owner    Principal   // the client of the tickets in services
	renewal  *time.Timer // only for a ticket from the cache
}

// New checks cfg. It reads no file and opens no connection. Without a keytab, the Client
// soon starts to renew the ticket cache, even if it is never used.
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
	c := &Client{getenv: cfg.Getenv, now: time.Now, transport: transport{roundTrip: roundTrip}, services: map[Principal]*ticketHolder{}}
	if c.getenv == nil {
		c.getenv = os.Getenv
	}
	c.credentials = &cacheLogin{principal: principal, getenv: c.getenv}
	if cfg.Keytab != "" {
		c.credentials = &keytabLogin{principal: principal, path: cfg.Keytab}
	}
	c.closed, c.close = context.WithCancel(context.Background())
	c.scheduleRenewal(nil)
	return c, nil
}

// Close ends renewal in the background.
func (c *Client) Close() { c.close() }

func (c *Client) kdc() (kdc, error) {
	conf, err := loadKrb5Conf(c.getenv)
	return kdc{conf: conf, transport: &c.transport, now: c.now, asked: &c.asked}, err
}

// Waiting returns an error that says so while a needed ticket waits for a KDC, and else nil.
func (c *Client) Waiting() error {
	if c.pending.Load() == 0 {
		return nil
	}
	return c.noAnswerYet()
}

func (c *Client) noAnswerYet() error {
	realm, ok := c.asked.Load().(string)
	if !ok {
		return errors.New("the Kerberos login is still reading its files or resolving this host's name")
	}
	return &unreachableError{realm: realm, why: errStillFetching.Error()}
}

func (c *Client) get(ctx context.Context, holder *ticketHolder, fetch fetchFunc) (*ticket, error) {
	t, err := holder.get(ctx, c.now, func(ctx context.Context, current *ticket) (*ticket, error) {
		if !current.valid(c.now()) {
			c.pending.Add(1)
			defer c.pending.Add(-1)
		}
		return fetch(ctx, current)
	})
	if errors.Is(err, errStillFetching) {
		err = c.noAnswerYet()
	}
	return t, err
}

// Login makes sure that the client has a valid ticket-granting ticket, and returns its principal.
func (c *Client) Login(ctx context.Context) (Principal, error) {
	tgt, err := c.get(ctx, &c.tgt, c.fetchTGT)
	if err != nil {
		return Principal{}, err
	}
	return tgt.client, nil
}

func (c *Client) fetchTGT(ctx context.Context, current *ticket) (*ticket, error) {
	k, err := c.kdc()
	if err != nil {
		c.scheduleRenewal(current)
		return nil, err
	}
	tgt, err := c.credentials.tgt(ctx, k, current)
	c.scheduleRenewal(cmp.Or(tgt, current))
	return tgt, err
}

// scheduleRenewal keeps a ticket from the cache alive while no caller asks for it: once
// it has expired it cannot be renewed. A keytab needs none of this.
func (c *Client) scheduleRenewal(tgt *ticket) {
	if _, cached := c.credentials.(*cacheLogin); !cached {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.renewal != nil {
		c.renewal.Stop()
	}
	wait := cachePoll
	if tgt.valid(c.now()) {
		wait = tgt.nextRefresh(c.now()).Sub(c.now()) + 10*time.Millisecond
	}
	client := weak.Make(c) // one that was made only to check settings may never be closed
	c.renewal = time.AfterFunc(wait, task.Guard(task.Logged(nil, "Kerberos ticket renewal"), func() {
		if c := client.Value(); c != nil && c.closed.Err() == nil {
			c.scheduleRenewal(tgt)   // in case no refresh is due yet; a refresh replaces this timer
			_, _ = c.Login(c.closed) // the next caller gets the error
		}
	}))
}
