package oauth

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"math/big"
	"strings"
	"testing"
)

func TestAKeyCountsHoweverItsNumbersAreWritten(t *testing.T) {
	ec, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	point, _ := ec.PublicKey.Bytes()
	certificate, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, ec.Public(), ec)
	if err != nil {
		t.Fatal(err)
	}
	modulus := []byte(strings.Repeat("\xfb", 256))
	wide, padded := &rsa.PublicKey{N: new(big.Int).SetBytes(modulus), E: 65537}, base64.StdEncoding.EncodeToString
	rsaWith := func(more string) string {
		return fmt.Sprintf(`"kty":"RSA","e":"AAEAAQ==","n":%q,%s`, padded(append([]byte{0}, modulus...)), more)
	}
	ecWith := func(x, y []byte) string {
		return fmt.Sprintf(`"kty":"EC","crv":"P-256","x":%q,"y":%q`, padded(append([]byte{0}, x...)), padded(y))
	}
	for members, want := range map[string]any{
		rsaWith(`"x5t":"0a:1b","x5c":["junk"],"x5u":"%"`):         wide,
		ecWith(point[1:33], point[33:]):                           ec.Public(),
		fmt.Sprintf(`"kty":"EC","x5c":[%q]`, padded(certificate)): ec.Public(),
		ecWith(point[33:], point[1:33]):                           "malformed",
		rsaWith(`"use":"tls"`):                                    "not sig",
		rsaWith(`"alg":"HS256"`):                                  "not an allowed",
		rsaWith(`"d":"AQAB"`):                                     "private part",
		`"kty":"EC","crv":"secp256k1","x":"AQAB"`:                 "not supported",
		`"kty":7`: "not a string",
	} {
		keys, skipped, err := parseKeys([]byte(`{"keys":[{"use":"enc"},{"kid":"k",` + members + `}]}`))
		why, isSkipped := want.(string)
		switch {
		case err != nil || len(keys)+len(skipped) != 1:
			t.Errorf("%.60s: got %v, %q, %v", members, keys, skipped, err)
		case isSkipped && !strings.Contains(fmt.Sprint(skipped), why):
			t.Errorf("%.60s: skipped %q, want %q", members, skipped, why)
		case !isSkipped && (len(keys) == 0 || !want.(interface{ Equal(crypto.PublicKey) bool }).Equal(keys[0].Key)):
			t.Errorf("%.60s: not the key: %q", members, skipped)
		}
	}
}
