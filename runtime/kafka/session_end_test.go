package kafka

import (
	"crypto/rand"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	saslplain "github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/security/sasl"
)

// usersNode has stored users, and the static user admin.
type usersNode struct {
	*whole
	admin *kadm.Client
}

func startUsersNode(t *testing.T) usersNode {
	w := startWhole(t, func(o *Options) {
		node := sasl.Node{Users: sasl.NewUsers(o.Broker.Catalog.Controller().Image), Stats: &sasl.Stats{}}
		var err error
		if o.SASL, err = node.Listener(security.Props{Listener: "OUT", Configs: map[string]string{
			"sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512", "connection.failed.authentication.delay.ms": "1",
			"listener.name.out.plain.sasl.jaas.config": `org.apache.kafka.common.security.plain.PlainLoginModule required user_admin="static";`,
		}}); err != nil {
			t.Fatal(err)
		}
	})
	return usersNode{w, kadm.NewClient(w.kgo(kgo.SASL(saslplain.Auth{User: "admin", Pass: "static"}.AsMechanism())))}
}

// setPassword deletes the credential if password is empty.
func (n usersNode) setPassword(by *kadm.Client, user string, mechanism kadm.ScramMechanism, password string) {
	n.t.Helper()
	deletions, upserts := []kadm.DeleteSCRAM{{User: user, Mechanism: mechanism}}, []kadm.UpsertSCRAM(nil)
	if password != "" {
		deletions, upserts = nil, []kadm.UpsertSCRAM{{User: user, Mechanism: mechanism, Password: password}}
	}
	if done, err := by.AlterUserSCRAMs(n.t.Context(), deletions, upserts); err != nil || !done.Ok() {
		n.t.Fatal(done, err)
	}
}

func (n usersNode) plainLogin(user, password string) *asker {
	n.t.Helper()
	c := n.client()
	c.choose(1, sasl.Plain)
	if code := on[*kmsg.SASLAuthenticateResponse](c, 2, tokenRequest("\x00"+user+"\x00"+password)).ErrorCode; code != 0 {
		n.t.Fatalf("log in as %s: %v", user, kerr.ErrorForCode(code))
	}
	return c
}

func TestAnOpenConnectionEndsWithItsPassword(t *testing.T) {
	n := startUsersNode(t)
	for name, passwords := range map[string][]string{"deleted": {""}, "changed": {"new"}, "deleted and created again": {"", "old"}} {
		user := rand.Text()
		n.setPassword(n.admin, user, kadm.ScramSha256, "old")
		byPlain := n.plainLogin(user, "old")
		bySCRAM := n.kgo(kgo.SASL(scram.Auth{User: user, Pass: "old"}.AsSha256Mechanism()), kgo.RequestRetries(0)).SeedBrokers()[0]
		n.setPassword(n.admin, "another", kadm.ScramSha256, "any")
		n.setPassword(n.admin, user, kadm.ScramSha512, "another mechanism")
		on[*kmsg.MetadataResponse](byPlain, 1, kmsg.NewPtrMetadataRequest())
		if _, err := bySCRAM.Request(t.Context(), kmsg.NewPtrMetadataRequest()); err != nil {
			t.Fatal(err)
		}
		for _, password := range passwords {
			n.setPassword(n.admin, user, kadm.ScramSha256, password)
		}
		byPlain.write(1, kmsg.NewPtrMetadataRequest())
		byPlain.wantClosed()
		if _, err := bySCRAM.Request(t.Context(), kmsg.NewPtrMetadataRequest()); err == nil {
			t.Errorf("%s: a SCRAM connection is still served", name)
		}
	}
}

func TestAWaitingFetchOfADeletedUserGetsNoRecords(t *testing.T) {
	n := startUsersNode(t)
	id := n.topic("orders", 1)
	n.setPassword(n.admin, "alice", kadm.ScramSha256, "hers")
	reader := n.plainLogin("alice", "hers")
	reader.write(12, fetchRequest("orders", id, 0, 0))
	n.setPassword(n.admin, "alice", kadm.ScramSha256, "")
	on[*kmsg.ProduceResponse](n.plainLogin("admin", "static"), 13, produceRequest("orders", id, 0, batchOf("secret")))
	reader.wantClosed()
}

// Kafka's API takes a request for each mechanism.
func TestAUserChangesAllOfItsOwnCredentialsOnOneConnection(t *testing.T) {
	n := startUsersNode(t)
	mechanisms := []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512}
	for _, mechanism := range mechanisms {
		n.setPassword(n.admin, "alice", mechanism, "old")
	}
	own := n.kgo(kgo.SASL(scram.Auth{User: "alice", Pass: "old"}.AsSha256Mechanism()))
	for _, password := range []string{"new", ""} {
		for _, mechanism := range mechanisms {
			n.setPassword(kadm.NewClient(own), "alice", mechanism, password)
		}
	}
	if _, err := kadm.NewClient(own).DescribeUserSCRAMs(t.Context()); !errors.Is(err, kerr.SaslAuthenticationFailed) {
		t.Errorf("after deleting itself: got %v, want a failed login", err)
	}
}

func TestAFetchWaitsNoLongerThanItsSessionLasts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &request{client: client{expires: time.Now().Add(time.Second)}}
		if wait := r.pollWait(60_000); wait != time.Second {
			t.Errorf("it waits %v, want the second that is left", wait)
		}
	})
}
