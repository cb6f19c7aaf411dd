package kerberos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
)

// maxServiceTickets bounds the tickets that a Client keeps.
const maxServiceTickets = 4096

// serviceTicket returns a valid ticket for service.
func (c *Client) serviceTicket(ctx context.Context, service Principal) (*ticket, error) {
	if err := c.acquire(ctx); err != nil {
		return nil, err
	}
	defer c.release()
	if err := c.refresh(ctx); err != nil {
		return nil, err
	}
	old := c.services[service]
	if c.usable(old) {
		return old, nil
	}
	t, err := c.fetch(ctx, service)
	if err != nil && old.valid(c.now()) {
		c.retryAt = c.now().Add(refreshRetry)
		return old, nil
	}
	if err != nil {
		return nil, fmt.Errorf("no Kerberos ticket for %s: %w", service, err)
	}
	if len(c.services) >= maxServiceTickets {
		clear(c.services)
	}
	c.services[service] = t
	return t, nil
}

func (c *Client) fetch(ctx context.Context, service Principal) (*ticket, error) {
	k, err := c.kdc()
	if err != nil {
		return nil, err
	}
	if service.Realm == "" {
		service.Realm = k.conf.realmOfHost(service.Instance)
	}
	t, err := k.serviceTicket(ctx, c.tgt, service)
	if home := k.conf.defaultRealm(); errors.Is(err, ErrUnknownService) && service.Realm == "" && home != "" && home != c.tgt.client.Realm {
		service.Realm = home // the client's KDC had no referral
		t, err = k.serviceTicket(ctx, c.tgt, service)
	}
	if refusal, ok := errors.AsType[*kdcError](err); ok && refusal.rejectsTicket() {
		c.tgt = nil // the next call logs in again
	}
	return t, err
}

// Forget drops the ticket for a service. Call it when the service has rejected the
// ticket: its key may have changed.
func (c *Client) Forget(ctx context.Context, service Principal) {
	if c.acquire(ctx) == nil {
		delete(c.services, service)
		c.release()
	}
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
