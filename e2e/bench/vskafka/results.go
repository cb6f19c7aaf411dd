//go:build linux

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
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
	kafkaName  = "Kafka"
	sluiceName = "sluice"
)

// values are the figures of one run, by the key of their measure.
type values map[string]float64

// result is a line of runsFile. Round 0 does not count.
type result struct {
	Row    string `json:"row"`
	Server string `json:"server"`
	Round  int    `json:"round"`
	Values values `json:"values"`
}

// direction says which way a measure is better.
type direction int

const (
	lower  direction = -1
	higher direction = 1
)

type measure struct {
	key, title string
	better     direction // 0: neither
}

var measures = []measure{
	{"ready_ms", "all brokers listed, ms", lower},
	{"first_ack_ms", "first ack, ms", lower},
	{"produce_mbs", "produce MB/s", higher},
	{"on_disk_mbs", "produce until all is on disk, MB/s", higher},
	{"produce_cpu", "produce CPU s/GB", lower},
	{"produce_client_cpu", "produce, client's CPU s/GB", 0},
	{"consume_mbs", "consume MB/s", higher},
	{"consume_cpu", "consume CPU s/GB", lower},
	{"consume_client_cpu", "consume, client's CPU s/GB", 0},
	{"disk_read_share", "bytes read from disk per byte consumed", 0},
	{"ack_p50_ms", "ack p50, ms", lower},
	{"ack_p99_ms", "ack p99, ms", lower},
	{"e2e_p50_ms", "to consumer p50, ms", lower},
	{"e2e_p99_ms", "to consumer p99, ms", lower},
	{"server_cores", "CPU, cores", lower},
	{"offered_per_s", "records offered a second", 0},
	{"rss_mb", "peak RSS, MB", lower},
	{"anon_mb", "anonymous at the end, MB", lower},
	{"idle_anon_mb", "anonymous when idle, MB", lower},
}

func measureOf(key string) measure {
	return measures[slices.IndexFunc(measures, func(m measure) bool { return m.key == key })]
}

// brief is for the progress line.
func (v values) brief() string {
	var parts []string
	for _, key := range []string{"first_ack_ms", "produce_mbs", "produce_cpu", "consume_mbs", "consume_cpu", "ack_p99_ms", "server_cores"} {
		if x, ok := v[key]; ok {
			parts = append(parts, measureOf(key).title+" "+figure(x))
		}
	}
	return strings.Join(parts, "; ")
}

func figure(v float64) string {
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

// spread is the median and the range of some rounds.
type spread struct{ median, min, max float64 }

func spreadOf(xs []float64) spread {
	sorted, n := slices.Sorted(slices.Values(xs)), len(xs)
	return spread{(sorted[(n-1)/2] + sorted[n/2]) / 2, sorted[0], sorted[n-1]}
}

func (s spread) String() string {
	return fmt.Sprintf("%s [%s-%s]", figure(s.median), figure(s.min), figure(s.max))
}

// rounds are the counted runs of a row, in order. If it was interrupted, Kafka may have one more.
type rounds struct{ kafka, sluice []values }

// outcome compares the servers by one measure.
type outcome struct {
	measure
	kafka, sluice spread
	ratio         spread // sluice ÷ Kafka, round by round
}

// outcome is false if the row lacks the measure, or Kafka's figure was always zero.
func (r rounds) outcome(m measure) (outcome, bool) {
	var kafka, sluice, ratios []float64
	for i := range min(len(r.kafka), len(r.sluice)) {
		if k, s := r.kafka[i][m.key], r.sluice[i][m.key]; k > 0 {
			kafka, sluice, ratios = append(kafka, k), append(sluice, s), append(ratios, s/k)
		}
	}
	if len(ratios) == 0 {
		return outcome{}, false
	}
	return outcome{m, spreadOf(kafka), spreadOf(sluice), spreadOf(ratios)}, true
}

// winner is the server that was better in every round, if one was.
func (o outcome) winner() string {
	switch {
	case o.better == higher && o.ratio.min > 1, o.better == lower && o.ratio.max < 1:
		return sluiceName
	case o.better == higher && o.ratio.max < 1, o.better == lower && o.ratio.min > 1:
		return kafkaName
	}
	return ""
}

// warnings say why the row's figures deserve less trust.
func (r rounds) warnings() (list []string) {
	of := func(runs []values, key string) spread {
		var xs []float64
		for _, v := range runs {
			xs = append(xs, v[key])
		}
		return spreadOf(xs)
	}
	both := slices.Concat(r.kafka, r.sluice)
	if jit := of(r.kafka, "jit_share").median; jit > 0.1 {
		list = append(list, fmt.Sprintf("%.0f %% of Kafka's CPU went to its JIT compiler (raise -warm or -rounds)", 100*jit))
	}
	if busy := of(both, "busy_cores").median; busy > 0.25 {
		list = append(list, fmt.Sprintf("%.1f cores were busy before the runs", busy))
	}
	if of(both, "cut_short").max > 0 {
		list = append(list, "a run reached its time limit before all was sent")
	}
	if _, cold := both[0]["disk_read_share"]; cold && of(both, "disk_read_share").min < 0.9 {
		list = append(list, "a run read less than 90 % of the data from disk")
	}
	return list
}

// readRounds returns the rows that have a complete round. A later directory replaces an earlier one's rows.
func readRounds(dirs []string) (map[string]rounds, error) {
	all := map[string]rounds{}
	for _, dir := range dirs {
		f, err := os.Open(filepath.Join(dir, runsFile))
		if err != nil {
			return nil, err
		}
		rows, err := decodeRounds(f)
		if err := errors.Join(err, f.Close()); err != nil {
			return nil, fmt.Errorf("%s: %w", f.Name(), err)
		}
		maps.Copy(all, rows)
	}
	return all, nil
}

func decodeRounds(in io.Reader) (map[string]rounds, error) {
	rows := map[string]rounds{}
	for d := json.NewDecoder(in); d.More(); {
		var line result
		if err := d.Decode(&line); err != nil {
			return nil, err
		}
		r := rows[line.Row]
		switch {
		case line.Round == 0:
		case line.Server == kafkaName:
			r.kafka = append(r.kafka, line.Values)
		default:
			r.sluice = append(r.sluice, line.Values)
		}
		rows[line.Row] = r
	}
	maps.DeleteFunc(rows, func(_ string, r rounds) bool { return len(r.kafka) == 0 || len(r.sluice) == 0 })
	return rows, nil
}
