package tlsprops

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/sluicehq/sluice/topologies/textfile"
)

// loadKeystore is the private key of a JKS or PKCS12 keystore or a PEM file, whichever
// it is, with its certificates.
func loadKeystore(path, password string) (tls.Certificate, error) {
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
			certificate, err = pair(e.key, e.chain)
		}
	case pkcs12Format:
		var e pkcs12Entries
		if e, err = openPKCS12(text, password, decodeKeystore); err == nil {
			certificate, err = pair(e.key, e.certificates)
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

// loadTruststore is what such a file trusts.
func loadTruststore(path, password string) (*x509.CertPool, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	certificates, err := ParseTruststore(text, password)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	pool := x509.NewCertPool()
	for _, c := range certificates {
		pool.AddCert(c)
	}
	return pool, nil
}

// ParseTruststore returns the trusted certificates, at least one, from the content of a
// JKS, PKCS12 or PEM truststore.
func ParseTruststore(text []byte, password string) (trusted []*x509.Certificate, err error) {
	var certificates [][]byte
	switch formatOf(text) {
	case jksFormat:
		var e jksEntries
		e, err = readJKS(text, password, false)
		certificates = e.trusted
	case pkcs12Format:
		var e pkcs12Entries
		if e, err = openPKCS12(text, password, decodeTruststore); err == nil {
			certificates, err = e.trusts()
		}
	case pemFormat:
		for block, rest := pem.Decode(textfile.Clean(text)); block != nil; block, rest = pem.Decode(rest) {
			if block.Type == "CERTIFICATE" {
				certificates = append(certificates, block.Bytes)
			}
		}
	default:
		err = errUnknown
	}
	for _, raw := range certificates {
		c, bad := x509.ParseCertificate(raw)
		if bad != nil {
			return nil, bad
		}
		trusted = append(trusted, c)
	}
	if err == nil && len(certificates) == 0 {
		err = errors.New("holds no certificate to trust")
	}
	if err != nil {
		return nil, err
	}
	return trusted, nil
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

// pair joins a PKCS8 key with its certificate, which it looks for among all,
// and the others behind it.
func pair(key []byte, certificates [][]byte) (tls.Certificate, error) {
	if key == nil {
		return tls.Certificate{}, errors.New("holds no private key")
	}
	private := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})
	encode := func(first int) []byte {
		chain := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificates[first]})
		for i, c := range certificates {
			if i != first {
				chain = append(chain, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c})...)
			}
		}
		return chain
	}
	for i := range certificates {
		if found, err := tls.X509KeyPair(encode(i), private); err == nil {
			return found, nil
		}
	}
	if _, err := x509.ParsePKCS8PrivateKey(key); err != nil {
		return tls.Certificate{}, errKeystore
	}
	return tls.Certificate{}, errors.New("holds no certificate for its private key")
}
