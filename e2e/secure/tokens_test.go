package secure

import (
	"crypto/hmac"
	"crypto/sha512"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

const (
	tokenKey       = "CNRYtokenSecretKey"
	tokenKeyConfig = "delegation.token.secret.key=" + tokenKey
	day            = 24 * time.Hour
)

func TestDelegationTokensFollowKafkasRules(t *testing.T) {
	tier.Long(t)
	checkTokenRules(t, harness.ServeSecuredBrokers(t, 1, tokenKeyConfig).Values)
}

func TestApacheKafkaHasTheSameRulesForDelegationTokens(t *testing.T) {
	tier.Full(t)
	checkTokenRules(t, peers.Start(t, "kafka", "KAFKA_PEER_PROPERTIES="+tokenKeyConfig).Values)
}

func checkTokenRules(t *testing.T, values map[string]string) {
	run := func(name string, test func(tokenBrokers)) {
		t.Run(name, func(t *testing.T) {
			test(tokenBrokers{harness.SecuredBrokers{T: t, Dir: harness.WorkDir(t), Values: values}})
		})
	}
	run("a token stands for its owner", aTokenStandsForItsOwner)
	run("requests need a login without a token", tokenRequestsNeedALogin)
	run("owners and renewers change a token", ownersAndRenewersChangeAToken)
	run("others need ACLs", othersTokensNeedACLs)
	run("a link's plan names them", aPlanNamesTokens)
}

// tokenBrokers have delegation tokens enabled.
type tokenBrokers struct{ harness.SecuredBrokers }

func (b tokenBrokers) connect(listener string, options ...kgo.Opt) *kgo.Client {
	return harness.NewClient(b.T, append(options, kgo.SeedBrokers(strings.Split(b.Values[listener], ",")...))...)
}

func (b tokenBrokers) logIn(auth scram.Auth) *kgo.Client {
	return b.connect("sasl_plaintext", kgo.SASL(auth.AsSha256Mechanism()))
}

func passwordOf(user string) scram.Auth { return scram.Auth{User: user, Pass: user + "-secret"} }

func (b tokenBrokers) as(user string) *kadm.Client { return kadm.NewClient(b.logIn(passwordOf(user))) }

func userPrincipal(name string) kadm.Principal { return kadm.Principal{Type: "User", Name: name} }

// create waits until the token works: Apache Kafka applies a change after it has answered.
func (b tokenBrokers) create(by *kadm.Client, request kadm.CreateDelegationToken) kadm.DelegationToken {
	b.T.Helper()
	token, err := by.CreateDelegationToken(b.T.Context(), request)
	b.Must(err)
	b.awaitLogin(token, nil)
	return token
}

func (b tokenBrokers) awaitLogin(token kadm.DelegationToken, want error) {
	b.T.Helper()
	for addr := range strings.SplitSeq(b.Values["sasl_plaintext"], ",") {
		harness.Until(b.T, "a token's login has the wanted result", func() bool { return errors.Is(harness.LogInWithToken(b.T.Context(), addr, token), want) })
	}
}

func (b tokenBrokers) want(what string, got, want error) {
	b.T.Helper()
	if !errors.Is(got, want) {
		b.T.Errorf("%s: %v, want %v", what, got, want)
	}
}

func errorOf[T any](_ T, err error) error { return err }

func (b tokenBrokers) wantListed(want bool, user string, token kadm.DelegationToken, owners ...kadm.Principal) {
	b.T.Helper()
	listed, err := b.as(user).DescribeDelegationTokens(b.T.Context(), owners...)
	b.Must(err)
	got := slices.ContainsFunc(listed, func(t kadm.DelegationToken) bool {
		return t.TokenID == token.TokenID && hmac.Equal(t.HMAC, token.HMAC) && t.MaxTimestamp.Equal(token.MaxTimestamp) &&
			t.Owner == token.Owner && t.TokenRequesterPrincipal == token.TokenRequesterPrincipal
	})
	if got != want {
		b.T.Errorf("%s sees the token among those of %v: %v, want %v", user, owners, got, want)
	}
}

func aTokenStandsForItsOwner(b tokenBrokers) {
	ctx, token := b.T.Context(), b.create(b.as("alice"), kadm.CreateDelegationToken{})
	mac := hmac.New(sha512.New, []byte(tokenKey))
	_, _ = mac.Write([]byte(token.TokenID))
	if token.Owner != userPrincipal("alice") || token.TokenRequesterPrincipal != token.Owner || len(token.TokenID) != 22 || !hmac.Equal(token.HMAC, mac.Sum(nil)) ||
		token.ExpiryTimestamp.Sub(token.IssueTimestamp) != day || token.MaxTimestamp.Sub(token.IssueTimestamp) != 7*day {
		b.T.Errorf("got %+v, want alice's token for a day and at most a week", token)
	}
	b.AllowOnly("User:alice", "create topic hers")
	auth := harness.TokenAuth(token)
	job := kadm.NewClient(b.logIn(auth))
	b.want("with the owner's ACL", errorOf(job.CreateTopic(ctx, 1, 1, nil, "hers")), nil)
	b.want("without it", errorOf(job.CreateTopic(ctx, 1, 1, nil, "his")), kerr.TopicAuthorizationFailed)
	for what, wrong := range map[string]scram.Auth{
		"a token without tokenauth": {User: auth.User, Pass: auth.Pass},
		"a wrong HMAC":              {User: auth.User, Pass: "alice-secret", IsToken: true},
		"a user with tokenauth":     {User: "alice", Pass: "alice-secret", IsToken: true},
	} {
		b.want(what, b.logIn(wrong).Ping(ctx), kerr.SaslAuthenticationFailed)
	}
}

func tokenRequestsNeedALogin(b tokenBrokers) {
	ca, err := os.ReadFile(b.Values["truststore"])
	b.Must(err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	certificate, err := tls.LoadX509KeyPair(b.Values["keystore"], b.Values["keystore"])
	b.Must(err)
	mutual := b.connect("ssl", kgo.DialTLSConfig(&tls.Config{RootCAs: roots, Certificates: []tls.Certificate{certificate}}))
	ctx, token := b.T.Context(), b.create(kadm.NewClient(mutual), kadm.CreateDelegationToken{})
	if token.Owner != userPrincipal("CN=alice") {
		b.T.Errorf("the token of a certificate belongs to %v", token.Owner)
	}
	for how, client := range map[string]*kgo.Client{
		"plaintext": b.connect("plaintext"), "one-way TLS": b.connect("ssl", kgo.DialTLSConfig(&tls.Config{RootCAs: roots})), "a token": b.logIn(harness.TokenAuth(token)),
	} {
		c, refused := kadm.NewClient(client), kerr.DelegationTokenRequestNotAllowed
		b.want("create with "+how, errorOf(c.CreateDelegationToken(ctx, kadm.CreateDelegationToken{})), refused)
		b.want("renew with "+how, errorOf(c.RenewDelegationToken(ctx, token.HMAC, day)), refused)
		b.want("expire with "+how, errorOf(c.ExpireDelegationToken(ctx, token.HMAC, day)), refused)
		b.want("describe with "+how, errorOf(c.DescribeDelegationTokens(ctx)), refused)
	}
}

func ownersAndRenewersChangeAToken(b tokenBrokers) {
	ctx, alice, bob, admin := b.T.Context(), b.as("alice"), b.as("bob"), b.as("admin")
	group := kadm.CreateDelegationToken{Renewers: []kadm.Principal{{Type: "Group", Name: "ops"}}}
	b.want("a group as renewer", errorOf(alice.CreateDelegationToken(ctx, group)), kerr.InvalidPrincipalType)
	token := b.create(alice, kadm.CreateDelegationToken{Renewers: []kadm.Principal{userPrincipal("bob")}, MaxLifetime: 2 * day})
	b.wantListed(true, "bob", token, userPrincipal("bob"))
	b.want("renew as a super user", errorOf(admin.RenewDelegationToken(ctx, token.HMAC, day)), kerr.DelegationTokenOwnerMismatch)
	b.want("expire as a super user", errorOf(admin.ExpireDelegationToken(ctx, token.HMAC, day)), kerr.DelegationTokenOwnerMismatch)
	for asked, want := range map[time.Duration]time.Duration{time.Hour: time.Hour, 3 * day: day, -time.Millisecond: day} {
		if expiry, err := bob.RenewDelegationToken(ctx, token.HMAC, asked); err != nil || time.Until(expiry).Round(time.Hour) != want {
			b.T.Errorf("renew for %v: %v, %v; want %v", asked, expiry, err, want)
		}
	}
	if expiry, err := alice.ExpireDelegationToken(ctx, token.HMAC, 3*day); err != nil || !expiry.Equal(token.IssueTimestamp.Add(2*day)) {
		b.T.Errorf("expire beyond the lifetime: %v, %v; want %v", expiry, err, token.MaxTimestamp)
	}
	b.Must(errorOf(bob.ExpireDelegationToken(ctx, token.HMAC, time.Millisecond)))
	harness.Until(b.T, "the token has expired", func() bool {
		return errors.Is(errorOf(admin.RenewDelegationToken(ctx, token.HMAC, day)), kerr.DelegationTokenExpired)
	})
	b.want("extend an expired token", errorOf(alice.ExpireDelegationToken(ctx, token.HMAC, day)), kerr.DelegationTokenExpired)
	b.wantListed(true, "alice", token)
	b.Must(errorOf(alice.ExpireDelegationToken(ctx, token.HMAC, -time.Millisecond)))
	b.awaitLogin(token, kerr.SaslAuthenticationFailed)
	b.want("renew a removed token", errorOf(alice.RenewDelegationToken(ctx, token.HMAC, day)), kerr.DelegationTokenNotFound)
	b.wantListed(false, "alice", token)
}

func othersTokensNeedACLs(b tokenBrokers) {
	ctx, bob, forCarol := b.T.Context(), b.as("bob"), kadm.CreateDelegationToken{Owner: new(userPrincipal("carol"))}
	b.AllowOnly("User:bob", "createtokens user carol", "describetokens user User:carol")
	b.want("create without the ACL", errorOf(bob.CreateDelegationToken(ctx, forCarol)), kerr.DelegationTokenAuthorizationFailed)
	b.AllowOnly("User:bob", "createtokens user User:carol")
	token := b.create(bob, forCarol)
	if token.Owner != *forCarol.Owner || token.TokenRequesterPrincipal != userPrincipal("bob") {
		b.T.Errorf("got %+v, want bob's token for carol", token)
	}
	b.want("renew as the requester", errorOf(bob.RenewDelegationToken(ctx, token.HMAC, day)), kerr.DelegationTokenOwnerMismatch)
	b.wantListed(true, "bob", token)
	b.wantListed(true, "admin", token, userPrincipal("bob"))
	b.wantListed(false, "admin", token, userPrincipal("alice"))
	for rule, want := range map[string]bool{
		"createtokens user User:carol": false, "describetokens user User:bob": false,
		"describetokens user User:carol": true, "describe delegationtoken " + token.TokenID: true,
	} {
		b.AllowOnly("User:alice", rule)
		b.wantListed(want, "alice", token)
	}
	nobody := kmsg.DescribeDelegationTokenRequest{Owners: []kmsg.DescribeDelegationTokenRequestOwner{}}
	if resp, err := nobody.RequestWith(ctx, b.logIn(passwordOf("bob"))); err != nil || resp.ErrorCode != 0 || len(resp.TokenDetails) > 0 {
		b.T.Errorf("an empty list of owners: %+v, %v; want no token", resp, err)
	}
}

func aPlanNamesTokens(b tokenBrokers) {
	target := harness.Standalone(b.T)
	target.Start()
	for _, source := range [][]string{{b.Values["plaintext"]}, {b.Values["sasl_ssl"], "--from-config", b.ClientProperties("admin")}} {
		out, errs, _ := harness.Call(b.T, append([]string{"link", "plan", "--server", target.HTTP, "--from"}, source...)...)
		harness.MustContain(b.T, out+errs, "delegation tokens are not copied")
	}
}

func TestAnAgentLogsInWithADelegationToken(t *testing.T) {
	tier.Long(t)
	b := tokenBrokers{harness.ServeSecuredBrokers(t, 1, tokenKeyConfig)}
	auth := harness.TokenAuth(b.create(b.as("admin"), kadm.CreateDelegationToken{}))
	r := harness.NewRelay(t, harness.WorkDir(t), b.Values["plaintext"])
	conf := strings.NewReplacer("PLAINTEXT://", "", "ADDR", b.Values["sasl_plaintext"]).Replace(harness.RelayConf)
	for _, client := range []string{"sources.r.kafka.consumer", "channels.c.kafka.consumer", "channels.c.kafka.producer", "sinks.k.kafka.producer"} {
		for _, property := range []string{"security.protocol=SASL_PLAINTEXT", "sasl.mechanism=SCRAM-SHA-256", "sasl.jaas.config=" + harness.TokenEntry(auth.User, auth.Pass)} {
			conf += "a." + client + "." + property + "\n"
		}
	}
	harness.WriteFile(t, r.Dir+"/relay.conf", conf+"a.sources.r.kafka.consumer.auto.offset.reset = earliest\n")
	r.Create(1, "in", "mid", "out")
	r.StartAgent()
	r.AwaitReady()
	r.Arrive("through a Kafka source, channel and sink", r.Send(0, 5))
}
