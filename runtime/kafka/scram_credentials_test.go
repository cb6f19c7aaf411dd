package kafka

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	clientsasl "github.com/twmb/franz-go/pkg/sasl"
	saslplain "github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/runtime/internal/security/sasl"
)

func TestCredentialsAreAlteredAndDescribedAsByKafka(t *testing.T) {
	w := startWhole(t)
	set := func(name string, mechanism int8, iterations int32, salt string) kmsg.AlterUserSCRAMCredentialsRequestUpsertion {
		return kmsg.AlterUserSCRAMCredentialsRequestUpsertion{Name: name, Mechanism: mechanism, Iterations: iterations, Salt: []byte(salt), SaltedPassword: []byte("salted")}
	}
	alter := func(req *kmsg.AlterUserSCRAMCredentialsRequest, want map[string]*kerr.Error) {
		t.Helper()
		results := ask[*kmsg.AlterUserSCRAMCredentialsResponse](w, 0, req).Results
		for _, r := range results {
			wantCode(t, "alter "+r.User, r.ErrorCode, want[r.User])
		}
		if len(results) != len(want) {
			t.Errorf("%d results, want %d", len(results), len(want))
		}
	}
	described := func(names ...string) (all []string) {
		req := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
		for _, name := range names {
			req.Users = append(req.Users, kmsg.DescribeUserSCRAMCredentialsRequestUser{Name: name})
		}
		for _, r := range ask[*kmsg.DescribeUserSCRAMCredentialsResponse](w, 0, req).Results {
			all = append(all, fmt.Sprint(r.User, " ", r.ErrorCode))
			for _, c := range r.CredentialInfos {
				all = append(all, fmt.Sprint(c.Mechanism, ":", c.Iterations))
			}
		}
		return all
	}
	long := strings.Repeat("n", 256)
	alter(&kmsg.AlterUserSCRAMCredentialsRequest{
		Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "nobody", Mechanism: 1}},
		Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
			set("alice", 1, 4096, "s"), set("bob", 2, 16384, "s"), set("twice", 1, 4096, "s"), set("twice", 2, 4096, "s"), set("", 1, 4096, "s"), set("\xff", 1, 4096, "s"),
			set(long, 1, 4096, "s"), set("few", 1, 4095, "s"), set("many", 1, 16385, "s"), set("odd", 3, 4096, "s"), set("bland", 1, 4096, ""),
		},
	}, map[string]*kerr.Error{
		"alice": nil, "bob": nil, "nobody": kerr.ResourceNotFound, "twice": kerr.DuplicateResource, "odd": kerr.UnsupportedSaslMechanism,
		"": kerr.UnacceptableCredential, "\xff": kerr.UnacceptableCredential, long: kerr.UnacceptableCredential,
		"few": kerr.UnacceptableCredential, "many": kerr.UnacceptableCredential, "bland": kerr.UnacceptableCredential,
	})
	key := w.cluster.image().Users().DecoyKey()
	if got := fmt.Sprint(described()); got != "[alice 0 1:4096 bob 0 2:16384]" {
		t.Errorf("all users: %s", got)
	}
	alter(&kmsg.AlterUserSCRAMCredentialsRequest{
		Deletions:  []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "bob", Mechanism: 2}},
		Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{set("alice", 2, 8192, "s")},
	}, map[string]*kerr.Error{"alice": nil, "bob": nil})
	if got := fmt.Sprint(described("alice", "bob", "x", "x", "")); got != "[alice 0 1:4096 2:8192 bob 91 x 92  91]" {
		t.Errorf("named users: %s", got)
	}
	if key == "" || w.cluster.image().Users().DecoyKey() != key {
		t.Error("the key of the decoys is not that of the first change")
	}
}

func TestAStoredUserLogsInWithEveryPasswordMechanism(t *testing.T) {
	w := startUsersNode(t)
	const user, password = "al=ice,1", "pass word"
	for _, mechanism := range []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512} {
		w.setPassword(w.admin, user, mechanism, password)
	}
	for _, c := range []struct {
		user, password string
		want           error
	}{{user, password, nil}, {user, "other", kerr.SaslAuthenticationFailed}, {"nobody", password, kerr.SaslAuthenticationFailed}} {
		auth := scram.Auth{User: c.user, Pass: c.password}
		for _, mechanism := range []clientsasl.Mechanism{auth.AsSha256Mechanism(), auth.AsSha512Mechanism(), saslplain.Auth{User: c.user, Pass: c.password}.AsMechanism()} {
			if err := w.kgo(kgo.SASL(mechanism)).Ping(t.Context()); !errors.Is(err, c.want) {
				t.Errorf("%s as %s with %q: %v, want %v", mechanism.Name(), c.user, c.password, err, c.want)
			}
		}
	}
}

// Each level of Kafka's order applies once those before it are removed.
func TestQuotasOfUsersFollowKafkasPrecedence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alice, anyUser := controller.QuotaEntity{Type: "user", Name: "alice"}, controller.QuotaEntity{Type: "user", Default: true}
		app := controller.QuotaEntity{Type: "client-id", Name: "test"}
		levels := [][]controller.QuotaEntity{{alice, app}, {alice, everyClient}, {alice}, {anyUser, app}, {anyUser, everyClient}, {anyUser}, {app}, {everyClient}}
		w := bounded(t, producerRate, 1, everyClient)
		alter := func(level int, rate *float64) {
			results, err := w.o.Broker.Catalog.Controller().AlterQuotas(t.Context(), []controller.QuotaAlteration{{Entity: levels[level], Values: map[string]*float64{producerRate: rate}}}, false)
			if err != nil || results[0].Err != nil {
				t.Fatal(err, results)
			}
		}
		for level := range levels {
			alter(level, new(float64(10*(level+1))))
		}
		id := w.topic("orders", 1)
		w.o.SASL = &sasl.Listener{
			Offers:     []sasl.Offer{{Mechanism: saidMechanism{name: "A"}, MaxRequest: 1000}},
			MaxRequest: 1000, Timeout: time.Minute, MaxPending: 10, Stats: &sasl.Stats{},
		}
		throttled := func(user string, bytes int) bool {
			c := w.speaker()
			c.logIn(user)
			return on[*kmsg.ProduceResponse](c, 13, produceRequest("orders", id, 0, batchOf(strings.Repeat("x", bytes)))).ThrottleMillis > 0
		}
		for level := range levels {
			got, _ := w.o.Quotas.atOnce(w.cluster.image(), producerRate, &client{id: "test", principal: "User:alice"})
			if want := float64(10*(level+1)) * quotaWindow.Seconds(); got != want {
				t.Errorf("with %v first, alice may send %v bytes at once, want %v", levels[level], got, want)
			}
			if level == 5 { // 600 bytes for each user, over all of its connections
				if got := fmt.Sprint(throttled("alice", 300), throttled("bob", 300), throttled("alice", 300)); got != "false false true" {
					t.Errorf("alice, bob and alice again are throttled: %s", got)
				}
			}
			alter(level, nil)
		}
	})
}
