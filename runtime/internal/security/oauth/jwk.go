package oauth

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strings"

	"github.com/go-jose/go-jose/v4"

	"github.com/sluicehq/sluice/internal/text/textfile"
)

// jwk has the members of a JSON Web Key that matter for verifying. go-jose would also refuse
// a key for a malformed thumbprint or certificate, for padding, or for leading zeros that are
// missing or surplus, all of which providers publish and Kafka takes.
type jwk struct {
	Kty, Kid, Use, Alg string
	N, E, Crv, X, Y    string
	D, X5c             json.RawMessage
}

// parseKeys skips the keys that cannot or must not verify a signature, as RFC 7517 asks. It
// says why, except of keys for encryption.
func parseKeys(text []byte) (keys []jose.JSONWebKey, skipped []string, err error) {
	var set struct{ Keys []json.RawMessage }
	if json.Unmarshal(textfile.Clean(text), &set) != nil || set.Keys == nil {
		return nil, nil, errors.New(`not a JSON Web Key Set: want {"keys": [...]}, which the provider's jwks_uri serves`)
	}
	if len(set.Keys) > maxKeys {
		return nil, nil, fmt.Errorf("the JWKS has %d keys; the limit is %d", len(set.Keys), maxKeys)
	}
	for i, raw := range set.Keys {
		var k jwk
		var public any
		if err = json.Unmarshal(raw, &k); err != nil {
			err = errors.New("a member is not a string")
		} else {
			public, err = k.public()
		}
		switch {
		case k.Use == "enc":
		case err != nil:
			skipped = append(skipped, fmt.Sprintf("key %d (kid %.64q): %v", i+1, k.Kid, err))
		default:
			keys = append(keys, jose.JSONWebKey{Key: public, KeyID: k.Kid, Algorithm: k.Alg})
		}
	}
	return keys, skipped, nil
}

func (k jwk) public() (any, error) {
	switch {
	case k.Use != "" && k.Use != "sig":
		return nil, fmt.Errorf("its use is %.16q, not sig", k.Use)
	case k.Alg != "" && !slices.Contains(algorithms, jose.SignatureAlgorithm(k.Alg)):
		return nil, fmt.Errorf("its alg %.16q is not an allowed signature algorithm", k.Alg)
	case len(k.D) > 0 && string(k.D) != "null":
		return nil, errors.New("its private part is published, so anyone could sign with it")
	}
	key, err := k.decode()
	switch public := key.(type) {
	case *rsa.PublicKey:
		if bits := public.N.BitLen(); bits < minRSABits || bits > maxRSABits {
			return nil, fmt.Errorf("it has %d bits; want %d to %d", bits, minRSABits, maxRSABits)
		}
	case *ecdsa.PublicKey, ed25519.PublicKey:
	default:
		if err == nil {
			err = fmt.Errorf("the type %.16q %.16q is not supported", k.Kty, k.Crv)
		}
	}
	return key, err
}

var (
	curves    = map[string]elliptic.Curve{"P-256": elliptic.P256(), "P-384": elliptic.P384(), "P-521": elliptic.P521()}
	errNumber = errors.New("n, e, x or y is missing or malformed")
)

// decode returns nil for a type that it does not know.
func (k jwk) decode() (any, error) {
	switch curve := curves[k.Crv]; {
	case k.N == "" && k.X == "" && k.X5c != nil:
		var chain []string
		if json.Unmarshal(k.X5c, &chain) != nil || len(chain) == 0 {
			return nil, errors.New("x5c is not a list of certificates")
		}
		certificate, err := x509.ParseCertificate(anyBase64(chain[0]))
		if err != nil {
			return nil, fmt.Errorf("x5c: %w", err)
		}
		return certificate.PublicKey, nil
	case k.Kty == "RSA":
		n, e := number(k.N), number(k.E)
		if n.Sign() == 0 || e.BitLen() < 2 || e.BitLen() > 31 {
			return nil, errNumber
		}
		return &rsa.PublicKey{N: n, E: int(e.Int64())}, nil
	case k.Kty == "EC" && curve != nil:
		x, y, size := number(k.X), number(k.Y), (curve.Params().BitSize+7)/8
		if max(x.BitLen(), y.BitLen()) > 8*size {
			return nil, errNumber
		}
		key, err := ecdsa.ParseUncompressedPublicKey(curve, slices.Concat([]byte{4}, x.FillBytes(make([]byte, size)), y.FillBytes(make([]byte, size))))
		if err != nil {
			return nil, errNumber
		}
		return key, nil
	case k.Kty == "OKP" && k.Crv == "Ed25519":
		// go-jose's checks of the point apply.
		var key jose.JSONWebKey
		if key.UnmarshalJSON(fmt.Appendf(nil, `{"kty":"OKP","crv":"Ed25519","x":%q}`, base64.RawURLEncoding.EncodeToString(anyBase64(k.X)))) != nil {
			return nil, errNumber
		}
		return key.Key, nil
	}
	return nil, nil
}

func number(text string) *big.Int { return new(big.Int).SetBytes(anyBase64(text)) }

var toBase64URL = strings.NewReplacer("+", "-", "/", "_", "=", "", " ", "", "\t", "")

// anyBase64 takes both alphabets, with or without padding and white space. It returns nil for other text.
func anyBase64(text string) []byte {
	b, err := base64.RawURLEncoding.DecodeString(toBase64URL.Replace(text))
	if err != nil {
		return nil
	}
	return b
}
