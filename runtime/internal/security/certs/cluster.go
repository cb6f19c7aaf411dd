package certs

import (
	"crypto/tls"
	"slices"
)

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
