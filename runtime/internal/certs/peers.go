package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"maps"
	"strings"

	"github.com/sluicehq/sluice/runtime/internal/security"
)

// Peers is the TLS between nodes that use a Kafka listener's keystore and truststore for it.
type Peers struct {
	*Server
	checkHost bool
}

// NewPeers loads the stores of the listener in p. Without a truststore a node verifies
// those it dials against the system's CAs, and asks callers for no certificate.
func NewPeers(p security.Props) (*Peers, error) {
	auth := "required"
	if valueOf(p, "ssl.truststore.location")+valueOf(p, "ssl.truststore.certificates") == "" {
		auth = "none"
	}
	p.Configs = maps.Clone(p.Configs)
	p.Configs["listener.name."+strings.ToLower(p.Listener)+".ssl.client.auth"] = auth
	s, err := NewServer(p, security.SSL)
	if err != nil {
		return nil, err
	}
	if s.trust != nil {
		s.trust.accept = sameCAs
	}
	algorithm, _, set := p.Lookup("ssl.endpoint.identification.algorithm")
	return &Peers{s, !set || strings.TrimSpace(algorithm) != ""}, nil
}

// Self is the principal of the node's own certificate.
func (p *Peers) Self() (security.Principal, error) {
	leaf, err := x509.ParseCertificate(p.keys.current.Load().pair.Certificate[0])
	if err != nil {
		return "", err
	}
	return p.Principal(tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{{leaf}}})
}

// Between returns a configuration for dialing and for accepting. admit, if not nil, decides
// on the principal of each trusted peer.
func (p *Peers) Between(admit func(security.Principal) error) *tls.Config {
	c := p.template.Clone()
	if p.trust != nil {
		c.RootCAs, c.ClientAuth = p.trust.current.Load().pool, tls.RequireAnyClientCert
	}
	c.GetCertificate = func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return p.keys.current.Load().pair, nil }
	c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return p.keys.current.Load().pair, nil }
	c.InsecureSkipVerify = !p.checkHost // the chain is verified below in any case
	roots, checkSuite := c.RootCAs, c.VerifyConnection
	c.VerifyConnection = func(state tls.ConnectionState) (err error) {
		if checkSuite != nil {
			if err := checkSuite(state); err != nil {
				return err
			}
		}
		if len(state.PeerCertificates) == 0 {
			if p.trust == nil && admit == nil {
				return nil
			}
			return errors.New("the node showed no certificate")
		}
		// A broker that logs in with SASL often has a certificate for servers only.
		o := x509.VerifyOptions{Roots: roots, Intermediates: poolOf(state.PeerCertificates[1:]), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}}
		if state.VerifiedChains, err = state.PeerCertificates[0].Verify(o); err != nil || admit == nil {
			return err
		}
		principal, err := p.Principal(state)
		if err != nil {
			return err
		}
		return admit(principal)
	}
	return c
}
