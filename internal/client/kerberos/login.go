package kerberos

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// wrongKeyPause is how long keys that the KDC has rejected are not tried again. Each try
// counts towards the lockout of the account.
const wrongKeyPause = time.Minute

// keytabLogin logs in again whenever a new ticket is needed.
type keytabLogin struct {
	principal Principal
	path      string

	rejected   []longTermKey
	rejectedAt time.Time
	rejection  error
}

func (l *keytabLogin) tgt(ctx context.Context, k kdc, _ *ticket) (*ticket, error) {
	p, keys, err := l.keys(ctx, k.conf)
	if err != nil {
		return nil, fmt.Errorf("no Kerberos login as %s: %w", p, err)
	}
	same := func(a, b longTermKey) bool { return bytes.Equal(a.KeyValue, b.KeyValue) }
	if k.now().Sub(l.rejectedAt) < wrongKeyPause && slices.EqualFunc(keys, l.rejected, same) {
		return nil, l.rejection
	}
	t, err := k.login(ctx, p, keys)
	if err != nil {
		err = fmt.Errorf("no Kerberos login as %s with %s: %w", p, l.path, err)
	}
	if errors.Is(err, errWrongKey) {
		l.rejected, l.rejectedAt, l.rejection = keys, k.now(), err
	}
	return t, err
}

// keys returns the complete principal and its keys.
func (l *keytabLogin) keys(ctx context.Context, conf krb5Conf) (Principal, []longTermKey, error) {
	p := l.principal
	if p.Realm == "" {
		if p.Realm = conf.defaultRealm(); p.Realm == "" {
			return p, nil, fmt.Errorf("the principal has no @REALM and %s has no default_realm", conf.source)
		}
	}
	ring, err := readKeytab(l.path)
	if err != nil {
		return p, nil, err
	}
	if p, err = ring.resolve(ctx, p); err != nil {
		return p, nil, err
	}
	if len(ring[p]) == 0 {
		return p, nil, fmt.Errorf("the keytab %s has no key for this principal; it has keys for: %s", l.path, ring.principals())
	}
	return p, ring[p], nil
}

// cacheLogin takes the ticket that kinit got, and renews it in memory. It never writes the cache.
type cacheLogin struct {
	principal Principal // optional
	getenv    func(string) string
}

func (l *cacheLogin) tgt(ctx context.Context, k kdc, current *ticket) (*ticket, error) {
	path, err := cachePath(l.getenv, k.conf)
	if err != nil {
		return nil, fmt.Errorf("no Kerberos login: %w", err)
	}
	t, err := readCache(path)
	if err == nil && !l.accepts(t.client) {
		err = fmt.Errorf("the ticket cache %s belongs to %q, not to %s; run kinit or configure a keytab", path, t.client, l.principal)
	}
	if current.valid(k.now()) && (err != nil || current.end.After(t.end)) {
		t, err = current, nil
	}
	if err != nil {
		return nil, fmt.Errorf("no Kerberos login: %w", err)
	}
	if !t.valid(k.now()) {
		return nil, fmt.Errorf("the Kerberos ticket of %s in %s expired at %s; run kinit or configure a keytab", t.client, path, t.end.UTC().Format(time.RFC3339))
	}
	if !t.fresh(k.now()) && t.renewable() {
		if renewed, err := k.renew(ctx, t); err == nil { // otherwise t serves until it expires
			return renewed, nil
		}
	}
	return t, nil
}

func (l *cacheLogin) accepts(p Principal) bool {
	want := l.principal.OnHost(p.Instance)
	if want.Realm == "" {
		want.Realm = p.Realm
	}
	return want.Name == "" || want == p
}
