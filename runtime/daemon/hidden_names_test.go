package daemon_test

import (
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/daemon"
)

// deniedAgent has no ACLs, so its failures name its topics and its group.
const deniedAgent = `a.sources = r
a.channels = c
a.sinks = k
a.sources.r.type = org.apache.flume.source.kafka.KafkaSource
a.sources.r.kafka.bootstrap.servers = this-node:9092
a.sources.r.kafka.topics = secret-topic
a.sources.r.kafka.consumer.group.id = secret-agents-group
a.sources.r.batchSize = 1
a.sources.r.channels = c
a.channels.c.type = memory
a.sinks.k.type = org.apache.flume.sink.kafka.KafkaSink
a.sinks.k.kafka.bootstrap.servers = this-node:9092
a.sinks.k.kafka.topic = secret-absent-topic
a.sinks.k.channel = c
`

func TestNoRouteNamesToAReaderWhatItMayNotDescribe(t *testing.T) {
	tier.Slow(t)
	source := groupsStart(t, nil)
	source.call("root", "topic/create", `{"topic":"secret-mirror","partitions":1}`, 200, ``)
	n := groupsStart(t, func(o *daemon.Options) { o.Config.JMXExporterMetrics, o.Config.Registry = true, "127.0.0.1:0" })
	offsets := kadm.Offsets{}
	for _, topic := range []string{"orders", "secret-topic"} {
		n.call("root", "topic/create", `{"topic":"`+topic+`","partitions":1}`, 200, ``)
		n.call("root", "record/produce", `{"topic":"`+topic+`"}`, 200, ``)
		offsets.AddOffset(topic, 0, 0, -1)
	}
	for _, group := range []string{"billing", "secret-group"} {
		if err := kadm.NewClient(n.client()).CommitAllOffsets(t.Context(), group, offsets); err != nil {
			t.Fatal(err)
		}
	}
	n.client(kgo.ConsumeTopics("orders", "secret-topic")).PollFetches(t.Context())
	n.call("root", "link/create", `{"name":"l","from":"`+source.kafka+`"}`, 200, ``)
	n.call("root", "deploy", deployable("t.yaml", "version: 1\ntopics:\n  secret-declared: {partitions: 1}\n"), 200, ``)
	n.call("root", "deploy", strings.Replace(deployable("a.conf", deniedAgent), `"name":"t"`, `"name":"relay"`, 1), 200, ``)
	n.grant("bob", "READ TOPIC orders", "DESCRIBE GROUP billing")

	get := func(user, target string) string {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+user+":first@"+n.http+target, nil)
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Sluice-Own-Use", "1") // only another node may ask for unfiltered answers
		res, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = res.Body.Close() }()
		answer, _ := io.ReadAll(res.Body)
		return string(answer)
	}
	for target, want := range map[string]string{
		"/readyz?verbose": "secret-", "/metrics": "secret-group", "/api/v1/overview": "secret-agents-group", "/api/v1/link?name=l": "secret-mirror",
		"/api/v1/actors": "secret-topic-0", "/api/v1/topologies": "secret-declared",
	} {
		until(t, "a super user sees "+want+" in "+target, func() bool { return strings.Contains(get("root", target), want) })
	}
	var api struct {
		Paths map[string]map[string]openAPIOperation
	}
	if err := json.Unmarshal([]byte(get("bob", "/api/v1/openapi.json")), &api); err != nil {
		t.Fatal(err)
	}
	const component = "topology=relay&path=agent/a/source/r"
	queries := map[string][]string{
		"/readyz": {"verbose"}, "/api/v1/actor": {"path=broker", "path=agent/a"}, "/api/v1/actors/list": {"filter=secr", "sort=path&limit=1000", "failed=true"},
		"/api/v1/topic": {"topic=orders"}, "/api/v1/group": {"name=billing"}, "/api/v1/link": {"name=l"}, "/api/v1/cluster": {"confirm"},
		"/api/v1/overview": {"related&filter=a&merge=true"}, "/api/v1/topology/history": {"name=t", "name=relay"},
		"/api/v1/component": {component, "topology=relay&path=agent/a/sink/k"}, "/api/v1/history": {"of=node:n1"},
	}
	for path, methods := range api.Paths {
		if op, isGet := methods["get"]; !isGet || op.Role == "admin" || path == "/api/v1/openapi.json" {
			continue
		}
		for _, query := range append(queries[path], "") {
			answer := get("bob", path+"?"+query)
			if at := strings.Index(answer, "secret-"); at >= 0 {
				t.Errorf("%s?%s shows a hidden name: %.300s", path, query, answer[max(at-150, 0):])
			}
		}
	}
	for _, target := range []string{"/metrics", "/api/v1/status", "/api/v1/actors"} {
		if answer := get("bob", target); !strings.Contains(answer, "orders") {
			t.Errorf("%s lacks what bob may describe: %.300s", target, answer)
		}
	}
	n.call("bob", "actor?path=broker/partition/secret-topic-0", "", 404, ``)
	n.grant("bob", "DESCRIBE TOPIC *", "DESCRIBE GROUP *")
	if metrics := get("bob", "/metrics"); !strings.Contains(metrics, `group="secret-group"`) || !strings.Contains(metrics, `topic="secret-topic"`) {
		t.Error("a reader with the ACLs of the chart's Prometheus lacks series")
	}
}
