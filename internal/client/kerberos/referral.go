package kerberos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/jcmturner/gokrb5/v8/iana/flags"
)

// maxRealmHops bounds a path between realms, and a chain of referrals. It is MIT's limit.
const maxRealmHops = 10

// serviceTicket gets a ticket for service. If neither its name nor [domain_realm] gives its
// realm, the client's KDC is asked for a referral, and then the fallback realms are tried.
func (k kdc) serviceTicket(ctx context.Context, tgt *ticket, service Principal) (*ticket, error) {
	known := cmp.Or(service.Realm, k.conf.realmOfHost(service.Instance))
	service.Realm = cmp.Or(known, tgt.client.Realm)
	t, err := k.ticketInRealm(ctx, tgt, service)
	if known != "" || !errors.Is(err, ErrUnknownService) {
		return t, err
	}
	for _, service.Realm = range k.conf.fallbackRealms(ctx, service.Instance) {
		if service.Realm == "" || service.Realm == tgt.client.Realm {
			continue
		}
		t, fallbackErr := k.ticketInRealm(ctx, tgt, service)
		if fallbackErr == nil {
			return t, nil
		}
		if !errors.Is(fallbackErr, ErrUnknownService) {
			err = fmt.Errorf("%w; in realm %q: %w", err, service.Realm, fallbackErr)
		}
	}
	return nil, err
}

// fallbackRealms are MIT's guess at the realm of a host, and then Java's. Either may be empty.
func (c krb5Conf) fallbackRealms(ctx context.Context, host string) []string {
	var guess string
	if net.ParseIP(host) == nil {
		_, domain, _ := strings.Cut(normalHost(host), ".")
		guess = cmp.Or(c.realmInDNS(ctx, host), strings.ToUpper(domain))
	}
	return slices.Compact([]string{guess, c.defaultRealm()})
}

func (c krb5Conf) realmInDNS(ctx context.Context, host string) string {
	if !c.flag("dns_lookup_realm", c.flag("dns_fallback", false)) {
		return ""
	}
	for _, domain := range ancestry(normalHost(host)) {
		if records, _ := net.DefaultResolver.LookupTXT(ctx, "_kerberos."+domain+"."); len(records) > 0 {
			return records[0]
		}
	}
	return ""
}

// ticketInRealm asks the service's realm, and follows its referrals (RFC 6806, section 8).
func (k kdc) ticketInRealm(ctx context.Context, tgt *ticket, service Principal) (*ticket, error) {
	tgt, err := k.crossRealms(ctx, tgt, service.Realm)
	if err != nil {
		return nil, err
	}
	for range maxRealmHops {
		service.Realm = tgt.server.Instance
		t, err := k.exchange(ctx, tgt, service, flags.Canonicalize)
		if errors.Is(err, errOtherServer) || refused(err) && !errors.Is(err, ErrUnknownService) {
			// Some KDCs refuse the option, and Active Directory may take it as leave to rename the service.
			return k.exchange(ctx, tgt, service)
		}
		if err != nil || t.server.Name != tgsName {
			return t, err
		}
		tgt = t
	}
	return nil, k.tooManyHops()
}

// crossRealms turns tgt into a ticket-granting ticket for the target realm.
func (k kdc) crossRealms(ctx context.Context, tgt *ticket, target string) (_ *ticket, err error) {
	path := k.conf.realmPath(tgt.client.Realm, target)
	for range maxRealmHops {
		if tgt.server.Instance == target {
			return tgt, nil
		}
		ahead := []string{target} // if a KDC has led us off the path
		if i := slices.Index(path, tgt.server.Instance); i >= 0 {
			ahead = path[i+1:]
		}
		if tgt, err = k.farthestTGT(ctx, tgt, ahead); err != nil {
			return nil, err
		}
	}
	return nil, k.tooManyHops()
}

// farthestTGT gets a ticket for the last of realms that the KDC of tgt has a way to.
func (k kdc) farthestTGT(ctx context.Context, tgt *ticket, realms []string) (*ticket, error) {
	var failure error
	for _, realm := range slices.Backward(realms) {
		wanted := tgsOf(realm, tgt.server.Instance)
		t, err := k.exchange(ctx, tgt, wanted)
		if err == nil {
			return t, nil
		}
		if failure == nil || !errors.Is(err, ErrUnknownService) {
			failure = fmt.Errorf("cross-realm ticket %s: %w", wanted, err)
		}
		if !refused(err) {
			break
		}
	}
	return nil, failure
}

func (k kdc) tooManyHops() error {
	return fmt.Errorf("more than %d referrals between realms; check [capaths] and [domain_realm] in %s", maxRealmHops, k.conf.source)
}
