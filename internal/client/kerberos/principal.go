package kerberos

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/jcmturner/gokrb5/v8/iana/nametype"
	"github.com/jcmturner/gokrb5/v8/types"
)

// HostPlaceholder stands for a host's name in the second component of a principal.
const HostPlaceholder = "_HOST"

// Principal is the name of a user or a service: Name[/Instance][@Realm].
type Principal struct {
	Name     string
	Instance string // usually a host name
	Realm    string // empty: taken from krb5.conf
}

// ParsePrincipal reads name[/instance][@REALM].
func ParsePrincipal(s string) (Principal, error) {
	rest, realm, hasRealm := strings.Cut(s, "@")
	name, instance, hasInstance := strings.Cut(rest, "/")
	if name == "" || hasInstance && instance == "" || hasRealm && realm == "" || strings.Contains(realm, "@") ||
		strings.ContainsFunc(s, func(r rune) bool { return r < ' ' || r == 0x7f }) {
		return Principal{}, fmt.Errorf("%q is not a Kerberos principal; write name@REALM or name/host@REALM", s)
	}
	return Principal{Name: name, Instance: instance, Realm: realm}, nil
}

func (p Principal) String() string {
	s := p.Name
	if p.Instance != "" {
		s += "/" + p.Instance
	}
	if p.Realm != "" {
		s += "@" + p.Realm
	}
	return s
}

// OnHost returns p with the host's name in the place of _HOST.
func (p Principal) OnHost(host string) Principal {
	if p.Instance == HostPlaceholder {
		p.Instance = normalHost(host)
	}
	return p
}

const tgsName = "krbtgt"

// tgsOf is the ticket-granting service of a realm, as the realm issuer knows it.
func tgsOf(realm, issuer string) Principal {
	return Principal{Name: tgsName, Instance: realm, Realm: issuer}
}

func (p Principal) wire() types.PrincipalName {
	name := types.PrincipalName{NameType: nametype.KRB_NT_PRINCIPAL, NameString: []string{p.Name}}
	if p.Instance != "" {
		name.NameString = append(name.NameString, strings.Split(p.Instance, "/")...)
	}
	if p.Name == tgsName {
		name.NameType = nametype.KRB_NT_SRV_INST
	}
	return name
}

// wireAsServer marks name/host as a host-based service: MIT's KDC gives referrals only for those.
func (p Principal) wireAsServer() types.PrincipalName {
	name := p.wire()
	if p.Name != tgsName && len(name.NameString) == 2 {
		name.NameType = nametype.KRB_NT_SRV_HST
	}
	return name
}

func principalOf(components []string, realm string) Principal {
	if len(components) == 0 {
		return Principal{Realm: realm}
	}
	return Principal{Name: components[0], Instance: strings.Join(components[1:], "/"), Realm: realm}
}

func normalHost(host string) string { return strings.ToLower(strings.TrimSuffix(host, ".")) }

// CanonicalNames returns the names that the resolver gives for a host or an address:
// those of its first address (Java's canonical host name), then the target of its CNAME.
// It is empty if the lookups fail.
func CanonicalNames(ctx context.Context, host string) []string {
	var names []string
	if addrs, err := net.DefaultResolver.LookupHost(ctx, host); err == nil && len(addrs) > 0 {
		names, _ = net.DefaultResolver.LookupAddr(ctx, addrs[0])
	}
	if net.ParseIP(host) == nil {
		if cname, err := net.DefaultResolver.LookupCNAME(ctx, host); err == nil {
			names = append(names, cname)
		}
	}
	for i, name := range names {
		names[i] = normalHost(name)
	}
	return slices.Compact(names)
}
