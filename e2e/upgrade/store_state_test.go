package upgrade

import (
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/sluicehq/sluice/e2e/internal/harness"
)

// What the node of store_test.go has beside its topics and its agent: accounts, and a deployed topology.

const alicePassword, aliceRate = "alice-secret", 5 << 20

// fillAccounts stores a quota and, if the release has them, a user and an ACL.
func (u *upgradedNode) fillAccounts() {
	admin := kadm.NewClient(u.client())
	altered, err := admin.AlterClientQuotas(u.deadline(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "client-id", Name: new("alice")}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: aliceRate}},
	}})
	u.must(err)
	u.must(altered[0].Err)
	if u.from.First {
		return
	}
	users, err := admin.AlterUserSCRAMs(u.deadline(), nil, []kadm.UpsertSCRAM{{User: "alice", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: alicePassword}})
	u.must(err)
	u.must(users.Error())
	created, err := admin.CreateACLs(u.deadline(), kadm.NewACLs().Topics("pay").ResourcePatternType(kadm.ACLPatternPrefixed).Deny("User:*").Operations(kadm.OpAll))
	u.must(err)
	u.must(created[0].Err)
}

func (u *upgradedNode) checkAccounts() {
	u.t.Helper()
	admin := kadm.NewClient(u.client())
	quotas, err := admin.DescribeClientQuotas(u.deadline(), false, nil)
	u.must(err)
	if len(quotas) != 1 || len(quotas[0].Values) != 1 || quotas[0].Values[0].Value != aliceRate {
		u.t.Errorf("the quotas are %v, want that of alice", quotas)
	}
	if u.from.First {
		return
	}
	topics, err := admin.ListTopics(u.deadline(), "payroll")
	if err == nil {
		err = topics["payroll"].Err
	}
	if !errors.Is(err, kerr.TopicAuthorizationFailed) {
		u.t.Errorf("describe a topic that an ACL denies: %v", err)
	}
}

// checkLogin runs the node once more, with a listener for its user.
func (u *upgradedNode) checkLogin() {
	if u.from.First {
		return
	}
	n := u.serve(nil, "backlog", "--kafka", "SASL_PLAINTEXT://"+u.kafka, "--sasl-mechanisms", "SCRAM-SHA-256")
	if err := u.client(kgo.SASL(scram.Auth{User: "alice", Pass: alicePassword}.AsSha256Mechanism())).Ping(u.deadline()); err != nil {
		u.t.Errorf("log in as the release's user: %v", err)
	}
	n.Stop()
}

const (
	shopSource = `b.sources = r
b.channels = orders
b.sources.r.type = spooldir
b.sources.r.spoolDir = DIR/spool
b.sources.r.channels = orders
b.channels.orders.type = file
b.channels.orders.checkpointDir = DIR/orders.checkpoint
b.channels.orders.dataDirs = DIR/orders.data
`
	shopRejects = `b.sources.r.interceptors = i
b.sources.r.interceptors.i.type = json
`
	shopSink = `b.sinks = k
b.sinks.k.type = file_roll
b.sinks.k.channel = orders
b.sinks.k.sink.directory = DIR/orders
`
	shopLetter = "no JSON"
)

var shopOrders = []string{`{"order":1}`, `{"order":2}`, `{"order":3}`}

// shopPauses says that a pause holds the shop's backlog. Earlier releases have none, so there it has no sink.
func (u *upgradedNode) shopPauses() bool { return u.from.Number >= harness.ThirdRelease }

// fillShop deploys a topology that is left with a backlog and, if the release has them, a dead letter.
func (u *upgradedNode) fillShop(n *harness.Node, released []string) {
	for _, dir := range []string{"spool", "orders"} {
		u.must(os.Mkdir(filepath.Join(u.dir, dir), 0o700))
	}
	u.deployShop(n, released, u.shopPauses())
	if u.shopPauses() {
		u.orderSink(n, "pause")
	}
	lines := shopOrders
	if !u.from.First {
		lines = append(slices.Clone(lines), shopLetter)
	}
	file := filepath.Join(u.dir, "orders.log")
	harness.WriteFile(u.t, file, strings.Join(lines, "\n")+"\n")
	u.must(os.Rename(file, filepath.Join(u.dir, "spool", "orders.log")))
	harness.Until(u.t, "the shop has read its file", func() bool {
		_, err := os.Stat(filepath.Join(u.dir, "spool", "orders.log.COMPLETED"))
		return err == nil && u.holds(n, "orders", len(shopOrders))
	})
}

func (u *upgradedNode) deployShop(n *harness.Node, wrap []string, withSink bool) {
	conf := shopSource
	if !u.from.First {
		conf += shopRejects
	}
	if withSink {
		conf += shopSink
	}
	path := filepath.Join(u.dir, "shop.conf")
	harness.WriteFile(u.t, path, strings.ReplaceAll(conf, "DIR", u.dir))
	if out, err := harness.Command(wrap, "deploy", path, "--server", "http://"+n.HTTP).CombinedOutput(); err != nil {
		u.t.Fatalf("deploy the shop: %v\n%s", err, out)
	}
	u.must(os.Remove(path)) // only the node has the topology
}

// orderSink pauses or resumes the shop's sink.
func (u *upgradedNode) orderSink(n *harness.Node, order string) {
	answer, err := http.Post("http://"+n.HTTP+"/api/v1/component/"+order, "application/json", strings.NewReader(`{"path":"agent/b/sink/k"}`))
	u.must(err)
	text, err := io.ReadAll(answer.Body)
	u.must(errors.Join(err, answer.Body.Close()))
	if answer.StatusCode != http.StatusOK {
		u.t.Fatalf("%s the shop's sink: %s %s", order, answer.Status, text)
	}
}

func (u *upgradedNode) checkShop(n *harness.Node) {
	u.t.Helper()
	harness.Until(u.t, "the shop runs and holds its backlog", func() bool { return u.holds(n, "orders", len(shopOrders)) })
	if got := u.delivered("orders"); len(got) > 0 {
		u.t.Errorf("the paused sink has delivered %q", got)
	}
	if u.from.First {
		return
	}
	ids := strings.Fields(harness.ExpectExit(u.t, 0, "", "dlq", "list", "b/r", "-o", "name", "--server", u.data()))
	if len(ids) != 1 {
		u.t.Fatalf("the dead letters are %q, want one", ids)
	}
	harness.ExpectExit(u.t, 0, shopLetter, "dlq", "show", "b/r", ids[0], "-o", "body", "--server", u.data())
}

func (u *upgradedNode) drainShop(n *harness.Node) {
	u.t.Helper()
	if u.shopPauses() {
		u.orderSink(n, "resume")
	} else {
		u.deployShop(n, nil, true)
	}
	harness.Until(u.t, "the shop's backlog is delivered", func() bool {
		return len(u.delivered("orders")) >= len(shopOrders) && u.holds(n, "orders", 0)
	})
	harness.MustDeliver(u.t, u.delivered("orders"), shopOrders)
}
