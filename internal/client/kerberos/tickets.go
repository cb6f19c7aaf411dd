package kerberos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"

	"github.com/sluicehq/sluice/internal/task"
)

const (
	// refreshRetry is the pause after a failed refresh while the old ticket is still valid.
	refreshRetry = 10 * time.Second
	// refreshWait is how long callers wait for a refresh if the old ticket is still valid, or
	// if the last one found no KDC.
	refreshWait = time.Second
)

// errStillFetching says that the caller's context ended before the KDC answered.
var errStillFetching = errors.New("no answer so far")

// fetchFunc returns a valid ticket, newer than current (which may be nil) if it can.
type fetchFunc func(ctx context.Context, current *ticket) (*ticket, error)

// ticketHolder keeps one ticket fresh for any number of callers. Its zero value is ready.
//
// At most one fetch runs at a time, and no caller can cancel it: a slow KDC's answer then serves
// the next caller, and the rejection of a key is never missed. The transport's timeout ends it.
type ticketHolder struct {
	mu       sync.Mutex
	ticket   *ticket
	err      error         // of the last fetch
	retryAt  time.Time     // until then, a valid ticket is used without a refresh
	fetching chan struct{} // closed when the running fetch ends; nil if there is none
	began    time.Time     // of the last fetch
}

// get fails only if no valid ticket remains, so that a short outage of the KDC goes unnoticed.
func (h *ticketHolder) get(ctx context.Context, now func() time.Time, fetch fetchFunc) (*ticket, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.ticket.fresh(now()) || h.ticket.valid(now()) && now().Before(h.retryAt) {
		return h.ticket, nil
	}
	if h.fetching == nil {
		h.start(now, fetch)
	}
	finished := h.await(ctx, now())
	switch {
	case h.ticket.valid(now()):
		return h.ticket, nil
	case h.err != nil:
		return nil, h.err
	case finished:
		return nil, errors.New("the KDC's new ticket is no longer valid; check that the clocks agree (NTP)")
	}
	return nil, errStillFetching
}

// start is called with the lock.
func (h *ticketHolder) start(now func() time.Time, fetch fetchFunc) {
	h.fetching, h.began = make(chan struct{}), now()
	current := h.ticket
	crashed := func(err error) { h.finish(nil, err, now()) }
	task.Go(task.Logged(nil, "request for a Kerberos ticket", crashed), func() {
		t, err := fetch(context.Background(), current)
		h.finish(t, err, now())
	})
}

func (h *ticketHolder) finish(t *ticket, err error, now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.err = err; err == nil {
		h.ticket = t
	}
	if h.ticket.valid(now) {
		h.retryAt = h.ticket.nextRefresh(now)
	}
	close(h.fetching)
	h.fetching = nil
}

// await waits for the running fetch. It is called with the lock, and releases it meanwhile.
func (h *ticketHolder) await(ctx context.Context, now time.Time) (finished bool) {
	var enough <-chan time.Time
	if left := refreshWait - now.Sub(h.began); h.ticket.valid(now.Add(2*refreshWait)) || Unreachable(h.err) {
		enough = time.After(left)
	}
	done := h.fetching
	h.mu.Unlock()
	defer h.mu.Lock()
	select {
	case <-done:
		return true
	case <-enough:
	case <-ctx.Done():
	}
	return false
}

// ticket is a ticket with its session key. Only revoked changes once it is made.
type ticket struct {
	client, server         Principal
	wire                   messages.Ticket
	key                    types.EncryptionKey
	start, end, renewUntil time.Time
	authTime               time.Time // of the login; a renewal keeps it
	flags                  [4]byte
	revoked                atomic.Bool // the KDC no longer accepts it
}

// refreshAt is when 80 % of the lifetime has passed, as in Hadoop and Kafka.
func (t *ticket) refreshAt() time.Time { return t.end.Add(-t.end.Sub(t.start) / 5) }

// fresh and valid are false for nil.
func (t *ticket) fresh(now time.Time) bool { return t.valid(now) && now.Before(t.refreshAt()) }
func (t *ticket) valid(now time.Time) bool { return t != nil && now.Before(t.end) && !t.revoked.Load() }

// nextRefresh is when to ask the KDC again, if t is the best that it had to give by now.
func (t *ticket) nextRefresh(now time.Time) time.Time {
	if t.fresh(now) {
		return t.refreshAt()
	}
	return now.Add(min(refreshRetry, t.end.Sub(now)/2))
}

// extends reports whether t comes from the same login as old, and lasts longer.
func (t *ticket) extends(old *ticket) bool {
	return t.client == old.client && t.authTime.Equal(old.authTime) && t.end.After(old.end)
}

func (t *ticket) hasFlag(bit int) bool { return t.flags[bit/8]&(0x80>>(bit%8)) != 0 }

func (t *ticket) renewable() bool { return t.renewUntil.After(t.end) }

// check refuses what gokrb5 would panic on.
func (t *ticket) check() error {
	if len(t.wire.SName.NameString) == 0 {
		return errors.New("the ticket names no service")
	}
	_, err := crypto.GetEtype(t.key.KeyType)
	return err
}

// authenticator proves the possession of the session key at a moment.
func (t *ticket) authenticator(now time.Time) (types.Authenticator, error) {
	auth, err := types.NewAuthenticator(t.client.Realm, t.client.wire())
	auth.CTime, auth.Cusec = now.UTC().Truncate(time.Second), now.Nanosecond()/1000
	return auth, err
}

// decrypt checks the length first, because gokrb5 panics on a short ciphertext.
func decrypt(key types.EncryptionKey, usage uint32, ciphertext []byte) ([]byte, error) {
	etype, err := crypto.GetEtype(key.KeyType)
	if err != nil {
		return nil, err
	}
	if len(ciphertext) < etype.GetConfounderByteSize()+etype.GetHMACBitLength()/8 {
		return nil, errors.New("the ciphertext is too short")
	}
	return etype.DecryptMessage(key.KeyValue, ciphertext, usage)
}

// maxServiceTickets bounds the tickets that a Client keeps.
const maxServiceTickets = 4096

// serviceTicket returns a valid ticket for service.
func (c *Client) serviceTicket(ctx context.Context, service Principal) (*ticket, error) {
	tgt, err := c.get(ctx, &c.tgt, c.fetchTGT)
	if err != nil {
		return nil, err
	}
	t, err := c.get(ctx, c.holderFor(tgt.client, service), func(ctx context.Context, _ *ticket) (*ticket, error) {
		k, err := c.kdc()
		if err != nil {
			return nil, err
		}
		return k.serviceTicket(ctx, tgt, service)
	})
	if err != nil {
		return nil, fmt.Errorf("no Kerberos ticket for %s: %w", service, err)
	}
	return t, nil
}

func (c *Client) holderFor(client, service Principal) *ticketHolder {
	c.mu.Lock()
	defer c.mu.Unlock()
	if client != c.owner || len(c.services) >= maxServiceTickets { // kinit may have changed the user
		clear(c.services)
		c.owner = client
	}
	if c.services[service] == nil {
		c.services[service] = new(ticketHolder)
	}
	return c.services[service]
}

// Forget drops the ticket for a service. Call it when the service has rejected the
// ticket: its key may have changed.
func (c *Client) Forget(service Principal) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.services, service)
}

// RealmOf returns the realm of a host's services: the one in [domain_realm], the default, or the client's.
func (c *Client) RealmOf(ctx context.Context, host string) (string, error) {
	conf, err := loadKrb5Conf(c.getenv)
	if realm := cmp.Or(conf.realmOfHost(host), conf.defaultRealm()); err != nil || realm != "" {
		return realm, err
	}
	client, err := c.Login(ctx)
	return client.Realm, err
}

// ServiceOn replaces _HOST in a service's principal with host or, if the KDC does not know
// that principal, with a canonical name of the host. DNS is asked only then.
func (c *Client) ServiceOn(ctx context.Context, pattern Principal, host string) (Principal, error) {
	service := pattern.OnHost(host)
	if alias, ok := c.aliases.Load(service); ok {
		if _, err := c.serviceTicket(ctx, alias.(Principal)); !errors.Is(err, ErrUnknownService) {
			return alias.(Principal), err
		}
	}
	_, err := c.serviceTicket(ctx, service)
	if !errors.Is(err, ErrUnknownService) || service == pattern {
		return service, err
	}
	for _, name := range CanonicalNames(ctx, host) {
		if _, err := c.serviceTicket(ctx, pattern.OnHost(name)); err == nil {
			c.aliases.Store(service, pattern.OnHost(name))
			return pattern.OnHost(name), nil
		}
	}
	return service, err
}
