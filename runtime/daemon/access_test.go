package daemon_test

import (
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"io"
	"net/http"
	"os"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/testing/idp"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/daemon"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/runtime/internal/security/certs/certstest"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

const idleAgent = "a.channels = c\na.channels.c.type = memory\na.sinks = k\na.sinks.k.type = null\na.sinks.k.channel = c\n"

// securedAgent has no broker, HTTPS, the admin alice with a password, and the reader CN=bob.
func securedAgent(t *testing.T, ca *certstest.CA) daemon.Options {
	o := options(t)
	o.Ephemeral, o.Config.HTTP, o.Config.Kafka.Configs = true, "127.0.0.1:0", ca.Configs()
	o.Config.HTTPAccess = config.HTTPAccess{TLS: true, Readers: []string{"User:CN=bob"}, TrustOwner: new(false)}
	for name, value := range map[string]string{
		"ssl.client.auth": "required", "super.users": "User:alice;User:ANONYMOUS", "sasl.enabled.mechanisms": "PLAIN",
		"listener.name.http.plain.sasl.jaas.config": `org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="right";`,
	} {
		o.Config.Kafka.Configs[name] = value
	}
	return o
}

func loggedIn(t *testing.T, server string, trust *tls.Config, password string) *admin.Client {
	t.Helper()
	c, err := admin.NewClient(server)
	if err != nil {
		t.Fatal(err)
	}
	with := admin.Credentials{TLS: trust}
	if password != "" {
		with.Authorization = func(context.Context) (string, error) {
			return "Basic " + base64.StdEncoding.EncodeToString([]byte("alice:"+password)), nil
		}
	}
	c.LogIn(with)
	return c
}

func TestASecuredAgentServesEachCallerByRoleAndAuditsIt(t *testing.T) {
	tier.Medium(t)
	ca := certstest.NewCA(t)
	o := securedAgent(t, ca)
	o.Definitions = []deploy.Definition{inline("a.conf", idleAgent)}
	d := start(t, o)
	addr, def := d.Status().Addresses["http"], inline("a.conf", idleAgent+"# again\n")
	for name, c := range map[string]struct {
		client       *admin.Client
		read, deploy error
	}{
		"an admin":              {loggedIn(t, addr, ca.Client(), "right"), nil, nil},
		"the socket":            {api(t, d), nil, nil},
		"a reader":              {loggedIn(t, addr, ca.Client(ca.Issue("bob")), ""), nil, admin.ErrForbidden},
		"a user without a role": {loggedIn(t, addr, ca.Client(ca.Issue("carol")), ""), admin.ErrForbidden, admin.ErrForbidden},
		"a wrong password":      {loggedIn(t, addr, ca.Client(), "wrong"), admin.ErrUnauthenticated, admin.ErrUnauthenticated},
		"no login":              {loggedIn(t, addr, nil, ""), admin.ErrUnauthenticated, admin.ErrUnauthenticated},
		"an expired reader":     {loggedIn(t, addr, ca.Client(ca.Issue("bob", certstest.Expired)), ""), admin.ErrUnreachable, admin.ErrUnreachable},
		"a foreign reader":      {loggedIn(t, addr, ca.Client(certstest.NewCA(t).Issue("bob")), ""), admin.ErrUnreachable, admin.ErrUnreachable},
		"an untrusted node":     {loggedIn(t, addr, certstest.NewCA(t).Client(), "right"), admin.ErrUnreachable, admin.ErrUnreachable},
	} {
		if _, err := c.client.Status(t.Context()); !errors.Is(err, c.read) {
			t.Errorf("%s reads: got %v, want %v", name, err, c.read)
		}
		if _, err := c.client.Deploy(t.Context(), def); !errors.Is(err, c.deploy) {
			t.Errorf("%s deploys: got %v, want %v", name, err, c.deploy)
		}
	}
	if r, err := loggedIn(t, addr, nil, "").Ready(t.Context()); err != nil || !r.Ready || len(r.Parts) > 0 {
		t.Errorf("a probe got %+v, %v; want ready, without the names of components", r, err)
	}
	res, err := http.Get("http://alice:right@" + addr + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	metrics, _ := io.ReadAll(res.Body)
	_ = res.Body.Close()
	for _, want := range []string{`sluice_http_failed_logins_total{node="n1"} [2-6]`, `sluice_http_denials_total{node="n1"} 5`, `sluice_audit_writable{node="n1"} 1`} {
		if !regexp.MustCompile(want).Match(metrics) {
			t.Errorf("the metrics lack %s", want)
		}
	}

	if err := stopNow(d); err != nil {
		t.Fatal(err)
	}
	path := config.AuditPath(o.Config.Dir)
	if _, err := daemon.VerifyAuditLog(path); err != nil {
		t.Error(err)
	}
	log, _ := os.ReadFile(path)
	for _, want := range []string{
		`"request":"start".*sha256:`, `"request":"load".*` + o.Definitions[0].Digest(), `"request":"stop"`,
		`"change","ok":true,"principal":"User:alice","host":"127.0.0.1".*/deploy","resource":"Topology:t","detail":"` + def.Digest(),
		`"change","ok":true,"principal":"Unix:\w+","host":"socket"`, `"denial".*"User:CN=bob".*/deploy","operation":"admin"`,
		`"login","ok":true,"principal":"User:alice"`, `"login","ok":false,"principal":"User:alice"`, `"login","ok":false.*expired`, `"login","ok":false.*untrusted`,
	} {
		if !regexp.MustCompile(want).Match(log) {
			t.Errorf("the audit log lacks %s:\n%s", want, log)
		}
	}
}

func TestKafkaClientPropertiesLogInByPasswordOrToken(t *testing.T) {
	tier.Slow(t)
	ca, key := certstest.NewCA(t), idp.NewKey("k")
	o := securedAgent(t, ca)
	for name, value := range map[string]string{
		"sasl.enabled.mechanisms": "PLAIN,OAUTHBEARER", "sasl.oauthbearer.jwks.endpoint.url": "file:" + writeFile(t, "jwks.json", string(idp.JWKS(key))),
		"sasl.oauthbearer.expected.audience": idp.Audience, "sasl.oauthbearer.expected.issuer": idp.Issuer,
	} {
		o.Config.Kafka.Configs[name] = value
	}
	addr := start(t, o).Status().Addresses["http"]
	token := func(text string) string {
		return "sasl.mechanism=OAUTHBEARER\nsasl.jaas.config=x.OAuthBearerLoginModule required;\nsasl.oauthbearer.token.endpoint.url=file:" + writeFile(t, "token", text)
	}
	for name, c := range map[string]struct {
		login string
		want  error
	}{
		"a password":       {"sasl.mechanism=SCRAM-SHA-512\nsasl.jaas.config=x.ScramLoginModule required username=alice password=right;", nil},
		"a token":          {token(key.Sign(idp.Claims("alice"))), nil},
		"another audience": {token(key.Sign(idp.Claims("alice", "aud", "web"))), admin.ErrUnauthenticated},
		"a foreign key":    {token(idp.NewKey("k").Sign(idp.Claims("alice"))), admin.ErrUnauthenticated},
		"alg none":         {token(idp.Unsigned("none", "k", idp.Claims("alice")) + "."), admin.ErrUnauthenticated},
	} {
		settings, err := clientprops.Parse("client.properties", []byte("group.id=g\nsecurity.protocol=SASL_SSL\nssl.truststore.location="+ca.CertFile+"\n"+c.login), clientprops.Producer)
		if err != nil {
			t.Fatal(err)
		}
		var with admin.Credentials
		if with.TLS, with.Authorization, err = clientprops.ForHTTP(settings); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		client, _ := admin.NewClient("https://" + addr)
		client.LogIn(with)
		if _, err := client.Status(t.Context()); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

func TestAPublicAdminAPINeedsBothTLSAndUsers(t *testing.T) {
	ca := certstest.NewCA(t)
	for name, c := range map[string]struct {
		change func(*config.Node)
		want   string
	}{
		"both":             {func(*config.Node) {}, "no such file"},
		"no TLS":           {func(c *config.Node) { c.HTTPAccess.TLS = false }, "--insecure-public"},
		"no users":         {func(c *config.Node) { c.HTTPAccess.Readers, c.Kafka.Configs = nil, ca.Configs() }, "--insecure-public"},
		"anonymous admins": {func(c *config.Node) { c.HTTPAccess.Admins = []string{"User:ANONYMOUS"} }, "--insecure-public"},
		"no way to log in": {func(c *config.Node) { c.Kafka.Configs = ca.Configs() }, "nobody could log in"},
		"no certificate":   {func(c *config.Node) { c.Kafka.Configs = nil }, "--http-tls: "},
	} {
		o := securedAgent(t, ca)
		// A file that is missing ends the start after the checks, before anything listens.
		o.Config.HTTP, o.Files = "0.0.0.0:0", []string{"missing.conf"}
		c.change(&o.Config)
		if _, err := daemon.Start(t.Context(), o); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}

func TestCredentialsForKafkaDoNotKeepTheOwnerFromANodeWithoutUsers(t *testing.T) {
	o := options(t)
	o.Ephemeral, o.Config.HTTP = true, "127.0.0.1:0"
	d := start(t, o)
	c := loggedIn(t, d.Status().Addresses["http"], certstest.NewCA(t).Client(), "for another cluster")
	if _, err := c.Deploy(t.Context(), inline("a.conf", idleAgent)); err != nil && (runtime.GOOS == "linux" || !errors.Is(err, admin.ErrForbidden)) {
		t.Error(err)
	}
	if d.Status().Audit != nil {
		t.Error("a node without users has an audit log")
	}
}
