//go:build linux

package main

import (
	"encoding/xml"
	"strings"
	"testing"
)

func TestReportComparesCountedRoundsPairwise(t *testing.T) {
	rows, err := decodeRounds(strings.NewReader(`
{"row":"d","server":"Kafka","round":0,"values":{"produce_mbs":1}}
{"row":"d","server":"sluice","round":0,"values":{"produce_mbs":900}}
{"row":"d","server":"Kafka","round":1,"values":{"produce_mbs":400,"produce_cpu":2,"consume_mbs":500,"jit_share":0.3}}
{"row":"d","server":"sluice","round":1,"values":{"produce_mbs":200,"produce_cpu":1,"consume_mbs":400}}
{"row":"d","server":"Kafka","round":2,"values":{"produce_mbs":200,"produce_cpu":2,"consume_mbs":500,"jit_share":0.3}}
{"row":"d","server":"sluice","round":2,"values":{"produce_mbs":180,"produce_cpu":1,"consume_mbs":600}}
{"row":"d","server":"Kafka","round":3,"values":{"produce_mbs":9000,"jit_share":0.3}}
{"row":"f3","server":"Kafka","round":1,"values":{"ack_p99_ms":1}}`))
	if err != nil {
		t.Fatal(err)
	}
	r := report{about: "<Kafka> & sluice", rounds: rows}
	want := "| d | 1 KiB; only sluice syncs | **0.70 [0.50-0.90]** (190 / 300) | 0.50 [0.50-0.50] (1.00 / 2.00) | 1.00 [0.80-1.20] (500 / 500) | |\n"
	if got := r.summary(); !strings.Contains(got, want) || !strings.Contains(got, "Row d: 30 % of Kafka's CPU") || strings.Contains(got, "f3") {
		t.Errorf("want %q, a warning about the JIT and no row f3 in:\n%s", want, got)
	}
	if err := xml.Unmarshal([]byte(r.chart()), new(struct{})); err != nil {
		t.Errorf("the chart is not XML: %v", err)
	}
}

func TestEveryRowIsInTheSummary(t *testing.T) {
	shown := map[string]bool{}
	for _, s := range sections {
		for _, name := range s.rows {
			shown[name] = true
		}
	}
	all := settings{}.rows()
	for _, r := range all {
		if !shown[r.name] {
			t.Errorf("row %s is in no section", r.name)
		}
	}
	if len(shown) != len(all) {
		t.Errorf("the sections name %d rows, and there are %d", len(shown), len(all))
	}
}
