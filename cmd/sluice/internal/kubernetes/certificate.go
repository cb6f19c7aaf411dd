package kubernetes

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// OwnCertificate is the mounted Secret of the chart's value tls.secretName.
//
// A public CA signs no names inside Kubernetes. Such a certificate serves only the external
// listener, and nothing in the cluster trusts its issuer. No certificate of this Secret
// verifies a peer or a client: nodes know each other by the generated CA alone.
type OwnCertificate struct {
	Dir     string
	Service string // the host name that clients inside Kubernetes dial
}

func (c OwnCertificate) file(name string) string { return filepath.Join(c.Dir, name) }

func (c OwnCertificate) namesService() (bool, error) {
	text, err := os.ReadFile(c.file("tls.crt"))
	if err != nil {
		return false, fmt.Errorf("tls.secretName: %w", err)
	}
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		leaf, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return false, fmt.Errorf("tls.secretName: tls.crt: %w", err)
		}
		return leaf.VerifyHostname(c.Service) == nil, nil
	}
	return false, errors.New("tls.secretName: tls.crt has no PEM certificate")
}

// prepareNode links the trust of kubectl exec into runDir. If the internal listener and HTTPS
// cannot serve the certificate, it returns the settings that give them the node's generated one.
func (c OwnCertificate) prepareNode(runDir string, hasExternal bool) (settings string, err error) {
	internal, err := c.namesService()
	switch {
	case err != nil:
		return "", err
	case internal:
	case hasExternal:
		// Security configs of the settings file are added to those of the pod's variable.
		settings = fmt.Sprintf("broker-configs: %q\n", "listener.name.internal.ssl.keystore.location="+filepath.Join(runDir, "node.pem"))
	default:
		return "", fmt.Errorf("tls.secretName: no listener can serve tls.crt, which does not name %s; "+
			"add that name and the pods' names, or set external.enabled and external.host", c.Service)
	}
	return settings, c.linkTrust(runDir, internal)
}

// LinkTrust makes runDir the working directory of a hook's clients.
func (c OwnCertificate) LinkTrust(runDir string) error {
	internal, err := c.namesService()
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // a hook may run before the certificate is issued
		return err
	}
	return c.linkTrust(runDir, internal)
}

// linkTrust makes runDir the working directory of clients: client.properties names a
// relative ca.crt. Unlike copies, links follow a renewal.
func (c OwnCertificate) linkTrust(runDir string, internal bool) error {
	trusted := "ca.crt"
	if !internal {
		trusted = "cluster-ca.crt"
	} else if ca, err := os.Stat(c.file("ca.crt")); err != nil || ca.Size() == 0 { // some issuers write an empty one
		trusted = "tls.crt"
	}
	for name, target := range map[string]string{"ca.crt": trusted, "client.properties": "client.properties"} {
		link := filepath.Join(runDir, name)
		if err := os.Remove(link); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if err := os.Symlink(c.file(target), link); err != nil {
			return err
		}
	}
	return nil
}
