package adminserver

import (
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/adminserver/internal/names"
	"github.com/sluicehq/sluice/runtime/internal/nodestats"
)

// ordersOnly may describe what begins with orders, in a cluster that also has payroll and running.
func ordersOnly() *names.Filter {
	may := func(name string) bool { return strings.HasPrefix(name, "orders") }
	return &names.Filter{Topic: may, Group: may, TransactionalID: may, Exists: func(topic string) bool {
		return slices.Contains([]string{"orders", "payroll", "running"}, topic)
	}}
}

func TestATextNamesOnlyWhatTheCallerMayDescribe(t *testing.T) {
	for text, want := range map[string]string{
		"2 partitions have no leader, in orders and payroll.":   "2 partitions have no leader, in orders and (hidden).",
		"replicas not in sync yet: 2, such as payroll-11":       "replicas not in sync yet: 2, such as (hidden)-11",
		"cannot join group hr: the group has no coordinator":    "cannot join group (hidden): the group has no coordinator",
		`streams group "h r" is not ready, unlike group orders`: "streams group (hidden) is not ready, unlike group orders",
		"no ACL to write Topic:absent; add it: --topic absent":  "no ACL to write Topic:(hidden); add it: --topic (hidden)",
		"TransactionalId:pay-1; --transactional-id 'pay 1'":     "TransactionalId:(hidden); --transactional-id (hidden)",
		"file group f1: the topic does not exist":               "file group f1: the topic does not exist",
	} {
		if got := ordersOnly().Text(text); got != want || ordersOnly().Text(got) != want {
			t.Errorf("got  %s\nwant %s, also of a second pass", got, want)
		}
	}
}

func TestAnAnswerKeepsItsFailuresWithoutTheirNames(t *testing.T) {
	for answer, want := range map[string]string{
		`{"leaderless":["orders-0","payroll-1"],"state":"running"}`:      `{"leaderless":["orders-0","(hidden)-1"],"state":"running"}`,
		`[{"topic":"payroll","group":"hr","end":9007199254740993}]`:      `[{"topic":"(hidden)","group":"(hidden)","end":9007199254740993}]`,
		`{"topics":["payroll","orders"],"a":{"topics":{"payroll":1}}}`:   `{"topics":["orders"],"a":{"topics":{}}}`,
		`{"sinks":[{"group":"g1"}],"groups":[["n1"]],"topics":3}`:        `{"sinks":[{"group":"g1"}],"groups":[["n1"]],"topics":3}`,
		`{"subject":"topic:payroll","part":"group/h r","id":"group:hr"}`: `{"subject":"topic:(hidden)","part":"group/(hidden)","id":"group:(hidden)"}`,
		`{"actor":"broker/partition/payroll-0","path":"agent/payroll"}`:  `{"actor":"broker/partition/(hidden)-0","path":"agent/payroll"}`,
	} {
		if got, err := ordersOnly().JSON([]byte(answer)); err != nil || string(got) != want {
			t.Errorf("got  %s, %v\nwant %s", got, err, want)
		}
	}
}

func TestHiddenTopicsStillCountInTheMetricsOfAlerts(t *testing.T) {
	k := &admin.KafkaStatus{}
	for _, name := range []string{"orders", "payroll", "running"} {
		k.Topics = append(k.Topics, admin.TopicStatus{Name: name, Partitions: []admin.PartitionStatus{{Leader: -1}}})
	}
	r := prometheus.NewRegistry()
	r.MustRegister(prometheus.CollectorFunc(func(to chan<- prometheus.Metric) {
		labels := newTopicLabels("on", k)
		meter{to: to}.topics("n1", k, labels)
		meter{to: to}.lags("n1", []nodestats.GroupLag{{Group: "hr", Topic: "orders"}, {Group: "orders", Topic: "payroll"}}, labels)
	}))
	w := httptest.NewRecorder()
	promhttp.HandlerFor(ordersOnly().Gatherer(r, otherTopics), promhttp.HandlerOpts{}).ServeHTTP(w, httptest.NewRequest("GET", "/", nil))
	for text, want := range map[string]bool{
		`sluice_topic_offline_partitions{node="n1",topic="(other)"} 2`: true, `partition="0",topic="orders"`: true,
		"payroll": false, "running": false, "sluice_group_lag": false,
	} {
		if strings.Contains(w.Body.String(), text) != want {
			t.Errorf("want %s: %t, in\n%s", text, want, w.Body)
		}
	}
}
