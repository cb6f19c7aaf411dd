package certs

import (
	"crypto/tls"
	"crypto/x509"
	"maps"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/security/trust"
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
	p.Configs[p.Prefixed("ssl.client.auth")] = auth
	s, err := NewServer(p, security.SSL)
	if err != nil {
		return nil, err
	}
	if path, name := lookup(p, trust.CRLSetting); s.trust == nil {
		if err := s.openCRLs(name, path); err != nil { // for those that it dials
			return nil, err
		}
	}
	algorithm, _, set := p.Lookup("ssl.endpoint.identification.algorithm")
	return &Peers{s, !set || strings.TrimSpace(algorithm) != ""}, mutual{files: s.files}.checkOwn()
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
func (p *Peers) Between(a Addresses, admit func(security.Principal) error) *tls.Config {
	// A broker that logs in with SASL often has a certificate for servers only.
	m := mutual{files: p.files, anyHost: !p.checkHost, anyUsage: true}
	if admit != nil {
		m.admit = func(state tls.ConnectionState) error {
			principal, err := p.Principal(state)
			if err != nil {
				return err
			}
			return admit(principal)
		}
	}
	return m.config(p.template, a)
}

// Cluster is a node's side of the mutual TLS between nodes.
type Cluster struct{ mutual }

// NewCluster loads the files of --cluster-cert, --cluster-cert-key, --cluster-ca and, unless
// it is empty, --cluster-crl.
func NewCluster(certificate, key, authority, crl string) (*Cluster, error) {
	var c Cluster
	var err error
	if c.keys, err = openKeystore(source{key: "cluster-cert", paths: slices.Compact([]string{certificate, key})}, ""); err != nil {
		return nil, err
	}
	if c.trust, err = openTruststore(source{key: "cluster-ca", paths: []string{authority}}, ""); err != nil {
		return nil, err
	}
	if err := c.openCRLs("cluster-crl", crl); err != nil {
		return nil, err
	}
	return &c, c.checkOwn()
}

// Config serves for dialing and for accepting.
func (c *Cluster) Config(a Addresses) *tls.Config {
	return c.config(&tls.Config{MinVersion: tls.VersionTLS13}, a)
}

// failures is empty: the transport counts the peers that it refuses.
func (c *Cluster) failures() map[Reason]int64 { return nil }
