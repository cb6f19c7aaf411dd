package keystores

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// keyEntry is a private key, and certificates among which is its own.
type keyEntry struct {
	key          []byte
	certificates [][]byte
}

// pkcs8Key is how every private key in a keystore begins, whatever its algorithm.
type pkcs8Key struct {
	Version   int
	Algorithm pkix.AlgorithmIdentifier
	Key       []byte
}

// firstPair returns the first entry that TLS can use, or what is wrong with the first.
func firstPair(entries []keyEntry) (tls.Certificate, error) {
	var first error
	for _, e := range entries {
		found, err := pair(e.key, e.certificates)
		if err == nil {
			return found, nil
		}
		first = cmp.Or(first, err)
	}
	return tls.Certificate{}, cmp.Or(first, errors.New("holds no private key"))
}

// pair joins a key with its certificate, which it looks for among all, and the others behind
// it. A peer written in Go hangs up on one that it cannot parse, so those are left out, except
// for intermediate CAs that other peers need.
func pair(key []byte, certificates [][]byte) (tls.Certificate, error) {
	parsed, skipped := parseEach(certificates)
	private := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})
	for _, c := range parsed {
		if found, err := tls.X509KeyPair(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw}), private); err == nil {
			for _, raw := range certificates {
				n := namesOf(raw)
				isRoot := bytes.Equal(n.Subject.FullBytes, n.Issuer.FullBytes)
				if !bytes.Equal(raw, c.Raw) && slices.ContainsFunc(parsed, func(p *x509.Certificate) bool {
					return bytes.Equal(p.Raw, raw) || !isRoot && bytes.Equal(p.RawIssuer, n.Subject.FullBytes)
				}) {
					found.Certificate = append(found.Certificate, raw)
				}
			}
			return found, nil
		}
	}
	if err := checkKey(key); err != nil {
		return tls.Certificate{}, err
	}
	if len(skipped) > 0 {
		return tls.Certificate{}, fmt.Errorf("holds no usable certificate for its private key; have it reissued: %s", strings.Join(skipped, "; "))
	}
	return tls.Certificate{}, errors.New("holds no certificate for its private key, which does not match any")
}

// checkKey takes the forms of a key that crypto/tls takes.
func checkKey(key []byte) error {
	_, pkcs8 := x509.ParsePKCS8PrivateKey(key)
	_, pkcs1 := x509.ParsePKCS1PrivateKey(key)
	_, sec1 := x509.ParseECPrivateKey(key)
	if pkcs8 == nil || pkcs1 == nil || sec1 == nil {
		return nil
	}
	if _, err := asn1.Unmarshal(key, new(struct{ Version int })); err != nil {
		return errKeystore
	}
	return errors.New("its private key is of an unsupported kind, such as DSA, RSASSA-PSS, Ed448 or a rare curve; " +
		"make one with keytool -genkeypair -keyalg RSA, or EC on P-256, P-384 or P-521, or Ed25519")
}

// parseEach returns the certificates that can be parsed, and says why each other one cannot.
func parseEach(certificates [][]byte) (parsed []*x509.Certificate, skipped []string) {
	for i, raw := range certificates {
		if c, err := x509.ParseCertificate(raw); err == nil {
			parsed = append(parsed, c)
		} else {
			skipped = append(skipped, fmt.Sprintf("certificate %.80q cannot be parsed and is skipped: %v", cmp.Or(commonName(raw), fmt.Sprint("#", i+1)), err))
		}
	}
	return parsed, skipped
}

// names is how a certificate begins.
type names struct {
	Version                                      int `asn1:"optional,explicit,tag:0"`
	Serial, Algorithm, Issuer, Validity, Subject asn1.RawValue
}

// namesOf also reads a certificate that crypto/x509 refuses. They are empty for a damaged one.
func namesOf(raw []byte) names {
	var c struct{ TBS names }
	_, _ = asn1.Unmarshal(raw, &c)
	return c.TBS
}

func commonName(raw []byte) string {
	var subject pkix.RDNSequence
	_, _ = asn1.Unmarshal(namesOf(raw).Subject.FullBytes, &subject) // it only adorns a warning
	var name pkix.Name
	name.FillFromRDNSequence(&subject)
	return name.CommonName
}

var errKeyCipher = errors.New("the key's password is wrong, or its cipher is not supported; " +
	"to convert it: openssl pkcs8 -topk8 -v2 aes-256-cbc -in KEY -out NEW")

// parsePEMKeystore takes the first private key in text, and all certificates.
func parsePEMKeystore(text []byte, password string) (tls.Certificate, error) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		switch {
		case block.Type == "ENCRYPTED PRIVATE KEY":
			key, err := decryptPKCS8(block.Bytes, password)
			if err != nil {
				return tls.Certificate{}, err
			}
			return pair(key, pemCertificates(text))
		case block.Headers["DEK-Info"] != "": // OpenSSL's format before PKCS #8
			return tls.Certificate{}, errKeyCipher
		case strings.HasSuffix(block.Type, "PRIVATE KEY"):
			return pair(block.Bytes, pemCertificates(text))
		}
	}
	return tls.Certificate{}, errors.New("holds no private key")
}

func pemCertificates(text []byte) (certificates [][]byte) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			certificates = append(certificates, block.Bytes)
		}
	}
	return certificates
}

func decryptPKCS8(der []byte, password string) ([]byte, error) {
	if password == "" {
		return nil, errors.New("the key is encrypted, and no password is set")
	}
	var sealed encryptedKey
	if _, err := asn1.Unmarshal(der, &sealed); err != nil {
		return nil, errKeystore
	}
	key, err := decrypt(sealed.Algorithm, sealed.Data, password)
	if err == nil {
		_, err = asn1.Unmarshal(key, new(pkcs8Key)) // a wrong password may yield valid padding
	}
	if err != nil {
		return nil, errKeyCipher
	}
	return key, nil
}
