package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"slices"
)

// Cluster is a node's side of the mutual TLS between nodes.
type Cluster struct{ keys, trust *store }

// NewCluster loads the PEM files of --cluster-cert, --cluster-cert-key and --cluster-ca.
func NewCluster(certificate, key, authority string) (*Cluster, error) {
	keys, err := openKeystore(source{key: "cluster-cert", paths: slices.Compact([]string{certificate, key})}, "")
	if err != nil {
		return nil, err
	}
	trust, err := openTruststore(source{key: "cluster-ca", paths: []string{authority}}, "")
	if err != nil {
		return nil, err
	}
	trust.accept = sameCAs
	return &Cluster{keys, trust}, nil
}

// sameCAs refuses a new truststore. NATS dials with a copy of the configuration, and crypto/tls
// has no callback that supplies a client's roots and still checks the address that was dialed.
func sameCAs(old, next *content) error {
	if !slices.EqualFunc(old.certificates, next.certificates, (*x509.Certificate).Equal) {
		return errors.New("a change of the CAs between nodes takes a restart")
	}
	return nil
}

// Config serves for dialing and for accepting. Each handshake presents the current certificate.
func (c *Cluster) Config() *tls.Config {
	pool := c.trust.current.Load().pool
	return &tls.Config{
		MinVersion: tls.VersionTLS13, RootCAs: pool, ClientCAs: pool, ClientAuth: tls.RequireAndVerifyClientCert,
		GetCertificate:       func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return c.keys.current.Load().pair, nil },
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return c.keys.current.Load().pair, nil },
	}
}

func (c *Cluster) stores() []*store { return []*store{c.keys, c.trust} }

// failures is empty: the transport counts the peers that it refuses.
func (c *Cluster) failures() map[Reason]int64 { return nil }
