package cluster

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// strimziVariable may name a checkout of strimzi-kafka-operator. Its dashboard is then
// queried too, and its alerts replace jmxRules.
const strimziVariable = "SLUICE_STRIMZI"

const (
	alertUnderReplicated = "UnderReplicatedPartitions"
	alertUnderMinISR     = "UnderMinIsrPartitionCount"
	alertOffline         = "OfflinePartitions"
	alertController      = "AbnormalControllerState"
)

type alertRule struct{ Alert, Expr, For string }

var jmxRules = []alertRule{
	{alertUnderReplicated, "max by (namespace) (kafka_server_replicamanager_underreplicatedpartitions) >= 1", "10s"},
	{alertUnderMinISR, "max by (namespace) (kafka_server_replicamanager_underminisrpartitioncount) >= 1", "10s"},
	{alertOffline, "max by (namespace) (kafka_controller_kafkacontroller_offlinepartitionscount) >= 1", "10s"},
	{alertController, "abs(1 - sum by (namespace) (kafka_controller_kafkacontroller_activecontrollercount)) > 0", "10s"},
}

// jmxQueries hold on a cluster of $nodes whose 3 partitions have had 2 records, each read once.
var jmxQueries = []string{
	`count(kafka_server_replicamanager_leadercount{@}) == $nodes`,
	`sum(kafka_controller_kafkacontroller_activebrokercount{@}) == $nodes`,
	`sum(kafka_server_replicamanager_leadercount{@}) == sum(kafka_controller_kafkacontroller_globalpartitioncount{@})`,
	`sum(kafka_cluster_partition_insyncreplicascount{@, topic="orders"}) == 3 * $nodes`,
	`count(kafka_log_log_size{@, topic="orders", partition="0"}) == $nodes`,
	`sum(kafka_log_log_logendoffset{@, topic="orders"}) == 2 * $nodes`,
	`sum(kafka_server_brokertopicmetrics_messagesin_total{@, topic="orders"}) == 2`,
	`sum(kafka_server_brokertopicmetrics_bytesout_total{@, topic="orders"}) == sum(sluice_topic_in_bytes_total{@, topic="orders"})`,
	`sum(kafka_server_brokertopicmetrics_bytesin_total{@, topic=""}) == sum(sluice_topic_in_bytes_total{@})`,
	`kafka_network_requestmetrics_requests_total{@, request="FetchConsumer"} > 0`,
	`kafka_network_requestmetrics_totaltimems{@, request="Produce", quantile="0.99"} > 0`,
	`kafka_server_socket_server_metrics_connection_count{@, listener="PLAINTEXT"}`,
	`kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent{@} > 0 < 1`,
}

func readStrimziFile(t *testing.T, path string, decode func([]byte, any) error, into any) {
	text, err := os.ReadFile(filepath.Join(os.Getenv(strimziVariable), "examples/metrics", path))
	harness.Must(t, err)
	harness.Must(t, decode(text, into))
}

// aboutBroker matches a query that is not about the JVM, a container or a volume.
var aboutBroker = regexp.MustCompile(`\b(kafka_(server|controller|cluster|network|log)|process)_`)

func strimziRules(t *testing.T) []alertRule {
	var file struct {
		Spec struct{ Groups []struct{ Rules []alertRule } }
	}
	readStrimziFile(t, "prometheus-install/prometheus-rules/prometheus-kafka-rules.yaml", yaml.Unmarshal, &file)
	return slices.DeleteFunc(file.Spec.Groups[0].Rules, func(r alertRule) bool { return !aboutBroker.MatchString(r.Expr) })
}

func strimziQueries(t *testing.T) (queries []string) {
	var dashboard struct {
		Panels     []struct{ Targets []struct{ Expr string } }
		Templating struct{ List []struct{ Query string } }
	}
	readStrimziFile(t, "grafana-dashboards/strimzi-kafka.json", json.Unmarshal, &dashboard)
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			queries = append(queries, target.Expr)
		}
	}
	for _, variable := range dashboard.Templating.List {
		queries = append(queries, strings.TrimPrefix(variable.Query, "query_result"))
	}
	return slices.DeleteFunc(queries, func(q string) bool { return !aboutBroker.MatchString(q) })
}

// jmxMonitor is a Prometheus that scrapes clusters, each as a namespace.
type jmxMonitor struct {
	t      *testing.T
	server prometheusAt
	firing []string // when awaitAlerts last returned
}

func startJMXMonitor(t *testing.T, rules []alertRule, targets map[string][]string) *jmxMonitor {
	config := "global: {scrape_interval: 2s, evaluation_interval: 1s}\nrule_files: [rules.yml]\nscrape_configs:\n- job_name: kafka\n  static_configs:\n"
	for name, addrs := range targets {
		for i, addr := range addrs {
			config += fmt.Sprintf("  - {targets: ['%s'], labels: {namespace: %[2]s, strimzi_io_cluster: %[2]s, strimzi_io_name: %[2]s-kafka, "+
				"pod: %[2]s-%[3]d, kubernetes_pod_name: %[2]s-%[3]d, container: kafka}}\n", addr, name, i)
		}
	}
	ruleFile, err := yaml.Marshal(map[string]any{"groups": []map[string]any{{"name": "kafka", "rules": rules}}})
	harness.Must(t, err)
	dir := harness.WorkDir(t)
	harness.WriteFile(t, filepath.Join(dir, "rules.yml"), string(ruleFile))
	server, _ := startPrometheus(t, dir, config)
	return &jmxMonitor{t: t, server: server}
}

func (m *jmxMonitor) hasData(query string) bool {
	_, err := m.server.labels(query)
	return err == nil
}

func (m *jmxMonitor) await(query string) {
	m.t.Helper()
	harness.Until(m.t, "there is data for "+query, func() bool { return m.hasData(query) })
}

// awaitAlerts waits until exactly these alerts fire and no other is pending. On the way only
// they and the earlier ones may fire.
func (m *jmxMonitor) awaitAlerts(when string, want ...string) {
	m.t.Helper()
	start := time.Now()
	for _, name := range want {
		m.await(fmt.Sprintf(`ALERTS{alertname=%q, alertstate="firing"}`, name))
	}
	m.await(fmt.Sprintf(`absent(ALERTS{alertname!~%q})`, strings.Join(want, "|")))
	allowed, seconds := strings.Join(slices.Concat(want, m.firing), "|"), int(time.Since(start).Seconds())
	if m.hasData(fmt.Sprintf(`last_over_time(ALERTS{alertname!~%q, alertstate="firing"}[%ds])`, allowed, max(1, seconds))) {
		m.t.Errorf("%s: an alert other than %s fired", when, allowed)
	}
	m.t.Logf("%s: %v after %d s", when, want, seconds)
	m.firing = want
}

// writeAndReadOrders brings a cluster into the state that jmxQueries expect.
func writeAndReadOrders(t *testing.T, kafka string) {
	for _, command := range []string{"create orders --partitions 3 -c min.insync.replicas=2", "produce orders", "consume orders --num 2"} {
		if _, stderr, code := harness.CallWith(t, "a\nb\n", strings.Fields("topic "+command+" --bootstrap-server "+kafka)...); code != 0 {
			t.Fatalf("topic %s: %s", command, stderr)
		}
	}
}

func activeController(c *harness.Cluster, among []*harness.Member) *harness.Member {
	at := -1
	harness.Until(c.T, "a node is the controller", func() bool {
		at = slices.IndexFunc(among, func(m *harness.Member) bool {
			return harness.SumOfMetric(m.Is(), "kafka_controller_kafkacontroller_activecontrollercount") == 1
		})
		return at >= 0
	})
	return among[at]
}

func TestKafkaDashboardsAndAlertsWorkOnJMXExporterMetrics(t *testing.T) {
	tier.Full(t)
	needPrometheus(t)
	t.Parallel()
	rules, queries := jmxRules, jmxQueries
	if os.Getenv(strimziVariable) != "" {
		rules, queries = strimziRules(t), slices.Concat(queries, strimziQueries(t))
		t.Logf("Strimzi has %d queries and %d alerts about brokers", len(queries)-len(jmxQueries), len(rules))
	}
	c := harness.NewCluster(t, harness.ClusterSettings{Args: []string{"--jmx-exporter-metrics"}})
	singleKafka := harness.FreeAddr(t)
	single := harness.Start(t, filepath.Join(c.Dir, "single.log"), harness.Command(nil, "serve", "--data", filepath.Join(c.Dir, "single"),
		"--ready-json", "--http", "127.0.0.1:0", "--kafka", singleKafka, "--jmx-exporter-metrics"))
	single.MustBeReady()
	targets := map[string][]string{"single": {single.HTTP}, "three": {c.Nodes[1].HTTP, c.Nodes[2].HTTP, c.Nodes[3].HTTP}}
	m := startJMXMonitor(t, rules, targets)
	writeAndReadOrders(t, singleKafka)
	writeAndReadOrders(t, c.Nodes[1].Kafka)
	for name, nodes := range targets {
		variables := strings.NewReplacer("@", `namespace="`+name+`"`, "$nodes", fmt.Sprint(len(nodes)), "$kubernetes_namespace", name,
			"$strimzi_cluster_name", name, "$kafka_broker", ".*", "$kafka_topic", ".+", "$kafka_partition", ".*")
		for _, query := range queries {
			m.await(variables.Replace(query))
		}
	}
	m.awaitAlerts("healthy")
	failNodesUnderAlerts(c, m)
	m.await(`absent_over_time(ALERTS{namespace="single", alertstate="firing"}[1h])`)
	m.await(`absent({topic=~"strict|unreplicated"})`)
	m.await(`sum(kafka_controller_controllerstats_uncleanleaderelections_total) == 0`)
}

func failNodesUnderAlerts(c *harness.Cluster, m *jmxMonitor) {
	first := activeController(c, c.Others())
	first.Kill()
	m.awaitAlerts("the controller is killed", alertUnderReplicated)
	m.await(`sum(kafka_cluster_partition_atminisr{namespace="three", topic="orders"}) == 3`)
	first.Start()
	m.awaitAlerts("it is back")

	first.Do("topic", "create", "strict", "-c", "min.insync.replicas=3")
	first.Do("topic", "create", "unreplicated", "--partitions", "3", "--replicas", "1")
	first.Stop()
	m.awaitAlerts("a node that two topics need is stopped", alertUnderReplicated, alertUnderMinISR, alertOffline)
	m.await(`sum(kafka_controller_kafkacontroller_offlinepartitionscount) == 1`)
	survivor := activeController(c, c.Others(first))
	for _, topic := range []string{"strict", "unreplicated"} {
		survivor.Do("topic", "delete", topic, "--yes")
	}
	m.awaitAlerts("those topics are deleted", alertUnderReplicated)

	second := c.Others(first, survivor)[0]
	second.Kill()
	m.awaitAlerts("the quorum is lost", alertUnderReplicated, alertUnderMinISR, alertOffline, alertController)
	m.await(`sum(sluice_topic_under_min_isr_partitions{topic="orders"}) == 3`)
	first.Begin()
	second.Start()
	m.awaitAlerts("all are back")
}
