package kerberos

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/jcmturner/gokrb5/v8/types"
)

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
