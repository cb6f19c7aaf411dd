package keystores

import (
	"crypto/x509"
	"encoding/asn1"
	"math/big"

	"software.sslmate.com/src/go-pkcs12"
)

// openPKCS12 reads a PKCS12 file with decode, which uses go-pkcs12. What that refuses is
// left to readPKCS12, which also words the errors. As of v0.8.0 the library refuses:
//
//   - a keystore with several keys;
//   - a truststore that holds a key, or certificates without Java's trust attribute, as
//     openssl pkcs12 -nokeys writes them;
//   - a file with a password but no MAC, or whose MAC has another password;
//   - a key or a certificate that crypto/x509 cannot parse;
//   - SHA-384, in the MAC or in the key derivation.
//
// It exports no decryption of single bags, so readPKCS12 needs its own ciphers.
func openPKCS12(text []byte, password string, decode func([]byte, string) (pkcs12Entries, error)) (pkcs12Entries, error) {
	if !tooManyIterations(text, 0) {
		if e, err := decode(text, password); err == nil {
			return e, nil
		}
	}
	return readPKCS12(text, password)
}

func decodeKeystore(text []byte, password string) (e pkcs12Entries, err error) {
	key, first, others, err := pkcs12.DecodeChain(text, password)
	if err != nil {
		return e, err
	}
	e.certificates = rawOf(append([]*x509.Certificate{first}, others...))
	der, err := x509.MarshalPKCS8PrivateKey(key)
	e.keys = [][]byte{der}
	return e, err
}

func decodeTruststore(text []byte, password string) (pkcs12Entries, error) {
	certificates, err := pkcs12.DecodeTrustStore(text, password)
	return pkcs12Entries{certificates: rawOf(certificates)}, err
}

func rawOf(certificates []*x509.Certificate) (raw [][]byte) {
	for _, c := range certificates {
		raw = append(raw, c.Raw)
	}
	return raw
}

// nestingMax is twice as deep as the deepest iteration count in a PKCS12 file.
const nestingMax = 32

// tooManyIterations reports whether the unencrypted DER in text has an iteration count
// above iterationsMax; the library has no limit. In the parameters of every MAC and key
// derivation the count is an INTEGER that follows the salt, an OCTET STRING.
func tooManyIterations(text []byte, depth int) bool {
	for afterSalt := false; len(text) > 0 && depth < nestingMax; {
		var v asn1.RawValue
		var err error
		if text, err = asn1.Unmarshal(text, &v); err != nil {
			return false // not DER: a salt or ciphertext
		}
		if afterSalt && v.Tag == asn1.TagInteger && new(big.Int).SetBytes(v.Bytes).Cmp(big.NewInt(iterationsMax)) > 0 {
			return true
		}
		afterSalt = v.Tag == asn1.TagOctetString
		if (v.IsCompound || afterSalt) && tooManyIterations(v.Bytes, depth+1) {
			return true
		}
	}
	return false
}
