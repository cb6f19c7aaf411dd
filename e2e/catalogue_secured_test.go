package e2e

import (
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/sluicehq/sluice/e2e/check"
	"github.com/sluicehq/sluice/e2e/tier"
)

// catalogueSecuredCluster has TLS on every port, SCRAM, ACLs and an encryption key for each node.
// The user shop may use the topic orders, and guest may only describe it.
type catalogueSecuredCluster struct {
	*cluster
	volumes map[*member]*volume
	tls     kgo.Opt
}

const cataloguePassword = "a test password"

func catalogueStartSecured(t *testing.T) *catalogueSecuredCluster {
	t.Helper()
	c := &catalogueSecuredCluster{cluster: prepareCluster(t, clusterSettings{proxied: true})}
	c.volumes = catalogueVolumes(c.cluster)
	dir := filepath.Join(c.dir, "secure")
	expectExit(t, 0, "", "security", "init", dir, "n1", "n2", "n3")
	for _, m := range c.nodes[1:] {
		keys := filepath.Join(dir, m.name(), "keys")
		newKeyFile(t, keys)
		m.args = append(m.args, "--settings", filepath.Join(dir, m.name(), "sluice.yaml"), "--kafka", "SASL_SSL://"+m.kafka, "--encryption-key-file", keys)
	}
	admin := asInitialAdmin(t, dir)
	c.tls = admin[0]
	c.call.Do(func() { c.one = c.newClient(append(admin, kgo.ProducerBatchCompression(kgo.NoCompression()))...) })
	c.startAll()

	for user, operation := range map[string]kadm.ACLOperation{"shop": kadm.OpAll, "guest": kadm.OpDescribe} {
		users, err := c.admin().AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{{User: user, Mechanism: kadm.ScramSha512, Password: cataloguePassword}})
		mustSucceed(t, errors.Join(err, users.Error()))
		acls, err := c.admin().CreateACLs(t.Context(),
			kadm.NewACLs().Allow("User:"+user).Topics("orders").ResourcePatternType(kadm.ACLPatternLiteral).Operations(operation))
		mustSucceed(t, err)
		mustSucceed(t, acls[0].Err)
	}
	c.create("orders", 3, 3)
	for _, m := range c.nodes[1:] {
		until(t, m.name()+" knows the users and ACLs", func() bool {
			return c.describeAs(m, "shop", cataloguePassword, "orders") == nil && c.describeAs(m, "guest", cataloguePassword, "orders") == nil
		})
	}
	return c
}

func (c *catalogueSecuredCluster) login(user, password string) []kgo.Opt {
	return append(patient(), c.tls, kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha512Mechanism()))
}

// describeAs asks one node for a topic, on a new connection.
func (c *catalogueSecuredCluster) describeAs(m *member, user, password, topic string) error {
	client, err := kgo.NewClient(append(c.login(user, password), kgo.SeedBrokers(m.kafka), kgo.DialTimeout(stillMax))...)
	mustSucceed(c.t, err)
	defer client.Close()
	answer, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}).RequestWith(c.t.Context(), client.SeedBrokers()[0])
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(answer.Topics[0].ErrorCode)
}

// mustEnforce checks that a node refuses a wrong password and a topic without an ACL.
func (c *catalogueSecuredCluster) mustEnforce(m *member, when string) {
	c.t.Helper()
	if err := c.describeAs(m, "shop", "wrong", "orders"); !errors.Is(err, kerr.SaslAuthenticationFailed) {
		c.t.Errorf("%s %s, with a wrong password: got %v, want %v", m.name(), when, err, kerr.SaslAuthenticationFailed)
	}
	if err := c.describeAs(m, "shop", cataloguePassword, "payroll"); !errors.Is(err, kerr.TopicAuthorizationFailed) {
		c.t.Errorf("%s %s, without an ACL: got %v, want %v", m.name(), when, err, kerr.TopicAuthorizationFailed)
	}
}

func TestCatalogueSecuredClusterUnderKillsPartitionsAndPowerCuts(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	c := catalogueStartSecured(t)
	rnd := choices(t, 2740)
	c.create("payroll", 1, 3)
	w := check.Workload{
		Seeds: c.seeds(), Topic: "orders", Partitions: 3, Writers: 3, Timeout: stillMax, Seed: rnd.Uint64(), Options: c.login("shop", cataloguePassword),
	}
	load, err := check.StartLoad(t.Context(), w, trialEvery)
	mustSucceed(t, err)
	tr := &trial{c: c.cluster, topic: w.Topic, partitions: w.Partitions, replicas: 3, work: w, load: load, began: time.Now()}
	guest := c.newClient(append(c.login("guest", cataloguePassword), kgo.DisableIdempotentWrite())...)

	faults := []func(m *member){
		func(m *member) {
			m.kill()
			tr.heals()
			m.start()
			c.mustEnforce(m, "after a kill")
		},
		func(m *member) {
			c.links.around(m.number, silent)
			time.Sleep(2 * time.Second) // until then the leader may not have noticed
			tr.heals()
			c.mustEnforce(m, "while it is cut off")
			c.links.heal()
		},
		func(m *member) {
			cataloguePowerCut(c.volumes, c.nodes[1:]...)
			c.startAll()
			c.mustEnforce(m, "after a power cut")
		},
	}
	for _, fault := range slices.Repeat(faults, tier.Count(1, 20)) {
		tr.flows(300)
		for _, value := range []string{canary("small batch"), strings.Repeat(canary("large batch"), 5000)} {
			produceTo(t, c.client(), "payroll", 1, value)
		}
		fault(c.leader("orders", rnd.Int32N(3)))
		tr.heals()
		c.awaitInSync("orders", 3, 3)
		if err := guest.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr(); !errors.Is(err, kerr.TopicAuthorizationFailed) {
			t.Errorf("guest produces: got %v, want %v", err, kerr.TopicAuthorizationFailed)
		}
	}
	tr.judge()
	for _, m := range c.nodes[1:] {
		m.kill() // a clean stop would tidy the write-ahead log away
		if found := plantedIn(t, m.data); len(found) > 0 {
			t.Errorf("%s has plaintext on its disk: %q", m.name(), found)
		}
	}
}
