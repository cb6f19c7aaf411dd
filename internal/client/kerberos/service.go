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
