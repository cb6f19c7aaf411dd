//go:build linux

package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// section is a table of the summary, and a band of the chart.
type section struct {
	title      string
	rows, keys []string
}

var sections = []section{
	{"Throughput", strings.Fields("d c a b p lz4 many cold tls e1 e2"), []string{"produce_mbs", "produce_cpu", "consume_mbs", "consume_cpu"}},
	{"Latency", strings.Fields("f3 f2 f1 f4 cold"), []string{"ack_p50_ms", "ack_p99_ms", "e2e_p99_ms", "server_cores"}},
	{"Memory", strings.Fields("d many e1"), []string{"rss_mb", "anon_mb", "idle_anon_mb"}},
	{"Start", strings.Fields("r1 r3"), []string{"ready_ms", "first_ack_ms"}},
}

// report renders the rows that were measured.
type report struct {
	about  string
	rounds map[string]rounds
}

// measured keeps those of the named rows that have results.
func (r report) measured(names []string) (rows []row) {
	all := settings{}.rows()
	for _, name := range names {
		if _, ok := r.rounds[name]; ok {
			rows = append(rows, all[slices.IndexFunc(all, func(r row) bool { return r.name == name })])
		}
	}
	return rows
}

func (r report) allMeasured() []row {
	return slices.DeleteFunc(settings{}.rows(), func(row row) bool { return r.rounds[row.name].kafka == nil })
}

// writeReport prints the summary, and writes all files into the last of dirs.
func writeReport(dirs []string) error {
	if len(dirs) == 0 {
		return errors.New("-report needs the directory of a run")
	}
	last := dirs[len(dirs)-1]
	about, err := os.ReadFile(filepath.Join(last, aboutFile))
	if err != nil {
		return err
	}
	r := report{about: string(about)}
	if r.rounds, err = readRounds(dirs); err != nil {
		return err
	}
	if len(r.rounds) == 0 {
		return fmt.Errorf("no row has a complete round; the servers' logs are in %s", last)
	}
	for name, text := range map[string]string{summaryFile: r.summary(), detailsFile: r.details(), chartFile: r.chart()} {
		if err := os.WriteFile(filepath.Join(last, name), []byte(text), 0o644); err != nil {
			return err
		}
	}
	fmt.Print(r.summary())
	fmt.Fprintf(os.Stderr, "\n%s, %s and %s are in %s\n", summaryFile, detailsFile, chartFile, last)
	return nil
}

func (r report) summary() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s\n\nEach cell is sluice ÷ Kafka, as the median of the rounds with its [range], then (sluice / Kafka). CPU is the servers'.\n"+
		"**Bold**: Kafka was better in every round.\n", r.about)
	for _, s := range sections {
		rows := r.measured(s.rows)
		if len(rows) == 0 {
			continue
		}
		fmt.Fprintf(&b, "\n| row | %s |", strings.ToLower(s.title))
		for _, key := range s.keys {
			fmt.Fprintf(&b, " %s |", measureOf(key).title)
		}
		fmt.Fprintf(&b, "\n|---|---|%s\n", strings.Repeat("--:|", len(s.keys)))
		for _, row := range rows {
			fmt.Fprintf(&b, "| %s | %s |", row.name, row.title())
			for _, key := range s.keys {
				if o, ok := r.rounds[row.name].outcome(measureOf(key)); ok {
					b.WriteString(" " + summaryCell(o))
				}
				b.WriteString(" |")
			}
			b.WriteString("\n")
		}
	}
	separator := "\n"
	for _, row := range r.allMeasured() {
		if warnings := r.rounds[row.name].warnings(); warnings != nil {
			fmt.Fprintf(&b, "%s- Row %s: %s.\n", separator, row.name, strings.Join(warnings, "; "))
			separator = ""
		}
	}
	return b.String()
}

func summaryCell(o outcome) string {
	ratio := o.ratio.String()
	if o.winner() == kafkaName {
		ratio = "**" + ratio + "**"
	}
	return fmt.Sprintf("%s (%s / %s)", ratio, figure(o.sluice.median), figure(o.kafka.median))
}

func (r report) details() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s\n\nMedians with their [range]; ratios are taken round by round. MB is 10^6 bytes of values.\n", r.about)
	for _, row := range r.allMeasured() {
		rounds := r.rounds[row.name]
		fmt.Fprintf(&b, "\n### %s: %s\n\nRounds: %d.\n\n| measure | Kafka | sluice | sluice ÷ Kafka | better in every round |\n|---|--:|--:|--:|---|\n",
			row.name, row.title(), len(rounds.sluice))
		for _, m := range measures {
			if o, ok := rounds.outcome(m); ok {
				fmt.Fprintf(&b, "| %s | %s | %s | %s | %s |\n", m.title, o.kafka, o.sluice, o.ratio, o.winner())
			}
		}
		if warnings := rounds.warnings(); warnings != nil {
			fmt.Fprintf(&b, "\nWarning: %s.\n", strings.Join(warnings, "; "))
		}
	}
	return b.String()
}
