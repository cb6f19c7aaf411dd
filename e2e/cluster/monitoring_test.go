package cluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/load/freeport"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// monitoringQuery must return series that have the labels which its texts print.
type monitoringQuery struct{ where, expr, texts string }

var (
	promComparison = regexp.MustCompile(` (==|!=|<|>) `)
	promSelector   = regexp.MustCompile(`\b(?:sluice|process|go)_\w+(?:\{[^}]*\})?`)
	promGrouping   = regexp.MustCompile(`\b(?:by|on|group_left) \(([^)]*)\)`)
	promPrinted    = regexp.MustCompile(`\{\{ ?(?:\$labels\.)?(\w+) ?\}\}`)
	promVariable   = regexp.MustCompile(`^label_values\((.*), (\w+)\)$`)
)

// monitoringQueries are those of the generated rules and dashboard.
func monitoringQueries(t *testing.T, rules, dashboard string) (list []monitoringQuery) {
	var r struct {
		Groups []struct {
			Rules []struct {
				Alert, Expr string
				Annotations map[string]string
			}
		}
	}
	var d struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr, LegendFormat string }
		}
		Templating struct {
			List []struct{ Name, Query string }
		}
	}
	if err := errors.Join(yaml.Unmarshal([]byte(rules), &r), json.Unmarshal([]byte(dashboard), &d)); err != nil {
		t.Fatal(err)
	}
	for _, rule := range r.Groups[0].Rules {
		// With bool, a comparison keeps the series of a healthy cluster.
		list = append(list, monitoringQuery{rule.Alert, promComparison.ReplaceAllString(rule.Expr, " $1 bool "), fmt.Sprint(rule.Annotations)})
	}
	chosen := strings.NewReplacer("$job", "sluice", "$node", ".+", "$__rate_interval", "1m")
	for _, p := range d.Panels {
		for _, q := range p.Targets {
			list = append(list, monitoringQuery{"panel " + p.Title, chosen.Replace(q.Expr), q.LegendFormat})
		}
	}
	for _, v := range d.Templating.List {
		if m := promVariable.FindStringSubmatch(v.Query); m != nil {
			list = append(list, monitoringQuery{"variable " + v.Name, chosen.Replace(m[1]), "{{" + m[2] + "}}"})
		}
	}
	return list
}

// prometheusAt is the address of a Prometheus server.
type prometheusAt string

// labels returns the label names of a query's series. No series is an error.
func (p prometheusAt) labels(expr string) (map[string]bool, error) {
	res, err := http.PostForm("http://"+string(p)+"/api/v1/query", url.Values{"query": {expr}})
	if err != nil {
		return nil, err
	}
	var answer struct {
		Error string
		Data  struct {
			Result []struct{ Metric map[string]string }
		}
	}
	if err := errors.Join(json.NewDecoder(res.Body).Decode(&answer), res.Body.Close()); err != nil {
		return nil, err
	}
	if len(answer.Data.Result) == 0 {
		return nil, fmt.Errorf("no series for %s %s", expr, answer.Error)
	}
	names := map[string]bool{}
	for _, series := range answer.Data.Result {
		for name := range series.Metric {
			names[name] = true
		}
	}
	return names, nil
}

// check fails if q is invalid, or names a metric or a label that does not exist.
func (p prometheusAt) check(q monitoringQuery) error {
	selected := map[string]bool{}
	for _, selector := range promSelector.FindAllString(q.expr, -1) {
		names, err := p.labels(selector)
		if err != nil {
			return err
		}
		for name := range names {
			selected[name] = true
		}
	}
	for _, m := range promGrouping.FindAllStringSubmatch(q.expr, -1) {
		for name := range strings.SplitSeq(m[1], ", ") {
			if !selected[name] {
				return fmt.Errorf("no metric in %s has the label %s", q.expr, name)
			}
		}
	}
	returned, err := p.labels(q.expr)
	for _, m := range promPrinted.FindAllStringSubmatch(q.texts, -1) {
		if err == nil && !returned[m[1]] {
			err = fmt.Errorf("the result of %s has no label %s", q.expr, m[1])
		}
	}
	return err
}

// monitoringProcess runs cmd until the test ends, and returns the file with its output.
func monitoringProcess(t *testing.T, dir string, cmd *exec.Cmd) string {
	log, err := os.CreateTemp(dir, "log")
	if err != nil {
		t.Fatal(err)
	}
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = dir, append(os.Environ(), "TMPDIR="+dir), log, log, harness.WithTheTest()
	if err := errors.Join(cmd.Start(), log.Close()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill() // the demo's nodes end with it
		_ = cmd.Wait()
	})
	return log.Name()
}

const monitoringDeadLetters = `a.sources = s
a.channels = c
a.sinks = k
a.channels.c.type = memory
a.sources.s.type = seq
a.sources.s.totalEvents = 1
a.sources.s.channels = c
a.sources.s.interceptors = i
a.sources.s.interceptors.i.type = json
a.sinks.k.type = null
a.sinks.k.channel = c
`

const monitoringEdgeAgent = `version: 1
agents:
  edge:
    placement: hosts
    sources: {s: {type: seq, channels: [c]}}
    channels: {c: {type: memory}}
    sinks: {k: {type: "null", channel: c}}
`

const monitoringTable = `version: 1
agents:
  table:
    channels: {c: {type: topic, topic: tiered}}
    sinks: {k: {type: iceberg, channel: c, warehouse: "file://%s/warehouse", commitInterval: 1s}}
`

// monitoringTargets starts the demo's three brokers and its agent, and a node with the TLS listener, audit log and dead letters that they lack.
func monitoringTargets(t *testing.T, dir string) []string {
	output := monitoringProcess(t, dir, harness.Command(nil, "demo", "--nodes", "3", "--rate", "200", "--http", "127.0.0.1:0"))
	files := harness.SecuredBrokers{T: t, Dir: dir}
	files.IssueCertificates("node")
	topology := files.File("dead.conf", []byte(monitoringDeadLetters))
	secured := harness.Start(t, filepath.Join(dir, "secured.log"), harness.Command(nil, "serve", topology, "--node", "secured", "--data", filepath.Join(dir, "secured"), "--ready-json",
		"--http", "127.0.0.1:0", "--kafka", "SSL://127.0.0.1:0", "--tls-cert", filepath.Join(dir, "node.pem"), "--audit-log", "stderr"))
	secured.MustBeReady()
	var nodes [][]string
	harness.Until(t, "the demo names its nodes", func() bool {
		nodes = regexp.MustCompile(`--server http://(\S+)`).FindAllStringSubmatch(harness.LastLines(output, 1000), -1)
		return len(nodes) >= 4
	})
	// The demo's sink writes in process, so Produce requests need a client.
	kafka := regexp.MustCompile(`--bootstrap-server (\S+)`).FindStringSubmatch(harness.LastLines(output, 1000))[1]
	for _, verb := range []string{"create", "produce"} {
		if _, stderr, code := harness.CallWith(t, "record\n", "topic", verb, "clients", "--bootstrap-server", kafka); code != 0 {
			t.Fatalf("topic %s: %s", verb, stderr)
		}
	}
	readAsShareGroup(t, []string{kafka}, "clients")
	return []string{secured.HTTP, nodes[0][1], nodes[1][1], nodes[2][1], nodes[3][1], startWithOptionalMetrics(t, dir, kafka)}
}

// startWithOptionalMetrics starts a node with a tiered topic and its Iceberg table, a link to source, a fleet with a rollout and an unready streams group, and returns its HTTP address.
func startWithOptionalMetrics(t *testing.T, dir, source string) string {
	kafka, store := harness.FreeAddr(t), filepath.Join(dir, "tier")
	harness.Must(t, os.Mkdir(store, 0o700))
	n := harness.Start(t, filepath.Join(dir, "optional.log"), harness.Command(nil, "serve", "--node", "optional", "--data", filepath.Join(dir, "optional"), "--ready-json",
		"--disk", filepath.Join(dir, "optional-disk"),
		"--http", "127.0.0.1:0", "--kafka", kafka, "--fleet", "127.0.0.1:0", "--tier", "file://"+store))
	n.MustBeReady()
	edge := filepath.Join(dir, "edge.yaml")
	harness.WriteFile(t, edge, monitoringEdgeAgent)
	table := filepath.Join(dir, "table.yaml")
	harness.WriteFile(t, table, fmt.Sprintf(monitoringTable, dir))
	for _, args := range [][]string{
		{"topic", "create", "tiered", "-c", "remote.storage.enable=true", "--bootstrap-server", kafka},
		{"topic", "produce", "tiered", "--bootstrap-server", kafka},
		{"link", "create", "demo", "--from", source, "--topics", "clients", "--server", n.HTTP},
		{"fleet", "token", "create", "--server", n.HTTP},
		{"deploy", edge, "--server", n.HTTP},
		{"deploy", table, "--server", n.HTTP},
	} {
		if _, stderr, code := harness.CallWith(t, `{"record": 1}`+"\n", args...); code != 0 {
			t.Fatalf("%s: %s", args, stderr)
		}
	}
	leaveGroupUnready(t, n, kafka)
	return n.HTTP
}

func needPrometheus(t *testing.T) {
	if _, err := exec.LookPath("prometheus"); err != nil {
		t.Skip("prometheus is not installed; Debian has it in the package of that name")
	}
}

// startPrometheus returns the server, and the file with its output.
func startPrometheus(t *testing.T, dir, config string) (prometheusAt, string) {
	addr, err := freeport.Addr()
	if err := errors.Join(err, os.WriteFile(filepath.Join(dir, "prometheus.yml"), []byte(config), 0o600)); err != nil {
		t.Fatal(err)
	}
	log := monitoringProcess(t, dir, exec.Command("prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=tsdb", "--web.listen-address="+addr))
	return prometheusAt(addr), log
}

func TestMonitoringQueriesFindTheirSeriesInPrometheus(t *testing.T) {
	tier.Long(t)
	needPrometheus(t)
	t.Parallel()
	dir := harness.WorkDir(t)
	rules, _, _ := harness.Call(t, "generate", "alerts")
	dashboard, _, _ := harness.Call(t, "generate", "grafana")
	queries := monitoringQueries(t, rules, dashboard)
	if len(queries) < 40 {
		t.Fatalf("found only %d queries", len(queries))
	}
	config := fmt.Sprintf("scrape_configs:\n- {job_name: sluice, scrape_interval: 1s, static_configs: [{targets: ['%s']}]}\n", strings.Join(monitoringTargets(t, dir), "', '"))
	p, log := startPrometheus(t, dir, config)

	deadline := time.Now().Add(harness.StillMax)
	for _, q := range queries {
		err := p.check(q)
		for ; err != nil && time.Now().Before(deadline); err = p.check(q) { // a rate needs two scrapes
			time.Sleep(200 * time.Millisecond)
		}
		if err != nil {
			t.Errorf("%s: %v", q.where, err)
		}
	}
	for _, wrong := range []monitoringQuery{
		{expr: "sluice_ready or sluice_no_such_metric"}, {expr: `sluice_ready{no_such="label"}`}, {expr: "sum by (no_such) (sluice_ready)"},
		{expr: "sum(sluice_ready)", texts: "{{ $labels.node }}"}, {expr: "sum(sluice_ready"},
	} {
		if p.check(wrong) == nil {
			t.Errorf("the check accepts %+v", wrong)
		}
	}
	if t.Failed() {
		t.Log(harness.LastLines(log, 20))
	}
}
