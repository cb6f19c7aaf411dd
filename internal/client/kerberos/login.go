package kerberos

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/jcmturner/gokrb5/v8/types"
)

// keytabLogin logs in again whenever a new ticket is needed, once for all users of the keys.
type keytabLogin struct {
	principal Principal
	path      string
}

func (l *keytabLogin) tgt(ctx context.Context, k kdc, _ *ticket) (*ticket, error) {
	p, keys, err := l.keys(ctx, k.conf)
	if err != nil {
		return nil, fmt.Errorf("no Kerberos login as %s: %w", p, err)
	}
	k.asked.Store(p.Realm) // another Client may send the request
	t, err := accountOf(k.conf, p, keys).login(ctx, k, p, keys)
	if err != nil {
		return nil, fmt.Errorf("no Kerberos login as %s with %s: %w", p, l.path, err)
	}
	return t, nil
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

// cacheLogin takes the ticket that kinit got, and renews it in the cache, as kinit -R does.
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
	if current.valid(k.now()) && (err != nil || !t.valid(k.now()) || current.extends(t)) {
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
			if err := storeRenewal(path, renewed); err != nil {
				slog.Warn("cannot write the renewed Kerberos ticket to its cache, so a restart may need kinit; make the cache writable, or use a keytab", "cache", path, "err", err)
			}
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

// longTermKey is one entry of a keytab.
type longTermKey struct {
	types.EncryptionKey
	version uint32
}

// keyring holds the keys of a keytab by principal, newest version first.
type keyring map[Principal][]longTermKey

func readKeytab(path string) (keyring, error) {
	b, err := readFile(strings.TrimPrefix(strings.TrimPrefix(path, "WRFILE:"), "FILE:"))
	if err != nil {
		return nil, fmt.Errorf("cannot read the keytab: %w", err)
	}
	var parsed keytab.Keytab
	if parsed.Unmarshal(b) != nil { // its errors quote the file, keys included
		return nil, fmt.Errorf("%s is not a keytab, or is damaged; check it with klist -k", path)
	}
	ring := keyring{}
	for _, e := range parsed.Entries {
		p := principalOf(e.Principal.Components, e.Principal.Realm)
		ring[p] = append(ring[p], longTermKey{e.Key, e.KVNO})
	}
	for _, keys := range ring {
		slices.SortStableFunc(keys, func(a, b longTermKey) int { return cmp.Compare(b.version, a.version) })
	}
	return ring, nil
}

// newestVersion returns the leading keys, which have the highest version.
func newestVersion(keys []longTermKey) []longTermKey {
	if older := slices.IndexFunc(keys, func(k longTermKey) bool { return k.version != keys[0].version }); older >= 0 {
		return keys[:older]
	}
	return keys
}

// resolve replaces _HOST with this host's name, or with a canonical name of it if the
// keytab has keys only for that.
func (r keyring) resolve(ctx context.Context, p Principal) (Principal, error) {
	if p.Instance != HostPlaceholder {
		return p, nil
	}
	host, err := os.Hostname()
	if err != nil {
		return p, fmt.Errorf("cannot replace %s: %w", HostPlaceholder, err)
	}
	if len(r[p.OnHost(host)]) == 0 {
		for _, name := range CanonicalNames(ctx, host) {
			if len(r[p.OnHost(name)]) > 0 {
				return p.OnHost(name), nil
			}
		}
	}
	return p.OnHost(host), nil
}

// principals lists the first few principals, for errors.
func (r keyring) principals() string {
	const limit = 5
	var names []string
	for p := range r {
		names = append(names, fmt.Sprintf("%q", p))
	}
	slices.Sort(names)
	if len(names) > limit {
		names = append(names[:limit], "...")
	}
	return cmp.Or(strings.Join(names, ", "), "none")
}
