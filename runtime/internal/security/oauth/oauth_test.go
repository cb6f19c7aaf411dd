package oauth

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/internal/testing/idp"
	"github.com/sluicehq/sluice/runtime/internal/security"
)

func props(url string, more ...string) security.Props {
	configs := map[string]string{prefix + "jwks.endpoint.url": url, prefix + "expected.audience": "other, " + idp.Audience, prefix + "expected.issuer": idp.Issuer}
	for pair := range slices.Chunk(more, 2) {
		configs["listener.name.l.oauthbearer."+prefix+pair[0]] = pair[1]
	}
	return security.Props{Configs: configs, Listener: "L"}
}

func fileURL(t testing.TB, content []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "jwks.json")
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return "file://" + path
}

func validator(t testing.TB, key *idp.Key, more ...string) *Validator {
	t.Helper()
	v, err := New(props(fileURL(t, idp.JWKS(key)), more...), nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "canary") {
		t.Errorf("got %v, want an error with %q and no secret", err, want)
	}
}

func TestAValidTokenGivesItsSubjectScopesAndExpiry(t *testing.T) {
	key, now := idp.NewKey("a"), time.Now().Unix()
	v := validator(t, key, "sub.claim.name", "azp", "scope.claim.name", "scp")
	for exp, want := range map[int64]int64{now + 60: now + 60, now - 10: now + 20} {
		for _, scopes := range []any{"read write", []string{"read", "write"}} {
			got, err := v.Validate(t.Context(), key.Sign(idp.Claims("x", "azp", "alice", "scp", scopes, "exp", exp, "nbf", now+10, "aud", []string{"web", idp.Audience})))
			if err != nil || got.Principal != "User:alice" || got.Expires.Unix() != want || !slices.Equal(got.Scopes, []string{"read", "write"}) {
				t.Errorf("got %+v, %v; want alice until %d", got, err, want)
			}
		}
	}
	v = validator(t, key, "expected.audience", "", "expected.issuer", "", "allow.unverified.audience", "true", "allow.unverified.issuer", "true")
	if _, err := v.Validate(t.Context(), key.Sign(idp.Claims("alice", "aud", nil, "iss", "anyone"))); err != nil {
		t.Errorf("with audience and issuer unverified: %v", err)
	}
}

func TestBadTokensAreRefusedWithTheirCause(t *testing.T) {
	key, now := idp.NewKey("a"), time.Now().Unix()
	v := validator(t, key)
	with := func(changes ...any) string { return key.Sign(idp.Claims("alice", changes...)) }
	good, symmetric := with(), idp.Unsigned("HS256", "a", idp.Claims("alice"))
	mac := hmac.New(sha256.New, idp.JWKS(key))
	mac.Write([]byte(symmetric))
	for token, want := range map[string]string{
		idp.Unsigned("none", "a", idp.Claims("alice")) + ".":                                 `algorithm "none" is not allowed`,
		symmetric + "." + base64.RawURLEncoding.EncodeToString(mac.Sum(nil)):                 `algorithm "HS256" is not allowed`,
		idp.Unsigned("ES256", "a", idp.Claims("root")) + good[strings.LastIndex(good, "."):]: "signature is invalid",
		idp.Unsigned("ES256", "a", idp.Claims("alice")) + ".":                                "signature is invalid",
		idp.NewKey("a").Sign(idp.Claims("alice")):                                            "signature is invalid",
		idp.NewKey("").Sign(idp.Claims("alice")):                                             "signature is invalid",
		idp.NewKey("b").Sign(idp.Claims("alice")):                                            `no usable key "b"`,

		with("aud", "web"):                      `audience is "web"`,
		with("aud", nil):                        `audience is ""`,
		with("iss", "https://evil.test"):        `issuer is "https://evil.test"`,
		with("exp", now-40):                     "expired at",
		with("exp", nil):                        "no expiry",
		with("exp", "never"):                    "claims are malformed",
		with("nbf", now+60):                     "not valid before",
		with("iat", now+60):                     "issued in the future",
		with("sub", nil):                        "is not a name",
		with("sub", "a\nb"):                     "is not a name",
		with("pad", strings.Repeat("x", 1<<16)): "the limit is 65536",
		"canary":                                "not a signed JWT",
	} {
		_, err := v.Validate(t.Context(), token)
		wantError(t, err, want)
	}
}

func TestBadSettingsStopTheStart(t *testing.T) {
	good := fileURL(t, idp.JWKS(idp.NewKey("a")))
	for want, p := range map[string]security.Props{
		"jwks.endpoint.url is not set": props(""),
		"only on loopback":             props("http://canary:canary@idp.test/jwks"),
		"want https://":                props("ftp://canary@idp.test/%zz"),
		"no such file":                 props(good + ".absent"),
		"not a regular file":           props("file:" + t.TempDir()),
		"not a JSON Web Key Set":       props(fileURL(t, []byte(`{"issuer": "canary"}`))),
		"more than 1048576 bytes":      props(fileURL(t, make([]byte, 1<<20+1))),
		"no public signing key":        props(fileURL(t, []byte(`{"keys": [{"kty": "oct", "k": "canary"}, {"kty": "RSA", "n": "AQAB", "e": "AQAB"}, {"kty": "new"}]}`))),
		"expected.audience is not set": props(good, "expected.audience", ""),
		"empty element":                props(good, "expected.audience", ","),
		"expected.issuer is not set":   props(good, "expected.issuer", " "),
		"clock.skew.seconds":           props(good, "clock.skew.seconds", "-1"),
		"runs no Java classes":         props(good, "jwt.validator.class", "com.example.Validator"),
	} {
		_, err := New(p, nil, nil)
		wantError(t, err, want)
	}
}

func TestKeysComeOnlyFromATrustedServer(t *testing.T) {
	provider := idp.Start(t, time.Hour)
	redirect := httptest.NewServer(http.RedirectHandler("/again", http.StatusFound))
	defer redirect.Close()
	try := func(url string, options map[string]string) error {
		v, err := New(props(url+"?key=canary"), options, nil)
		if err == nil {
			_, err = v.Validate(t.Context(), provider.Sign(idp.Claims("alice")))
		}
		return err
	}
	if err := try(provider.JWKSURL, map[string]string{"ssl.truststore.location": provider.Truststore}); err != nil {
		t.Error(err)
	}
	wantError(t, try(provider.JWKSURL, nil), "certificate")
	wantError(t, try(provider.JWKSURL, map[string]string{"ssl.endpoint.identification.algorithm": ""}), "not supported")
	wantError(t, try(redirect.URL, nil), "answered 302")
}

func TestKeysAreCachedRotatedAndKeptThroughAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		published, fetches := idp.JWKS(idp.NewKey("a")), 0
		publish := func(jwks []byte) { mu.Lock(); published = jwks; mu.Unlock() }
		s := &keySet{refresh: time.Hour, minBackoff: time.Second, maxBackoff: 10 * time.Second, log: slog.New(slog.DiscardHandler)}
		s.fetch = func(ctx context.Context) ([]byte, error) {
			mu.Lock()
			jwks := published
			fetches++
			mu.Unlock()
			if jwks == nil {
				<-ctx.Done()
				return nil, errors.New("no answer")
			}
			return jwks, nil
		}
		expect := func(when, id string, found bool, wantFetches int) {
			t.Helper()
			var logins sync.WaitGroup
			for range 20 {
				logins.Go(func() {
					if _, err := s.find(t.Context(), id); (err == nil) != found {
						t.Errorf("%s: key %s: %v; want found: %v", when, id, err, found)
					}
				})
			}
			logins.Wait()
			synctest.Wait()
			mu.Lock()
			defer mu.Unlock()
			if fetches != wantFetches {
				t.Fatalf("%s: %d fetches, want %d", when, fetches, wantFetches)
			}
		}
		expect("at first", "a", true, 1)
		publish(idp.JWKS(idp.NewKey("a"), idp.NewKey("b")))
		expect("just after a fetch", "b", false, 1)
		time.Sleep(unknownKeyInterval)
		expect("a known key", "a", true, 1)
		expect("a new key", "b", true, 2)

		publish(idp.JWKS(idp.NewKey("b")))
		time.Sleep(time.Hour)
		expect("a withdrawn key", "a", false, 3)

		publish(nil)
		time.Sleep(time.Hour)
		expect("as an outage begins", "b", true, 4)
		expect("within the backoff", "c", false, 4)
		time.Sleep(time.Second)
		before := time.Now()
		if expect("during the outage", "b", true, 5); time.Since(before) != 0 {
			t.Error("a known key waited for a provider that is down")
		}
		time.Sleep(time.Minute)
		publish(idp.JWKS(idp.NewKey("c")))
		expect("after the outage", "c", true, 6)
	})
}

func FuzzValidate(f *testing.F) {
	key := idp.NewKey("a")
	v := validator(f, key)
	f.Add(idp.NewKey("a").Sign(idp.Claims("alice")))
	f.Add(idp.Unsigned("none", "a", idp.Claims("alice")) + ".")
	f.Add(string(idp.JWKS(key)))
	f.Add(`{"alg":"ES256","kid":"a","crit":["b64"],"b64":false,"jwk":{"kty":"OKP","crv":"Ed25519","x":"AA"},"x5c":["AA"]}`)
	f.Fuzz(func(t *testing.T, input string) {
		_, _, _ = parseKeys([]byte(input))
		for _, token := range []string{input, fmt.Sprintf("%s.e30.AAAA", base64.RawURLEncoding.EncodeToString([]byte(input)))} {
			if got, err := v.Validate(t.Context(), token); err == nil {
				t.Fatalf("a token without the key was accepted as %s", got.Principal)
			}
		}
	})
}
