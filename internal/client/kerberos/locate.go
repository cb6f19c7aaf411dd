package kerberos

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// defaultUDPLimit is MIT's udp_preference_limit: a larger request goes by TCP first.
const defaultUDPLimit = 1465

// endpoint is one way to reach a KDC: a host and port for udp and tcp, or a URL for https.
type endpoint struct{ network, address string }

// kdcs lists the KDCs of a realm as krb5.conf writes them. If it has none, DNS is asked.
func (c krb5Conf) kdcs(ctx context.Context, realm string) ([]string, error) {
	hosts := c.list("realms", realm, "kdc")
	if len(hosts) == 0 {
		hosts = c.kdcsInDNS(ctx, "kerberos", realm)
	}
	if len(hosts) == 0 {
		return nil, fmt.Errorf("no KDC is known for realm %q; add kdc = HOST to it under [realms] in %s (realm names are case-sensitive)", realm, c.source)
	}
	return hosts, nil
}

// primaryKDCs lists the KDCs that have a changed key before the replicas do.
func (c krb5Conf) primaryKDCs(ctx context.Context, realm string) []string {
	for _, name := range []string{"primary_kdc", "master_kdc"} {
		if hosts := c.list("realms", realm, name); len(hosts) > 0 {
			return hosts
		}
	}
	if len(c.list("realms", realm, "kdc")) > 0 {
		return nil
	}
	return c.kdcsInDNS(ctx, "kerberos-master", realm)
}

func (c krb5Conf) kdcsInDNS(ctx context.Context, service, realm string) (hosts []string) {
	if !c.flag("dns_lookup_kdc", c.flag("dns_fallback", true)) {
		return nil
	}
	for _, network := range []string{"udp", "tcp"} {
		_, records, _ := net.DefaultResolver.LookupSRV(ctx, service, network, realm+".") // by priority and weight
		for _, r := range records {
			if r.Target != "." {
				hosts = append(hosts, network+"/"+net.JoinHostPort(r.Target, strconv.Itoa(int(r.Port))))
			}
		}
	}
	return hosts
}

// endpoints orders the ways to hosts as MIT does: each host by the protocol preferred for a
// request of that size, and then each by the other.
func (c krb5Conf) endpoints(hosts []string, requestBytes int) []endpoint {
	limit, err := strconv.Atoi(c.first("libdefaults", "udp_preference_limit"))
	if err != nil || limit < 0 {
		limit = defaultUDPLimit
	}
	var preferred, deferred []endpoint
	for _, host := range hosts {
		for _, e := range endpointsOf(host) {
			switch {
			case slices.Contains(preferred, e), slices.Contains(deferred, e):
			case e.network == "https", (e.network == "udp") == (requestBytes <= limit):
				preferred = append(preferred, e)
			default:
				deferred = append(deferred, e)
			}
		}
	}
	return append(preferred, deferred...)
}

// endpointsOf reads [tcp/|udp/]HOST[:PORT] or the URL of a proxy.
func endpointsOf(host string) (list []endpoint) {
	if strings.HasPrefix(host, "https://") {
		return []endpoint{{"https", host}}
	}
	networks := []string{"udp", "tcp"}
	if network, rest, ok := strings.Cut(host, "/"); ok && slices.Contains(networks, network) {
		networks, host = []string{network}, rest
	}
	if _, _, err := net.SplitHostPort(host); err != nil {
		host = net.JoinHostPort(strings.Trim(host, "[]"), "88")
	}
	for _, network := range networks {
		list = append(list, endpoint{network, host})
	}
	return list
}

// resolved reports whether e stands for one server. A name may stand for several, as that
// of an Active Directory domain does.
func (e endpoint) resolved() bool {
	_, err := netip.ParseAddrPort(e.address)
	return err == nil || e.network == "https"
}

// resolve returns a resolved endpoint for each address of e.
func (e endpoint) resolve(ctx context.Context) (list []endpoint, err error) {
	if e.resolved() {
		return []endpoint{e}, nil
	}
	host, portText, _ := net.SplitHostPort(e.address)
	port, err := strconv.ParseUint(portText, 10, 16)
	if err != nil {
		return nil, fmt.Errorf("%q is not HOST or HOST:PORT", e.address)
	}
	addresses, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	for _, address := range addresses {
		list = append(list, endpoint{e.network, netip.AddrPortFrom(address.Unmap(), uint16(port)).String()})
	}
	return list, err
}

// among reports whether a resolved endpoint is one of hosts, by whatever name and protocol.
func (e endpoint) among(ctx context.Context, hosts []string) bool {
	return slices.ContainsFunc(hosts, func(host string) bool {
		addresses, _ := endpointsOf(host)[0].resolve(ctx)
		return slices.ContainsFunc(addresses, func(other endpoint) bool { return other.address == e.address })
	})
}
