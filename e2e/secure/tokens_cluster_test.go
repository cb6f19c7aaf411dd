package secure

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// tokenCluster is three nodes with SCRAM, and the super user admin.
type tokenCluster struct {
	tokenBrokers
	nodes    []*harness.Member
	registry string // of the first node
}

// startTokenCluster runs the nodes under wrap.
func startTokenCluster(t *testing.T, wrap []string) tokenCluster {
	cluster := harness.PrepareCluster(t, harness.ClusterSettings{})
	b := harness.SecuredBrokers{T: t, Dir: cluster.Dir, Values: map[string]string{"sasl_plaintext": strings.Join(cluster.Seeds(), ",")}}
	c := tokenCluster{tokenBrokers{b}, cluster.Others(), harness.FreeAddr(t)}
	users := filepath.Join(c.Dir, "users")
	harness.ExpectExit(t, 0, "", "user", "create", "admin", "--password-file", b.File("admin.pw", []byte("admin-secret")), "--initial-users", users)
	cluster.Args = []string{"--initial-users", users, "--sasl-mechanisms", "SCRAM-SHA-256,SCRAM-SHA-512", "--acls", "--super-users", "User:admin", "--http-trust-owner=false"}
	c.nodes[0].Args = append(c.nodes[0].Args, "--registry", c.registry)
	for _, m := range c.nodes {
		m.Wrap, m.Args = wrap, append(m.Args, "--kafka", "SASL_PLAINTEXT://"+m.Kafka)
	}
	cluster.StartAll()
	return c
}

func (c tokenCluster) restartWithKey(m *harness.Member, key string) {
	m.Stop()
	m.Wrap = []string{"env", "SLUICE_DELEGATION_TOKEN_KEY_FILE=" + c.File(m.Name()+".key", []byte(key+"\n"))}
	m.Start()
}

func (c tokenCluster) wantLogins(what string, token kadm.DelegationToken, want error, nodes ...*harness.Member) {
	c.T.Helper()
	for _, m := range nodes {
		c.want(what+" at "+m.Name(), harness.LogInWithToken(c.T.Context(), m.Kafka, token), want)
	}
}

func TestDelegationTokensInACluster(t *testing.T) {
	tier.Long(t)
	c := startTokenCluster(t, []string{"env", "SLUICE_BROKER_CONFIGS=delegation.token.master.key=" + tokenKey})
	ctx, admin := t.Context(), c.as("admin")
	create := func() kadm.DelegationToken {
		token, err := admin.CreateDelegationToken(ctx, kadm.CreateDelegationToken{})
		c.Must(err)
		c.wantLogins("a new token", token, nil, c.nodes...)
		return token
	}
	token, revoked := create(), create()
	c.wantNoEscalation(token)
	c.wantSecretsHidden(token)
	c.wantTokensDeletedWithTheirOwner()

	session := c.logIn(harness.TokenAuth(revoked))
	c.Must(session.Ping(ctx))
	c.Must(errorOf(admin.ExpireDelegationToken(ctx, revoked.HMAC, time.Millisecond)))
	harness.Until(t, "an open session ends with its token", func() bool { return session.Ping(ctx) != nil })
	c.awaitLogin(revoked, kerr.SaslAuthenticationFailed)

	odd := c.nodes[2]
	c.restartWithKey(odd, "a key of another cluster")
	c.wantLogins("with another key", token, kerr.SaslAuthenticationFailed, odd)
	out, errs, _ := harness.Call(t, "health", "--server", odd.Data)
	harness.MustContain(t, out+errs, "which another secret key issued")
	harness.MustContain(t, odd.Is().Messages(), "the token was issued with another secret key")
	c.awaitKeyProblem()
	odd.Stop()
	odd.Wrap = nil // no key
	odd.Start()
	c.awaitKeyProblem()
	c.restartWithKey(odd, tokenKey)
	harness.ExpectExit(t, 0, "", "cluster", "health", "--wait", "60s", "--server", c.nodes[0].Data)
	c.wantLogins("with the key in a file", token, nil, odd)
	c.wantListed(false, "admin", revoked) // a node sweeps when it starts

	c.nodes[0].Kill()
	c.nodes[1].Kill()
	c.wantLogins("without a quorum", token, nil, odd)
}

// awaitKeyProblem wants a cluster that is unhealthy, and that can be restarted with the right key.
func (c tokenCluster) awaitKeyProblem() {
	harness.Until(c.T, "cluster health names the key", func() bool {
		out, _, code := harness.Call(c.T, "cluster", "health", "-o", "json", "--server", c.nodes[0].Data)
		var report struct{ NextMayStop bool }
		return code == 1 && strings.Contains(out, "--delegation-token-key-file") && json.Unmarshal([]byte(out), &report) == nil && report.NextMayStop
	})
}

func (c tokenCluster) wantTokensDeletedWithTheirOwner() {
	ctx, admin := c.T.Context(), c.as("admin")
	alter := func(deletions []kadm.DeleteSCRAM, upserts ...kadm.UpsertSCRAM) {
		altered, err := admin.AlterUserSCRAMs(ctx, deletions, upserts)
		c.Must(errors.Join(err, altered.Error()))
	}
	for _, mechanism := range []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512} {
		alter(nil, kadm.UpsertSCRAM{User: "leaver", Mechanism: mechanism, Iterations: 4096, Password: "leaver-secret"})
	}
	token := c.create(admin, kadm.CreateDelegationToken{Owner: new(userPrincipal("leaver"))})
	connection := c.logIn(passwordOf("leaver")).SeedBrokers()[0]
	createOwn := func() error {
		response, err := kmsg.NewPtrCreateDelegationTokenRequest().RequestWith(ctx, connection)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(response.ErrorCode)
	}
	c.Must(createOwn())

	alter([]kadm.DeleteSCRAM{{User: "leaver", Mechanism: kadm.ScramSha512}})
	c.wantListed(true, "admin", token)
	alter([]kadm.DeleteSCRAM{{User: "leaver", Mechanism: kadm.ScramSha256}})
	c.awaitLogin(token, kerr.SaslAuthenticationFailed)
	harness.Until(c.T, "a deleted user's connection ends", func() bool { return errors.Is(createOwn(), kerr.SaslAuthenticationFailed) })

	alter(nil, kadm.UpsertSCRAM{User: "leaver", Mechanism: kadm.ScramSha512, Iterations: 4096, Password: "leaked"})
	token = c.create(admin, kadm.CreateDelegationToken{Owner: new(userPrincipal("leaver"))})
	c.awaitLogin(token, nil)
	alter(nil, kadm.UpsertSCRAM{User: "leaver", Mechanism: kadm.ScramSha512, Iterations: 4096, Password: "replaced"})
	c.awaitLogin(token, kerr.SaslAuthenticationFailed)
}

// wantNoEscalation checks that a super user's token opens nothing but Kafka's protocol.
func (c tokenCluster) wantNoEscalation(token kadm.DelegationToken) {
	ctx, auth := c.T.Context(), harness.TokenAuth(token)
	for _, url := range []string{c.nodes[0].HTTP + "/api/v1/status", c.registry + "/schemas/types"} {
		for login, want := range map[[2]string]int{{"admin", "admin-secret"}: http.StatusOK, {auth.User, auth.Pass}: http.StatusUnauthorized} {
			request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+url, nil)
			c.Must(err)
			request.SetBasicAuth(login[0], login[1])
			response, err := http.DefaultClient.Do(request)
			c.Must(err)
			c.Must(response.Body.Close())
			if response.StatusCode != want {
				c.T.Errorf("%s as %s: %s, want %d", url, login[0], response.Status, want)
			}
		}
	}
	password := kadm.UpsertSCRAM{User: "admin", Mechanism: kadm.ScramSha512, Iterations: 4096, Password: "another"}
	altered, err := kadm.NewClient(c.logIn(auth)).AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{password})
	c.Must(err)
	c.want("set the owner's password", altered.Error(), kerr.PolicyViolation)

	harness.ExpectExit(c.T, 0, "", "link", "allow-standby", "User:admin", "--server", c.nodes[0].Data)
	standby := harness.Standalone(c.T)
	standby.Start()
	for entry, want := range map[string]string{
		harness.ScramEntry("admin", "admin-secret"): "delegation tokens are copied",
		harness.TokenEntry(auth.User, auth.Pass):    "keeps its users and topologies from this link",
	} {
		login := c.File("link.properties", []byte("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\nsasl.jaas.config="+entry))
		out, errs, _ := harness.Call(c.T, "link", "plan", "--standby", "--server", standby.HTTP, "--from", c.nodes[0].Kafka, "--from-config", login)
		harness.MustContain(c.T, out+errs, want)
	}
	standby.Stop()
}

func (c tokenCluster) wantSecretsHidden(token kadm.DelegationToken) {
	described, err := c.as("admin").DescribeBrokerConfigs(c.T.Context(), 1)
	c.Must(err)
	var shown []string
	for _, config := range described[0].Configs {
		shown = append(shown, fmt.Sprint(config.Key, "=", config.MaybeValue()))
	}
	for _, m := range c.nodes {
		shown = append(shown, harness.LinesOfFiles(c.T, m.Stderr(), filepath.Join(m.Data, "audit", "audit.log"))...)
	}
	bundle := filepath.Join(c.Dir, "bundle.zip")
	harness.ExpectExit(c.T, 0, "", "debug", "bundle", bundle, "--cpu-profile", "0", "--server", c.nodes[0].Data)
	for _, text := range bundleFiles(c.T, bundle) {
		shown = append(shown, text)
	}
	harness.MustContain(c.T, strings.Join(shown, "\n"), "delegation.token.master.key=", "DelegationToken:"+token.TokenID)
	for _, text := range shown {
		if strings.Contains(text, tokenKey) || strings.Contains(text, harness.TokenAuth(token).Pass) {
			c.T.Errorf("a secret is in %.500s", text)
		}
	}
}
