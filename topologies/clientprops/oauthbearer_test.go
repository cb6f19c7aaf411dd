package clientprops

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/sluicehq/sluice/internal/testing/idp"
)

// saslOf builds the mechanism of a JAAS entry and NAME=VALUE settings.
func saslOf(t *testing.T, mechanism, entry string, more ...string) (sasl.Mechanism, error) {
	t.Helper()
	settings := []Setting{{Name: "security.protocol", Value: "SASL_PLAINTEXT"}, {Name: "sasl.mechanism", Value: mechanism}, {Name: "sasl.jaas.config", Value: entry + ";"}}
	for _, setting := range more {
		name, value, _ := strings.Cut(setting, "=")
		settings = append(settings, Setting{Name: name, Value: value})
	}
	c, err := Read(Producer, settings)
	if err != nil {
		return nil, err
	}
	if len(c.Remarks) > 0 {
		t.Errorf("remarks: %q", c.Remarks)
	}
	client, err := kgo.NewClient(append(c.Options, kgo.DisableClientMetrics())...)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	return client.OptValue(kgo.SASL).([]sasl.Mechanism)[0], nil
}

const bearerModule = oauthPackage + "OAuthBearerLoginModule required "

func firstMessage(t *testing.T, options string, more ...string) (string, error) {
	t.Helper()
	m, err := saslOf(t, "OAUTHBEARER", bearerModule+options, more...)
	if err != nil {
		return "", err
	}
	_, message, err := m.Authenticate(t.Context(), "")
	return string(message), err
}

func TestTokensComeFromTheProviderOrAFile(t *testing.T) {
	p := idp.Start(t, time.Hour)
	trust, file := fmt.Sprintf("ssl.truststore.location=%q ", p.Truststore), filepath.Join(t.TempDir(), "token")
	for _, settings := range [][]string{
		{`clientId="alice" clientSecret="` + idp.Secret + `"`, "sasl.login.callback.handler.class=" + oauthPackage + "OAuthBearerLoginCallbackHandler"},
		{`clientSecret="old"`, oauthPrefix + "client.credentials.client.id=alice", oauthPrefix + "client.credentials.client.secret=" + idp.Secret},
	} {
		message, err := firstMessage(t, trust+`extension_pool="a b" `+settings[0], append(settings[1:], tokenURL+"="+p.TokenURL)...)
		if err != nil || !strings.HasPrefix(message, "n,,\x01auth=Bearer eyJ") || !strings.HasSuffix(message, "\x01pool=a b\x01\x01") {
			t.Errorf("with %q: got %q, %v", settings, message, err)
		}
	}
	_, err := firstMessage(t, trust+`clientId="alice" clientSecret="hunter2"`, tokenURL+"="+p.TokenURL)
	if err == nil || !strings.Contains(err.Error(), "401 Unauthorized (invalid_client)") || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("with a wrong secret: %v", err)
	}
	good := p.Sign(idp.Claims("alice"))
	for content, want := range map[string]string{good + "\n": "Bearer " + good + "\x01", "hunter2": "does not hold a JWT", p.Sign(idp.Claims("alice", "exp", 1)): "expired at 1970"} {
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(firstMessage(t, "", tokenURL+"=file://"+file)); !strings.Contains(got, want) || strings.Contains(got, "hunter2") {
			t.Errorf("with the file %q: got %q, want %q", content, got, want)
		}
	}
}

func TestKerberosAndOAuthSettingsThatCannotWorkAreRefused(t *testing.T) {
	const krb5, url = "com.sun.security.auth.module.Krb5LoginModule required ", tokenURL + "=https://127.0.0.1/token"
	for want, c := range map[string][]string{
		"needs sasl.kerberos.service.name": {"GSSAPI", krb5 + "useTicketCache=true"},
		"set sasl.mechanism":               {"", `org.apache.kafka.common.security.plain.PlainLoginModule required password="hunter2"`},
		"not a Kerberos principal":         {"GSSAPI", krb5 + `useTicketCache=true serviceName=kafka principal="a@"`},
		"unsigned development tokens":      {"OAUTHBEARER", bearerModule + "unsecuredLoginStringClaim_sub=alice"},
		"clientId and clientSecret":        {"OAUTHBEARER", bearerModule + "clientSecret=hunter2", url},
		"only on loopback":                 {"OAUTHBEARER", bearerModule, tokenURL + "=http://a:hunter2@idp.test/"},
		"runs no Java classes":             {"OAUTHBEARER", bearerModule, url, "sasl.login.callback.handler.class=com.example.Handler"},
		"assertions are not supported":     {"OAUTHBEARER", bearerModule, url, oauthPrefix + "assertion.file=/a"},
		"extension_NAME":                   {"OAUTHBEARER", bearerModule + "extension_auth=hunter2", url},
		"want 0.5 to 1.0":                  {"OAUTHBEARER", bearerModule, url, "sasl.login.refresh.window.factor=NaN"},
		"want 1 to 3600000":                {"OAUTHBEARER", bearerModule, url, "sasl.login.read.timeout.ms=soon"},
	} {
		if _, err := saslOf(t, c[0], c[1], c[2:]...); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("with %q: got %v, want %s", c, err, want)
		}
	}
}

func TestATokenIsReplacedInTimeAndOutlivesAShortOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cache, err := new(Client).tokenCache()
		if err != nil {
			t.Fatal(err)
		}
		var fetches int
		var outage error
		cache.fetch = func(context.Context) (string, time.Time, error) {
			fetches++
			return fmt.Sprint("token", fetches), time.Now().Add(100 * time.Second), outage
		}
		expect := func(after time.Duration, want string, wantFetches int) {
			t.Helper()
			time.Sleep(after)
			if got, _ := cache.get(t.Context()); got != want || fetches != wantFetches {
				t.Fatalf("got %q after %d fetches, want %q after %d", got, fetches, want, wantFetches)
			}
		}
		expect(0, "token1", 1)
		expect(79*time.Second, "token1", 1)
		expect(time.Second, "token2", 2)

		if done, response, err := (&bearerSession{tokens: cache}).Challenge([]byte(`{"status":"invalid_token"}`)); done || string(response) != "\x01" || err != nil {
			t.Fatalf("the answer to an error challenge: %v, %q, %v", done, response, err)
		}
		expect(0, "token2", 2)
		expect(refusedTokenPause, "token3", 3)

		outage = errors.New("down")
		expect(80*time.Second, "token3", 4)
		expect(0, "token3", 4)
		expect(20*time.Second, "", 5)
		outage = nil
		expect(time.Second, "token6", 6)
	})
}
