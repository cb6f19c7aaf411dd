// Package idp is an OAuth identity provider for tests. It signs with the standard library
// alone, so that it is independent of the JWT library under test.
package idp

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"
)

// What the provider puts into its tokens, and the secret of every client.
const (
	Issuer   = "https://idp.test"
	Audience = "kafka"
	Secret   = "canary-client-secret"
)

// Key signs tokens with ES256.
type Key struct {
	ID      string
	private *ecdsa.PrivateKey
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// NewKey makes a key.
func NewKey(id string) *Key { return &Key{id, must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))} }

var encode = base64.RawURLEncoding.EncodeToString

// JWKS publishes keys.
func JWKS(keys ...*Key) []byte {
	set := []map[string]string{}
	for _, k := range keys {
		point := must(k.private.PublicKey.Bytes())
		set = append(set, map[string]string{"kty": "EC", "crv": "P-256", "use": "sig", "kid": k.ID, "x": encode(point[1:33]), "y": encode(point[33:])})
	}
	return must(json.Marshal(map[string]any{"keys": set}))
}

// Claims are valid for an hour, after pairs of name and value have changed them. nil removes one.
func Claims(subject string, changes ...any) map[string]any {
	now := time.Now().Unix()
	claims := map[string]any{"sub": subject, "iss": Issuer, "aud": Audience, "iat": now, "exp": now + 3600}
	for i := 0; i < len(changes); i += 2 {
		if claims[changes[i].(string)] = changes[i+1]; changes[i+1] == nil {
			delete(claims, changes[i].(string))
		}
	}
	return claims
}

// Unsigned is a token up to its second dot, which it lacks.
func Unsigned(algorithm, keyID string, claims map[string]any) string {
	return encode(must(json.Marshal(map[string]string{"alg": algorithm, "kid": keyID}))) + "." + encode(must(json.Marshal(claims)))
}

// Sign makes a token.
func (k *Key) Sign(claims map[string]any) string {
	text := Unsigned("ES256", k.ID, claims)
	sum := sha256.Sum256([]byte(text))
	r, s, err := ecdsa.Sign(rand.Reader, k.private, sum[:])
	signature := make([]byte, 64)
	must(r, err).FillBytes(signature[:32])
	s.FillBytes(signature[32:])
	return text + "." + encode(signature)
}

// Provider serves a JWKS and the client credentials grant over HTTPS on loopback.
type Provider struct {
	*Key
	JWKSURL, TokenURL string
	Truststore        string       // a PEM file
	Issued            atomic.Int64 // tokens
	Down              atomic.Bool  // answer 503
}

// Start runs a provider until the test ends. A token's subject is the client's ID, and its
// scope the one asked for.
func Start(t testing.TB, lifetime time.Duration) *Provider {
	t.Helper()
	p := &Provider{Key: NewKey("first"), Truststore: filepath.Join(t.TempDir(), "idp.pem")}
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		client, secret, _ := r.BasicAuth()
		switch {
		case p.Down.Load():
			w.WriteHeader(http.StatusServiceUnavailable)
		case r.URL.Path == "/jwks":
			_, _ = w.Write(JWKS(p.Key))
		case secret != Secret || r.PostFormValue("grant_type") != "client_credentials":
			http.Error(w, fmt.Sprintf(`{"error": "invalid_client", "error_description": "wrong secret %s"}`, secret), http.StatusUnauthorized)
		default:
			p.Issued.Add(1)
			token := p.Sign(Claims(client, "exp", time.Now().Add(lifetime).Unix(), "scope", "default "+r.PostFormValue("scope")))
			_ = json.NewEncoder(w).Encode(map[string]any{"access_token": token, "token_type": "Bearer"})
		}
	}))
	t.Cleanup(server.Close)
	p.JWKSURL, p.TokenURL = server.URL+"/jwks", server.URL+"/token"
	if err := os.WriteFile(p.Truststore, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	return p
}
