package trust

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/text/textfile"
)

// CRLSetting names a file of certificate revocation lists, for brokers and for clients.
// Apache Kafka has no such config; the name is librdkafka's.
const CRLSetting = "ssl.crl.location"

// RevocationProperty has Java fetch CRLs or ask OCSP responders for every certificate it
// verifies. The properties that choose between the two do nothing without it.
const RevocationProperty = "com.sun.net.ssl.checkRevocation"

// RevocationAsked reports whether Java's system properties turn revocation checks on.
func RevocationAsked(system map[string]string) bool {
	return strings.EqualFold(strings.Trim(system[RevocationProperty], `"'`), "true")
}

// ErrNoFetching begins the refusal of [RevocationProperty] where no file of CRLs is set.
var ErrNoFetching = errors.New("-D" + RevocationProperty + "=true asks for revocation checks, and sluice fetches no CRLs and asks no OCSP responder")

// ErrRevoked matches the error for a certificate that is on a list.
var ErrRevoked = errors.New("is revoked")

// CRLs are certificate revocation lists. They are safe for concurrent use.
type CRLs struct{ lists []*crl }

type crl struct {
	*x509.RevocationList
	revoked map[string]bool // by serial number
	signers sync.Map        // a CA's certificate to whether it signed the list, which may be long
}

// ParseCRLs reads one list in DER form, or any number in PEM form.
func ParseCRLs(text []byte) (*CRLs, error) {
	var ders [][]byte
	clean := textfile.Clean(text)
	for block, rest := pem.Decode(clean); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "X509 CRL" {
			ders = append(ders, block.Bytes)
		}
	}
	switch {
	case len(ders) != bytes.Count(clean, []byte("-----BEGIN X509 CRL-----")): // pem.Decode skips such a block
		return nil, errors.New("a revocation list is cut off or damaged")
	case len(ders) == 0 && bytes.HasPrefix(text, []byte{0x30}):
		ders = [][]byte{text}
	case len(ders) == 0:
		return nil, errors.New("holds no revocation list; want PEM (BEGIN X509 CRL) or DER, as openssl ca -gencrl writes")
	}
	var all CRLs
	for i, der := range ders {
		list, err := parseCRL(der)
		if err != nil {
			return nil, fmt.Errorf("revocation list %d: %w", i+1, err)
		}
		all.lists = append(all.lists, list)
	}
	return &all, nil
}

var (
	oidDeltaCRL          = asn1.ObjectIdentifier{2, 5, 29, 27}
	oidCertificateIssuer = asn1.ObjectIdentifier{2, 5, 29, 29}
)

func parseCRL(der []byte) (*crl, error) {
	list, err := parseAnyVersion(der)
	if err != nil {
		return nil, err
	}
	has := func(extensions []pkix.Extension, id asn1.ObjectIdentifier) bool {
		return slices.ContainsFunc(extensions, func(e pkix.Extension) bool { return e.Id.Equal(id) })
	}
	if has(list.Extensions, oidDeltaCRL) {
		return nil, errors.New("delta CRLs are not supported; use the CA's full list")
	}
	c := &crl{RevocationList: list, revoked: map[string]bool{}}
	for _, entry := range list.RevokedCertificateEntries {
		if has(entry.Extensions, oidCertificateIssuer) {
			return nil, errors.New("indirect CRLs are not supported; use each CA's own list")
		}
		c.revoked[entry.SerialNumber.String()] = true
	}
	return c, nil
}

// parseAnyVersion also reads version 1, which openssl ca writes unless it has a crlnumber file.
// It is version 2 without the version field, and crypto/x509 refuses it.
func parseAnyVersion(der []byte) (*x509.RevocationList, error) {
	var outer struct{ TBS, Algorithm, Signature asn1.RawValue }
	if rest, err := asn1.Unmarshal(der, &outer); err != nil || len(rest) > 0 {
		return nil, errors.New("want one whole list in DER form; several go into one file as PEM")
	}
	signed := outer.TBS.FullBytes
	if !bytes.HasPrefix(outer.TBS.Bytes, []byte{asn1.TagInteger}) {
		outer.TBS.FullBytes, outer.TBS.Bytes = nil, append([]byte{asn1.TagInteger, 1, 1}, outer.TBS.Bytes...)
	}
	der, err := asn1.Marshal(outer)
	if err != nil {
		return nil, err
	}
	list, err := x509.ParseRevocationList(der)
	if err == nil {
		list.RawTBSRevocationList = signed
	}
	return list, err
}

func (c *crl) signedBy(ca *x509.Certificate) bool {
	if !bytes.Equal(c.RawIssuer, ca.RawSubject) {
		return false
	}
	signed, known := c.signers.Load(string(ca.Raw))
	if !known {
		signed = c.CheckSignatureFrom(ca) == nil
		c.signers.Store(string(ca.Raw), signed)
	}
	return signed == true
}

// Check refuses a peer unless one of its verified chains has no revoked certificate. The CA
// of the peer's own certificate must have a list, or a wrong file would revoke nothing.
// Nil CRLs refuse nobody.
func (l *CRLs) Check(chains [][]*x509.Certificate) (err error) {
	if l == nil {
		return nil
	}
	for _, chain := range chains {
		if err = l.checkChain(chain); err == nil {
			return nil
		}
		err = &tls.CertificateVerificationError{UnverifiedCertificates: chain, Err: err}
	}
	return err
}

func (l *CRLs) checkChain(chain []*x509.Certificate) error {
	for i, ca := range chain[1:] {
		c, covered := chain[i], i > 0
		for _, list := range l.lists {
			if !list.signedBy(ca) {
				continue
			}
			if covered = true; list.revoked[c.SerialNumber.String()] {
				return fmt.Errorf("the certificate %.80q with serial number %X %w", c.Subject.CommonName, c.SerialNumber, ErrRevoked)
			}
		}
		if !covered {
			return fmt.Errorf("no revocation list is signed by the CA %.80q; add its list to the file, even an empty one", ca.Subject.CommonName)
		}
	}
	return nil
}

// SignedBy refuses a list that bears the name of one of the CAs, but not its signature.
func (l *CRLs) SignedBy(cas []*x509.Certificate) error {
	for _, list := range l.lists {
		named := slices.IndexFunc(cas, func(ca *x509.Certificate) bool { return bytes.Equal(list.RawIssuer, ca.RawSubject) })
		if named >= 0 && !slices.ContainsFunc(cas, list.signedBy) {
			return fmt.Errorf("the list of %.80q is not validly signed by the trusted CA of that name: %w", list.Issuer.CommonName, list.CheckSignatureFrom(cas[named]))
		}
	}
	return nil
}

// NextUpdate is when the first of the lists is due to be replaced.
func (l *CRLs) NextUpdate() time.Time {
	first := time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC) // RFC 5280's "never"
	for _, list := range l.lists {
		if !list.NextUpdate.IsZero() && list.NextUpdate.Before(first) {
			first = list.NextUpdate
		}
	}
	return first
}
