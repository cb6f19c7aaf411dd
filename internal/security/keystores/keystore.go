// Package keystores reads keys and trusted certificates from JKS, PKCS12 and PEM files.
package keystores

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync"

	"github.com/sluicehq/sluice/internal/security/trust"
	"github.com/sluicehq/sluice/internal/text/textfile"
)

// LoadKeystore is the private key of a JKS or PKCS12 keystore or a PEM file, whichever
// it is, with its certificates.
func LoadKeystore(path, password string) (tls.Certificate, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return tls.Certificate{}, err
	}
	certificate, err := ParseKeystore(text, password)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("%s: %w", path, err)
	}
	return certificate, nil
}

// ParseKeystore returns the private key and its certificates from the content of a JKS,
// PKCS12 or PEM keystore. A PEM key may be encrypted (PKCS #8).
func ParseKeystore(text []byte, password string) (certificate tls.Certificate, err error) {
	switch formatOf(text) {
	case jksFormat:
		var e jksEntries
		if e, err = readJKS(text, password, true); err == nil {
			certificate, err = firstPair(e.keys)
		}
	case pkcs12Format:
		var e pkcs12Entries
		if e, err = openPKCS12(text, password, decodeKeystore); err == nil {
			certificate, err = e.pair()
		}
	case pemFormat:
		certificate, err = parsePEMKeystore(textfile.Clean(text), password)
	default:
		err = errUnknown
	}
	if err != nil {
		return tls.Certificate{}, errors.New(strings.TrimPrefix(err.Error(), "tls: "))
	}
	return certificate, nil
}

// LoadTruststore is what such a file trusts. It logs the entries that it skips.
func LoadTruststore(path, password string) (*x509.CertPool, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	certificates, skipped, err := ParseTruststore(text, password)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	for _, why := range skipped {
		if _, again := warned.LoadOrStore(path+why, true); !again {
			slog.Warn(why, "truststore", path)
		}
	}
	return trust.Pool(certificates), nil
}

// warned has what LoadTruststore has logged: each restart of a component loads its file again.
var warned sync.Map

// ParseTruststore returns the trusted certificates, at least one, from the content of a
// JKS, PKCS12 or PEM truststore, and a warning for each one that it cannot use.
func ParseTruststore(text []byte, password string) (trusted []*x509.Certificate, skipped []string, err error) {
	var certificates [][]byte
	switch formatOf(text) {
	case jksFormat:
		var e jksEntries
		e, err = readJKS(text, password, false)
		certificates = e.trusted
	case pkcs12Format:
		var e pkcs12Entries
		if e, err = openPKCS12(text, password, decodeTruststore); err == nil {
			certificates = e.trusts()
		}
	case pemFormat:
		certificates = pemCertificates(textfile.Clean(text))
	default:
		err = errUnknown
	}
	if err != nil {
		return nil, nil, err
	}
	if trusted, skipped = parseEach(certificates); len(trusted) == 0 {
		return nil, nil, errors.New(strings.Join(append([]string{"holds no certificate to trust"}, skipped...), "; "))
	}
	return trusted, skipped, nil
}

var errUnknown = errors.New("is neither PEM nor PKCS12 nor JKS")

type format int

const (
	unknownFormat format = iota
	jksFormat
	pkcs12Format
	pemFormat
)

func formatOf(text []byte) format {
	if bytes.HasPrefix(text, []byte{0xfe, 0xed, 0xfe, 0xed}) {
		return jksFormat
	}
	if bytes.HasPrefix(text, []byte{0x30}) {
		return pkcs12Format
	}
	if block, _ := pem.Decode(textfile.Clean(text)); block != nil {
		return pemFormat
	}
	return unknownFormat
}

// errKeystore is a keystore that cannot be read as what it seems to be.
var errKeystore = errors.New("the password is wrong or the keystore is damaged")
