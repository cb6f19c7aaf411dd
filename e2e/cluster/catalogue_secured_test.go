package cluster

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

	"github.com/sluicehq/sluice/e2e/internal/check"
	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// catalogueSecuredCluster has TLS on every port, SCRAM, ACLs and an encryption key for each node.
// The user shop may use the topic orders, and guest may only describe it.
type catalogueSecuredCluster struct {
	*harness.Cluster
	volumes map[*harness.Member]*harness.Volume
	tls     kgo.Opt
}

const cataloguePassword = "a test password"

func catalogueStartSecured(t *testing.T) *catalogueSecuredCluster {
	t.Helper()
	c := &catalogueSecuredCluster{Cluster: harness.PrepareCluster(t, harness.ClusterSettings{Proxied: true})}
	c.volumes = catalogueVolumes(c.Cluster)
	dir := filepath.Join(c.Dir, "secure")
	harness.ExpectExit(t, 0, "", "security", "init", dir, "n1", "n2", "n3")
	for _, m := range c.Nodes[1:] {
		keys := filepath.Join(dir, m.Name(), "keys")
		harness.NewKeyFile(t, keys)
		m.Args = append(m.Args, "--settings", filepath.Join(dir, m.Name(), "sluice.yaml"), "--kafka", "SASL_SSL://"+m.Kafka, "--encryption-key-file", keys)
	}
	admin := harness.AsInitialAdmin(t, dir)
	c.tls = admin[0]
	c.Call.Do(func() { c.One = c.NewClient(append(admin, kgo.ProducerBatchCompression(kgo.NoCompression()))...) })
	c.StartAll()

	for user, operation := range map[string]kadm.ACLOperation{"shop": kadm.OpAll, "guest": kadm.OpDescribe} {
		users, err := c.Admin().AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{{User: user, Mechanism: kadm.ScramSha512, Password: cataloguePassword}})
		harness.Must(t, errors.Join(err, users.Error()))
		acls, err := c.Admin().CreateACLs(t.Context(),
			kadm.NewACLs().Allow("User:"+user).Topics("orders").ResourcePatternType(kadm.ACLPatternLiteral).Operations(operation))
		harness.Must(t, err)
		harness.Must(t, acls[0].Err)
	}
	c.Create("orders", 3, 3)
	for _, m := range c.Nodes[1:] {
		harness.Until(t, m.Name()+" knows the users and ACLs", func() bool {
			return c.describeAs(m, "shop", cataloguePassword, "orders") == nil && c.describeAs(m, "guest", cataloguePassword, "orders") == nil
		})
	}
	return c
}

func (c *catalogueSecuredCluster) login(user, password string) []kgo.Opt {
	return append(harness.Patient(), c.tls, kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha512Mechanism()))
}

// describeAs asks one node for a topic, on a new connection.
func (c *catalogueSecuredCluster) describeAs(m *harness.Member, user, password, topic string) error {
	client := harness.NewClient(c.T, append(c.login(user, password), kgo.SeedBrokers(m.Kafka), kgo.DialTimeout(harness.StillMax))...)
	defer client.Close()
	answer, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}).RequestWith(c.T.Context(), client.SeedBrokers()[0])
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(answer.Topics[0].ErrorCode)
}

// mustEnforce checks that a node refuses a wrong password and a topic without an ACL.
func (c *catalogueSecuredCluster) mustEnforce(m *harness.Member, when string) {
	c.T.Helper()
	if err := c.describeAs(m, "shop", "wrong", "orders"); !errors.Is(err, kerr.SaslAuthenticationFailed) {
		c.T.Errorf("%s %s, with a wrong password: got %v, want %v", m.Name(), when, err, kerr.SaslAuthenticationFailed)
	}
	if err := c.describeAs(m, "shop", cataloguePassword, "payroll"); !errors.Is(err, kerr.TopicAuthorizationFailed) {
		c.T.Errorf("%s %s, without an ACL: got %v, want %v", m.Name(), when, err, kerr.TopicAuthorizationFailed)
	}
}

func TestCatalogueSecuredClusterUnderKillsPartitionsAndPowerCuts(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	c := catalogueStartSecured(t)
	rnd := harness.Choices(t, 2740)
	c.Create("payroll", 1, 3)
	w := check.Workload{
		Seeds: c.Seeds(), Topic: "orders", Partitions: 3, Writers: 3, Timeout: harness.StillMax, Seed: rnd.Uint64(), Options: c.login("shop", cataloguePassword),
	}
	load, err := check.StartLoad(t.Context(), w, harness.TrialEvery)
	harness.Must(t, err)
	tr := &harness.Trial{C: c.Cluster, Topic: w.Topic, Partitions: w.Partitions, Replicas: 3, Work: w, Load: load, Began: time.Now()}
	guest := c.NewClient(append(c.login("guest", cataloguePassword), kgo.DisableIdempotentWrite())...)

	faults := []func(m *harness.Member){
		func(m *harness.Member) {
			m.Kill()
			tr.Heals()
			m.Start()
			c.mustEnforce(m, "after a kill")
		},
		func(m *harness.Member) {
			c.Links.Around(m.Number, harness.Silent)
			time.Sleep(2 * time.Second) // until then the leader may not have noticed
			tr.Heals()
			c.mustEnforce(m, "while it is cut off")
			c.Links.Heal()
		},
		func(m *harness.Member) {
			cataloguePowerCut(c.volumes, c.Nodes[1:]...)
			c.StartAll()
			c.mustEnforce(m, "after a power cut")
		},
	}
	for _, fault := range slices.Repeat(faults, tier.Count(1, 20)) {
		tr.Flows(300)
		for _, value := range []string{harness.Canary("small batch"), strings.Repeat(harness.Canary("large batch"), 5000)} {
			harness.ProduceTo(t, c.Client(), "payroll", 1, value)
		}
		fault(c.Leader("orders", rnd.Int32N(3)))
		tr.Heals()
		c.AwaitInSync("orders", 3, 3)
		if err := guest.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr(); !errors.Is(err, kerr.TopicAuthorizationFailed) {
			t.Errorf("guest produces: got %v, want %v", err, kerr.TopicAuthorizationFailed)
		}
	}
	tr.Judge()
	for _, m := range c.Nodes[1:] {
		m.Kill() // a clean stop would tidy the write-ahead log away
		if found := harness.PlantedIn(t, m.Data); len(found) > 0 {
			t.Errorf("%s has plaintext on its disk: %q", m.Name(), found)
		}
	}
}
