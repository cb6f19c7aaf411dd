package daemon_test

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/chaos"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/daemon"
	"github.com/sluicehq/sluice/runtime/deploy"
)

// overviewUntil returns the first overview from d for which holds is true.
func overviewUntil(t *testing.T, d *daemon.Daemon, what string, holds func(admin.Overview) bool) (o admin.Overview) {
	t.Helper()
	c := api(t, d)
	defer func() {
		if t.Failed() {
			t.Logf("the last overview: %+v", o)
		}
	}()
	until(t, what, func() bool {
		var err error
		o, err = c.Overview(t.Context(), admin.OverviewQuery{Limit: 10})
		return err == nil && holds(o)
	})
	return o
}

func TestOverviewOfAnAgentWithoutABrokerShowsItsFullChannel(t *testing.T) {
	tier.Medium(t)
	o := options(t)
	o.Ephemeral = true
	o.Definitions = []deploy.Definition{inline("a.conf", "a.sources = r\na.channels = c\na.sources.r.type = seq\na.sources.r.channels = c\n"+
		"a.channels.c.type = memory\na.channels.c.capacity = 10\na.channels.c.transactionCapacity = 10\n")}
	d := start(t, o)
	until(t, "the channel is full", func() bool { return held(d) == 10 })
	got := overviewUntil(t, d, "it answers", func(o admin.Overview) bool { return len(o.Agents) == 1 })
	channel := got.Agents[0].Components[1]
	if channel.Fill != 1 || channel.Health != "warning" || !strings.Contains(channel.Reason, "full") || got.Ledger.Held < 10 {
		t.Errorf("the channel is %+v, and the ledger %+v", channel, got.Ledger)
	}
	if len(got.Edges) != 1 || got.Edges[0].To != channel.ID || got.Cluster != "" || len(got.Nodes) != 1 || got.Nodes[0].DiskTotal == 0 {
		t.Errorf("the edges are %+v, and the nodes %+v", got.Edges, got.Nodes)
	}
}

// overviewPair is a cluster in which only n1 has an HTTP port, and only n2 allows chaos.
func overviewPair(t *testing.T) (n1, n2 *daemon.Daemon) {
	member := func(name string, edit func(*config.Node)) *daemon.Daemon {
		o := options(t)
		c := &o.Config
		c.Name, c.Cluster.Listen, c.Kafka.Listen, c.Kafka.OffsetsPartitions = name, "127.0.0.1:0", "127.0.0.1:0", 1
		c.Audit.Log = filepath.Join(c.Dir, "audit.log")
		edit(c)
		return start(t, o)
	}
	n1 = member("n1", func(c *config.Node) { c.HTTP, c.Cluster.Bootstrap = "127.0.0.1:0", []string{"n1"} })
	n2 = member("n2", func(c *config.Node) {
		c.AllowChaos, c.Cluster.Routes = true, []string{"nats://" + n1.Node().Cluster.ClusterAddr()}
	})
	overviewUntil(t, n1, "n2 reports", func(o admin.Overview) bool { return len(o.Nodes) == 2 && o.Nodes[1].Reporting })
	return n1, n2
}

// overviewHTTP returns the status and the body; a body makes it a POST.
func overviewHTTP(t *testing.T, d *daemon.Daemon, path, body string) string {
	t.Helper()
	method := map[bool]string{true: http.MethodGet, false: http.MethodPost}[body == ""]
	r, err := http.NewRequestWithContext(t.Context(), method, "http://"+d.Status().Addresses["http"]+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Close = true
	r.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("%d %s", response.StatusCode, text)
}

func TestOverviewAnotherNodeAnswersAndBothAudit(t *testing.T) {
	tier.Long(t)
	n1, n2 := overviewPair(t)
	const kill = `{"name":"broker/scaler"}`
	for _, c := range []struct{ path, body, want string }{
		{"/api/v1/status?node=n2", "", `200 {"node":"n2"`},
		{"/api/v1/status?node=2", "", `200 {"node":"n2"`},
		{"/api/v1/status?node=n1", "", `200 {"node":"n1"`},
		{"/api/v1/status?node=n9", "", `404 {"error":"no such node: \"n9\"; the nodes are [n1 n2], and sluice fleet list shows any edge hosts"`},
		{"/api/v1/actor/kill", kill, "403"},
		{"/api/v1/actor/kill?node=n2", kill, "200"},
		{"/api/v1/actor/kill?node=n2", "{", "400"},
		{"/api/v1/backup?node=n2", "", "400"},
		{"/debug/pprof/heap?node=n2", "", "400"},
		{"/cluster/report", "", "404"},
	} {
		if got := overviewHTTP(t, n1, c.path, c.body); !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: got %.200s, want %s", c.path, got, c.want)
		}
	}
	for d, detail := range map[*daemon.Daemon]string{n1: `{\"forwardedTo\":\"n2\"}`, n2: `via n1 {\"name\":\"broker/scaler\"}`} {
		until(t, "the audit log has "+detail, func() bool {
			text, _ := os.ReadFile(filepath.Join(d.Status().Dir, "audit.log"))
			return slices.ContainsFunc(strings.Split(string(text), "\n"), func(line string) bool {
				return strings.Contains(line, fmt.Sprintf(`"ok":true,"principal":"Unix:%d","host":"127.0.0.1"`, os.Geteuid())) && strings.Contains(line, detail)
			})
		})
	}
	_ = stopNow(n2)
	until(t, "n2 is unreachable", func() bool { return strings.HasPrefix(overviewHTTP(t, n1, "/api/v1/status?node=n2", ""), "502") })
}

func TestOverviewFollowsEventsFromASourceOnOneNodeToAGroup(t *testing.T) {
	tier.Long(t)
	n1, n2 := overviewPair(t)
	_, err := api(t, n1).Deploy(t.Context(), inline("shop.yaml", `version: 1
topics:
  orders: {partitions: 2, replicas: 1}
agents:
  shop:
    placement: node=n2
    sources: {r: {type: seq, totalEvents: 100, channels: [c]}}
    channels: {c: {type: memory}}
    sinks: {k: {type: kafka, channel: c, kafka: {bootstrap.servers: "this-node:9092", topic: orders}}}
`))
	if err != nil {
		t.Fatal(err)
	}
	client := newKafkaClient(t, kgo.SeedBrokers(n1.Node().KafkaAddr()))
	defer client.Close()
	offsets := kadm.Offsets{}
	offsets.AddOffset("orders", 0, 0, -1)
	offsets.AddOffset("orders", 1, 0, -1)
	if err := kadm.NewClient(client).CommitAllOffsets(t.Context(), "billing", offsets); err != nil {
		t.Fatal(err)
	}
	o := overviewUntil(t, n1, "the group is 100 records and some time behind", func(o admin.Overview) bool {
		return len(o.Groups) == 1 && o.Groups[0].Lag == 100 && o.Groups[0].LagSeconds > 0 && o.Ledger.Delivered == 100 &&
			len(o.Failures) == 0 // n2 reports one until its first lease
	})
	var way []string
	for _, e := range o.Edges {
		way = append(way, e.From+" > "+e.To)
	}
	want := []string{
		"n2:agent/shop/source/r > n2:agent/shop/channel/c", "n2:agent/shop/channel/c > n2:agent/shop/sink/k",
		"n2:agent/shop/sink/k > topic:orders", "topic:orders > group:billing",
	}
	if !slices.Equal(way, want) || o.Topics[0].Records != 100 {
		t.Errorf("got the edges %q, the topics %+v and the failures %+v", way, o.Topics, o.Failures)
	}

	_ = stopNow(n2)
	o = overviewUntil(t, n1, "n2 is down", func(o admin.Overview) bool { return !o.Nodes[1].Up && o.Topics[0].Offline == 1 })
	if failures := fmt.Sprint(o.Failures); !strings.Contains(failures, "n2 is down") || !strings.Contains(failures, "no leader, in ") || o.Totals.Lag != 100 {
		t.Errorf("got the failures %s and the lag %d, want the last known one", failures, o.Totals.Lag)
	}
}

// A service that the daemon leaves out of the server's options would still compile.
func TestTheAdminAPIReachesAllServicesOfTheNode(t *testing.T) {
	tier.Medium(t)
	o := options(t)
	o.Config.AllowChaos = true
	d := start(t, o)
	c, clusterID := api(t, d), d.Node().Cluster.ClusterID()
	if _, err := c.InjectFault(t.Context(), chaos.Fault{Kind: chaos.SlowDisk, Delay: chaos.Duration(time.Millisecond)}); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{
		"session":        `"allowChaos":true`,
		"overview":       clusterID,
		"cluster/quorum": clusterID,
		"dlq":            `"queues":[]`,
		"chaos":          string(chaos.SlowDisk),
	} {
		if got, err := c.Raw(t.Context(), "/api/v1/"+path); err != nil || want == "" || !strings.Contains(string(got), want) {
			t.Errorf("%s: got %s and %v, want %q", path, got, err, want)
		}
	}
	if err := c.Throttle(t.Context(), admin.Throttle{}); err != nil {
		t.Errorf("throttle: %v", err)
	}
}
