package beside

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/internal/load/measure"
)

// The files of a run's directory.
const (
	aboutFile   = "about.txt"
	runsFile    = "runs.jsonl"
	summaryFile = "summary.md"
	detailsFile = "details.md"
	chartFile   = "vs-kafka.svg"
)

const (
	kafkaName     = "Kafka"
	sluiceName    = "sluice"
	flumeName     = "flume"
	otelName      = "otel"
	kfakeName     = "kfake"
	jetStreamName = "JetStream"
)

// values are the measurements of one run, by the key of their measure.
type values map[string]float64

// result is a line of runsFile. Round 0 does not count.
type result struct {
	Row    string `json:"row"`
	Server string `json:"server"`
	Round  int    `json:"round"`
	Values values `json:"values"`
}

// direction says which way a metric is better.
type direction int

const (
	lower  direction = -1
	higher direction = 1
)

type metric struct {
	key, title string
	better     direction // 0: neither
}

var metrics = []metric{
	{"ready_ms", "all brokers listed, ms", lower},
	{"first_ack_ms", "first ack, ms", lower},
	{"per_s", "a second", higher},
	{"cpu_us", "CPU each, µs", lower},
	{"wait_p50_ms", "latency p50, ms", lower},
	{"wait_p99_ms", "latency p99, ms", lower},
	{"produce_mbs", "produce MB/s", higher},
	{"on_disk_mbs", "produce until all is on disk, MB/s", higher},
	{"produce_cpu", "produce CPU s/GB", lower},
	{"produce_client_cpu", "produce, client's CPU s/GB", 0},
	{"consume_mbs", "consume MB/s", higher},
	{"consume_cpu", "consume CPU s/GB", lower},
	{"consume_client_cpu", "consume, client's CPU s/GB", 0},
	{"written_share", "bytes written ÷ produced", lower},
	{"total_cpu", "CPU s/GB until idle", lower},
	{"disk_read_share", "bytes read from disk per byte consumed", 0},
	{"ack_p50_ms", "ack p50, ms", lower},
	{"ack_p99_ms", "ack p99, ms", lower},
	{"e2e_p50_ms", "to consumer p50, ms", lower},
	{"e2e_p99_ms", "to consumer p99, ms", lower},
	{"server_cores", "CPU, cores", lower},
	{"offered_per_s", "records offered a second", 0},
	{"agent_mbs", "MB/s", higher},
	{"agent_cpu", "CPU s/GB", lower},
	{"lines_per_s", "lines a second", higher},
	{"load", "load average before the run", 0},
	{"peak_anon_mb", "peak anonymous, MB", lower},
	{"rss_mb", "peak RSS, MB", lower},
	{"anon_mb", "anonymous at the end, MB", lower},
	{"idle_anon_mb", "anonymous when idle, MB", lower},
}

func metricOf(key string) metric {
	return metrics[slices.IndexFunc(metrics, func(m metric) bool { return m.key == key })]
}

// brief is for the progress line.
func (v values) brief() string {
	var parts []string
	for _, key := range []string{"first_ack_ms", "per_s", "cpu_us", "wait_p50_ms", "produce_mbs", "produce_cpu", "consume_mbs", "consume_cpu", "written_share", "ack_p99_ms", "server_cores", "agent_mbs", "agent_cpu"} {
		if x, ok := v[key]; ok {
			parts = append(parts, metricOf(key).title+" "+formatNumber(x))
		}
	}
	return strings.Join(parts, "; ")
}

func formatNumber(v float64) string {
	decimals := 3
	switch {
	case v >= 100:
		decimals = 0
	case v >= 10:
		decimals = 1
	case v >= 0.1:
		decimals = 2
	}
	return strconv.FormatFloat(v, 'f', decimals, 64)
}

func withRange(s measure.Spread) string {
	return fmt.Sprintf("%s [%s-%s]", formatNumber(s.Median), formatNumber(s.Min), formatNumber(s.Max))
}

// results are the counted runs by row, server and round.
type results map[string]map[string]map[int]values

func (all results) add(r result) {
	if r.Round == 0 {
		return
	}
	if all[r.Row] == nil {
		all[r.Row] = map[string]map[int]values{}
	}
	if all[r.Row][r.Server] == nil {
		all[r.Row][r.Server] = map[int]values{}
	}
	all[r.Row][r.Server][r.Round] = r.Values
}

// pair is a server's runs of a row, and those of the row's peer in the same rounds.
type pair struct {
	row
	server     string
	own, other []values // other is nil for an agent that ran without Flume
}

// pairs has one for each server but the peer. A broker's rounds count only beside its peer's.
func (all results) pairs(r row) (pairs []pair) {
	servers := all[r.name]
	alone := r.isAgent() && (servers[r.peer] == nil || len(servers) == 1)
	for _, server := range slices.Sorted(maps.Keys(servers)) {
		p := pair{row: r, server: server}
		for round, own := range servers[server] {
			if other := servers[r.peer][round]; alone {
				p.own = append(p.own, own)
			} else if other != nil && server != r.peer {
				p.own, p.other = append(p.own, own), append(p.other, other)
			}
		}
		if p.own != nil {
			pairs = append(pairs, p)
		}
	}
	return pairs
}

func (p pair) title() string {
	if p.server == sluiceName {
		return p.row.title()
	}
	return p.row.title() + " (" + p.server + ")"
}

// outcome compares a server with its peer by one metric.
type outcome struct {
	metric
	own, peer measure.Spread
	ratio     measure.Spread // own ÷ peer, round by round
	alone     bool           // only own is set
}

// outcome is false if the server lacks the metric. Rounds in which the peer lacks it, or has zero, do not count unless all are such.
func (p pair) outcome(m metric) (outcome, bool) {
	var own, paired [][2]float64
	for i := range p.own {
		if x, ok := p.own[i][m.key]; ok {
			if own = append(own, [2]float64{x}); p.other != nil && p.other[i][m.key] > 0 {
				paired = append(paired, [2]float64{x, p.other[i][m.key]})
			}
		}
	}
	if paired != nil {
		own = paired
	}
	return outcome{m, measure.SpreadOf(own, func(x [2]float64) float64 { return x[0] }), measure.SpreadOf(paired, func(x [2]float64) float64 { return x[1] }),
		measure.SpreadOf(paired, func(x [2]float64) float64 { return x[0] / x[1] }), paired == nil}, own != nil
}

// wins is 1 if the server was better in every round, -1 if its peer was, and else 0.
func (o outcome) wins() int {
	switch {
	case o.alone || o.ratio.Min <= 1 && o.ratio.Max >= 1:
		return 0
	case o.ratio.Min > 1:
		return int(o.better)
	}
	return -int(o.better)
}

// warnings say why the row's results deserve less trust.
func (p pair) warnings() (list []string) {
	of := func(runs []values, key string) measure.Spread {
		return measure.SpreadOf(runs, func(v values) float64 { return v[key] })
	}
	both := slices.Concat(p.other, p.own)
	if of(both, "wrong").Max > 0 {
		list = append(list, "a run had a wrong output and does not count")
	}
	if jit := of(p.other, "jit_share").Median; jit > 0.1 {
		list = append(list, fmt.Sprintf("%.0f %% of Kafka's CPU went to its JIT compiler (raise -warm or -rounds)", 100*jit))
	}
	if busy := of(both, "busy_cores").Median; busy > 0.25 {
		list = append(list, fmt.Sprintf("%.1f cores were busy before the runs", busy))
	}
	if of(both, "burst").Max > 0 {
		list = append(list, "a run produced for under 20 s and under 4 GB, so background work may have come after it")
	}
	if _, cold := both[0]["disk_read_share"]; cold && of(both, "disk_read_share").Min < 0.9 {
		list = append(list, "a run read less than 90 % of the data from disk")
	}
	return list
}

// readResults lets a later directory replace an earlier one's rows, if it has a complete round of them.
func readResults(dirs []string) (results, error) {
	all := results{}
	for _, dir := range dirs {
		one := results{}
		if err := readLines(filepath.Join(dir, runsFile), one.add); err != nil {
			return nil, err
		}
		for _, r := range (settings{}).rows() {
			if one.pairs(r) != nil {
				all[r.name] = one[r.name]
			}
		}
	}
	return all, nil
}

// readLines decodes a file of JSON lines.
func readLines[T any](file string, each func(T)) error {
	text, err := os.ReadFile(file)
	for d, n := json.NewDecoder(bytes.NewReader(text)), 1; err == nil && d.More(); n++ {
		var line T
		if err := d.Decode(&line); err != nil {
			return fmt.Errorf("%s: result %d: %w", file, n, err)
		}
		each(line)
	}
	return err
}
