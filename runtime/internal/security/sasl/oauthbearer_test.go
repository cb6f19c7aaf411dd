package sasl

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/testing/idp"
	"github.com/sluicehq/sluice/runtime/internal/security"
)

func bearerListener(t *testing.T, key *idp.Key, more ...string) (*Listener, error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "jwks.json")
	if err := os.WriteFile(path, idp.JWKS(key), 0o600); err != nil {
		t.Fatal(err)
	}
	configs := map[string]string{"sasl.enabled.mechanisms": "OAUTHBEARER", "sasl.oauthbearer.jwks.endpoint.url": "file:" + path,
		"sasl.oauthbearer.expected.audience": idp.Audience, "sasl.oauthbearer.expected.issuer": idp.Issuer}
	for pair := range slices.Chunk(more, 2) {
		configs["listener.name.l.oauthbearer."+pair[0]] = pair[1]
	}
	return Node{}.Listener(security.Props{Configs: configs, Listener: "L"})
}

func TestOAuthBearerLogins(t *testing.T) {
	key, expires := idp.NewKey("a"), time.Now().Add(time.Minute).Unix()
	l, err := bearerListener(t, key, "sasl.server.callback.handler.class", "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler")
	if err != nil {
		t.Fatal(err)
	}
	tokens := strings.NewReplacer("|", "\x01", "GOOD", key.Sign(idp.Claims("a,b", "exp", expires)), "FOREIGN", key.Sign(idp.Claims("a,b", "aud", "web")))
	for _, c := range []struct{ message, reply, err string }{
		{"n,,|auth=Bearer GOOD||", "", ""},
		{"n,a=a=2Cb,|host=h|auth=bearer  GOOD|logicalCluster=x y||", "", ""},
		{"n,a=root,|auth=Bearer GOOD||", "", "not the token's subject"},
		{"n,,|auth=Bearer FOREIGN||", invalidToken, "audience"},
		{"n,,|auth=Bearer GOOD|", "", "malformed"},
		{"p=tls-unique,,|auth=Bearer GOOD||", "", "malformed"},
		{"n,,|auth=Basic GOOD||", "", "no bearer token"},
		{"n,,||", "", "no bearer token"},
		{"n,,|auth=Bearer FOREIGN|auth=Bearer GOOD||", "", "two tokens"},
		{"n,,|auth=Bearer GOOD|a1=x||", "", "malformed SASL extension"},
		{"n,,|auth=Bearer GOOD|" + strings.Repeat("a=x|", maxExtensions+1) + "|", "", "more than 64"},
	} {
		e := l.Offers[0].Start()
		reply, done, err := e.Step(t.Context(), []byte(tokens.Replace(c.message)))
		if len(reply) > 0 && err == nil {
			if _, done, err = e.Step(t.Context(), []byte{1}); err != Refusal(e) {
				t.Errorf("%s: the exchange ended with %v, but its refusal is %v", c.message, err, Refusal(e))
			}
		}
		if string(reply) != c.reply || done != (c.err == "") || (err == nil) != done || err != nil && (!strings.Contains(err.Error(), c.err) || strings.Contains(err.Error(), "eyJ")) {
			t.Errorf("%s: got %q, done %v, %v; want %q, %s", c.message, reply, done, err, c.reply, c.err)
		}
		if got := e.Identity(); done && (got.Principal != "User:a,b" || got.Expires.Unix() != expires) {
			t.Errorf("%s: logged in as %+v", c.message, got)
		}
		if _, done, _ := e.Step(t.Context(), []byte(tokens.Replace("n,,|auth=Bearer GOOD||"))); done {
			t.Errorf("%s: a second token was taken in the same exchange", c.message)
		}
	}
}

func TestKafkasValidatorOfUnsignedTokensIsRefused(t *testing.T) {
	const stock = "org.apache.kafka.common.security.oauthbearer."
	for want, setting := range map[string][]string{
		"anyone can be any user": {"sasl.oauthbearer.jwks.endpoint.url", ""},
		"unsecuredValidator*":    {"sasl.jaas.config", stock + "OAuthBearerLoginModule required unsecuredValidatorRequiredScope=x;"},
		"or no value":            {"sasl.server.callback.handler.class", stock + "internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler"},
	} {
		if _, err := bearerListener(t, idp.NewKey("a"), setting...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("with %s: got %v, want %s", setting, err, want)
		}
	}
}

func FuzzBearerMessage(f *testing.F) {
	f.Add("n,a=x=2C,\x01auth=Bearer a.b.c\x01k=v\x01\x01")
	f.Fuzz(func(t *testing.T, message string) {
		if _, token, err := parseBearerMessage(message); err == nil && (token == "" || strings.Contains(token, "\x01") || !strings.Contains(message, " "+token+"\x01")) {
			t.Fatalf("got the token %q", token)
		}
	})
}
