package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/security/keystores"
	"github.com/sluicehq/sluice/internal/security/trust"
)

// The kinds of stores.
const (
	keystoreKind   = "keystore"
	truststoreKind = "truststore"
	crlKind        = "crl"
)

// content is what a store holds. It never changes.
type content struct {
	certificates []*x509.Certificate // a keystore's chain, or all that a truststore trusts
	pair         *tls.Certificate    // of a keystore
	pool         *x509.CertPool      // of a truststore
	crls         *trust.CRLs         // of a file of revocation lists, which has no certificates
	warnings     []string            // for the log
}

// openKeystore tries each of the passwords: JKS protects a key with the key's, and PKCS #12
// with the store's.
func openKeystore(from source, passwords ...string) (*store, error) {
	s := &store{source: from, kind: keystoreKind, accept: notExpired}
	s.parse = func(text []byte) (*content, error) {
		pair, err := keystores.ParseKeystore(text, passwords[0])
		if err != nil && len(passwords) > 1 {
			if second, failed := keystores.ParseKeystore(text, passwords[1]); failed == nil {
				pair, err = second, nil
			}
		}
		if err != nil {
			return nil, err
		}
		c := &content{pair: &pair}
		for _, raw := range pair.Certificate {
			if parsed, err := x509.ParseCertificate(raw); err == nil {
				c.certificates = append(c.certificates, parsed)
			} else {
				c.warnings = append(c.warnings, "sluice's own clients and nodes cannot parse an intermediate CA's certificate; have it reissued: "+err.Error())
			}
		}
		if weak := trust.WeakSignature(c.certificates); weak != nil {
			c.warnings = append(c.warnings, "sluice's own clients and many others will refuse this listener: "+weak.Error())
		}
		return c, nil
	}
	return s, s.open()
}

func openTruststore(from source, password string) (*store, error) {
	s := &store{source: from, kind: truststoreKind}
	s.parse = func(text []byte) (*content, error) {
		trusted, skipped, err := keystores.ParseTruststore(text, password)
		return &content{certificates: trusted, pool: trust.Pool(trusted), warnings: skipped}, err
	}
	return s, s.open()
}

func notExpired(_, next *content) error {
	if leaf := next.certificates[0]; time.Now().After(leaf.NotAfter) {
		return fmt.Errorf("the new certificate expired on %s", leaf.NotAfter.UTC().Format(time.RFC3339))
	}
	return nil
}

// sameIdentity refuses a replacement with another subject, or without one of the old
// one's alternative names.
func sameIdentity(keepSubject, keepNames bool) func(old, next *content) error {
	return func(old, next *content) error {
		was, is := old.certificates[0], next.certificates[0]
		if keepSubject && !bytes.Equal(was.RawSubject, is.RawSubject) {
			return errors.New("the new certificate has another subject, and ssl.allow.dn.changes is false")
		}
		for _, name := range hostsOf(was) {
			if keepNames && !slices.Contains(hostsOf(is), name) {
				return fmt.Errorf("the new certificate lacks the name %q, and ssl.allow.san.changes is false", name)
			}
		}
		return notExpired(old, next)
	}
}

func hostsOf(c *x509.Certificate) []string {
	hosts := slices.Clone(c.DNSNames)
	for _, ip := range c.IPAddresses {
		hosts = append(hosts, ip.String())
	}
	return hosts
}

var pemBlock = regexp.MustCompile(`(-----BEGIN [A-Z0-9 ]+-----)([^-]*)(-----END [A-Z0-9 ]+-----)`)

// inlinePEM restores the line breaks that a properties file has folded away.
func inlinePEM(text string) []byte {
	var out []byte
	for _, m := range pemBlock.FindAllStringSubmatch(text, -1) {
		out = fmt.Appendf(out, "%s\n%s\n%s\n", m[1], strings.Join(strings.Fields(m[2]), ""), m[3])
	}
	return out
}
