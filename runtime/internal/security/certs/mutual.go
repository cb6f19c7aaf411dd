package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/url"
	"slices"

	"github.com/sluicehq/sluice/internal/security/trust"
)

// Addresses say how a node and the others find each other.
type Addresses struct {
	Routes    []string // the URLs that it dials
	Advertise string   // its own HOST:PORT; may be empty
}

// byName reports whether a node with the certificate own has no need to dial IP addresses.
// Nodes that are known only by one dial this node, and a route serves both directions.
func (a Addresses) byName(own *x509.Certificate) bool {
	isIP := func(route string) bool {
		u, err := url.Parse(route)
		return err != nil || net.ParseIP(u.Hostname()) != nil
	}
	named := len(own.IPAddresses) == 0 || len(own.DNSNames) == 0 || a.Advertise != "" && !isIP("//"+a.Advertise)
	return len(a.Routes) > 0 && named && !slices.ContainsFunc(a.Routes, isIP)
}

// mutual is the TLS of a node that both dials other nodes and accepts them.
type mutual struct {
	files
	anyHost bool
	// anyUsage takes a certificate for servers from a client, and the reverse.
	anyUsage bool
	// admit, if set, decides on each trusted peer.
	admit func(tls.ConnectionState) error
}

// config completes a copy of template. Each handshake uses the current files.
//
// NATS dials with its own copy, whose callbacks learn the name that was dialed but not an IP
// address. So where nodes dial those, crypto/tls checks the host too, with the CAs of the start.
func (m mutual) config(template *tls.Config, a Addresses) *tls.Config {
	c := template.Clone()
	c.SessionTicketsDisabled = true // a resumed session would skip the checks
	c.GetCertificate = func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return m.keys.current.Load().pair, nil }
	c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return m.keys.current.Load().pair, nil }
	accepting := c.Clone()
	if m.trust != nil {
		c.RootCAs = m.trust.current.Load().pool
		accepting.ClientAuth = tls.RequireAnyClientCert
		accepting.VerifyPeerCertificate = m.verifier(x509.ExtKeyUsageClientAuth)
	}
	c.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) { return accepting, nil }
	c.VerifyPeerCertificate = m.verifier(x509.ExtKeyUsageServerAuth)
	switch {
	case m.anyHost:
		c.InsecureSkipVerify = true
	case a.byName(m.keys.current.Load().certificates[0]):
		c.InsecureSkipVerify = true
		c.VerifyConnection = also(c.VerifyConnection, func(state tls.ConnectionState) error {
			chains, err := m.chains(state.PeerCertificates, x509.ExtKeyUsageServerAuth)
			if err != nil {
				return err
			}
			return trust.Host(chains, state.ServerName) // no certificate is for an empty one
		})
	case m.trust != nil:
		m.trust.accept = onlyAmong(m.trust.current.Load().certificates)
	}
	return c
}

func (m mutual) chains(sent []*x509.Certificate, usage x509.ExtKeyUsage) ([][]*x509.Certificate, error) {
	var roots *x509.CertPool
	if m.trust != nil {
		roots = m.trust.current.Load().pool
	}
	if m.anyUsage {
		return trust.Chains(sent, roots, x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth)
	}
	return trust.Chains(sent, roots, usage)
}

// verifier checks all about a peer but its host.
func (m mutual) verifier(usage x509.ExtKeyUsage) func([][]byte, [][]*x509.Certificate) error {
	return func(raw [][]byte, _ [][]*x509.Certificate) error {
		var state tls.ConnectionState
		sent, err := x509.ParseCertificates(slices.Concat(raw...))
		if err == nil {
			state.VerifiedChains, err = m.chains(sent, usage)
		}
		if err != nil {
			return err
		}
		return also(m.checkRevocation, m.admit)(state)
	}
}

// checkOwn refuses a certificate with which the node could never join the others.
func (m mutual) checkOwn() error {
	own := m.keys.current.Load().certificates
	chains, err := m.chains(own, x509.ExtKeyUsageAny) // others may trust more CAs than this node
	if weak := trust.WeakSignature(own); err != nil && weak != nil {
		return m.keys.source.wrap(weak)
	}
	if err := m.checkRevocation(tls.ConnectionState{VerifiedChains: chains}); errors.Is(err, trust.ErrRevoked) {
		return m.keys.source.wrap(errors.Unwrap(err))
	}
	return nil
}

// onlyAmong refuses a truststore with a CA that crypto/tls does not know. One may be taken out,
// since the verifier uses the current ones.
func onlyAmong(known []*x509.Certificate) func(old, next *content) error {
	return func(_, next *content) error {
		for _, ca := range next.certificates {
			if !slices.ContainsFunc(known, ca.Equal) {
				return errors.New("a new CA between nodes takes a restart, unless the nodes know each other by host names")
			}
		}
		return nil
	}
}

// also runs the checks that are not nil, until one fails.
func also(checks ...func(tls.ConnectionState) error) func(tls.ConnectionState) error {
	return func(state tls.ConnectionState) error {
		for _, check := range checks {
			if check == nil {
				continue
			}
			if err := check(state); err != nil {
				return err
			}
		}
		return nil
	}
}
