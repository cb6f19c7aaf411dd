package beside

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// section is some tables of the summary. One of Kafka's is also a band of the chart.
type section struct {
	title, peer string
	rows, keys  []string
}

var sections = []section{
	{
		"Everyday loads; only sluice fsyncs", kafkaName, strings.Fields("java production defaults larger replay commits transactions blocking single exporter neighbour services"),
		[]string{"per_s", "cpu_us", "wait_p50_ms", "wait_p99_ms"},
	},
	{"Throughput", kafkaName, strings.Fields("d c a b p lz4 many small aged cold tls e1 e2 e3 small3"), []string{"produce_mbs", "produce_cpu", "consume_mbs", "consume_cpu"}},
	{"Background work", kafkaName, strings.Fields("small aged small3"), []string{"written_share", "total_cpu"}},
	{"Latency", kafkaName, strings.Fields("f3 f2 f1 f4 cold"), []string{"ack_p50_ms", "ack_p99_ms", "e2e_p99_ms", "server_cores"}},
	{"Memory", kafkaName, strings.Fields("d many e1"), []string{"rss_mb", "anon_mb", "idle_anon_mb"}},
	{"Start", kafkaName, strings.Fields("r1 r3"), []string{"ready_ms", "first_ack_ms"}},
	{"Other brokers", "peer", strings.Fields("kfake1 kfake2 js1 js2 js3"), []string{"produce_mbs", "produce_cpu", "consume_mbs", "consume_cpu"}},
	{"Agents", "Flume", strings.Fields("agent-a agent-b agent-c agent-d agent-e agent-f agent-g"), []string{"agent_mbs", "agent_cpu", "lines_per_s", "rss_mb"}},
	{"Parsing", "Collector", []string{"agent-h"}, []string{"agent_mbs", "agent_cpu", "lines_per_s", "rss_mb"}},
}

// report renders the rows that were measured.
type report struct {
	about   string
	results results
}

// measured has the pairs of the named rows.
func (r report) measured(names []string) (pairs []pair) {
	all := settings{}.rows()
	for _, name := range names {
		pairs = append(pairs, r.results.pairs(all[slices.IndexFunc(all, func(r row) bool { return r.name == name })])...)
	}
	return pairs
}

func (r report) allMeasured() (pairs []pair) {
	for _, row := range (settings{}).rows() {
		pairs = append(pairs, r.results.pairs(row)...)
	}
	return pairs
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
	if r.results, err = readResults(dirs); err != nil {
		return err
	}
	if len(r.results) == 0 {
		return fmt.Errorf("no row has a complete round; the servers' logs are in %s", last)
	}
	for name, text := range map[string]string{summaryFile: r.summary(), detailsFile: r.about + "\n\n" + r.details(), chartFile: r.chart()} {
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
	fmt.Fprintf(&b, "%s\n\nFigures are medians, sluice's before the peer's. A ratio is sluice ÷ peer, round by round, with its [range]. CPU is the servers'.\n"+
		"**Bold**: the peer was better in every round.\n", r.about)
	for _, s := range sections {
		for keys := range slices.Chunk(s.keys, 2) {
			b.WriteString(table(s, keys, r.measured(s.rows)))
		}
	}
	separator := "\n"
	for _, p := range r.allMeasured() {
		if warnings := p.warnings(); warnings != nil {
			fmt.Fprintf(&b, "%s- Row %s, %s: %s.\n", separator, p.name, p.server, strings.Join(warnings, "; "))
			separator = ""
		}
	}
	return b.String()
}

// table has three columns for each key, and a line for each pair with a value. It is empty without any.
func table(s section, keys []string, pairs []pair) string {
	head, lines := "\n| workload |", ""
	for _, key := range keys {
		head += fmt.Sprintf(" %s | %s | ratio |", metricOf(key).title, s.peer)
	}
	for _, p := range pairs {
		cells := ""
		for _, key := range keys {
			switch o, ok := p.outcome(metricOf(key)); {
			case !ok:
				cells += " | | |"
			case o.alone:
				cells += " " + withRange(o.own) + " | | |"
			default:
				cells += fmt.Sprintf(" %s | %s | %s |", formatNumber(o.own.Median), formatNumber(o.peer.Median), o.ratioCell())
			}
		}
		if strings.Trim(cells, " |") != "" {
			lines += "| " + p.title() + " |" + cells + "\n"
		}
	}
	if lines == "" {
		return ""
	}
	return head + "\n|---|" + strings.Repeat("--:|", 3*len(keys)) + "\n" + lines
}

func (o outcome) ratioCell() string {
	if o.wins() < 0 {
		return "**" + withRange(o.ratio) + "**"
	}
	return withRange(o.ratio)
}

func (r report) details() string {
	var b strings.Builder
	b.WriteString("Medians with their [range]; ratios are taken round by round. MB is 10^6 bytes of values or of input.\n")
	for _, p := range r.allMeasured() {
		fmt.Fprintf(&b, "\n### %s: %s\n\nRounds: %d.\n\n| measure | %s | %s | ratio |\n|---|--:|--:|--:|\n", p.name, p.title(), len(p.own), p.server, p.peer)
		for _, m := range metrics {
			if o, ok := p.outcome(m); ok && o.alone {
				fmt.Fprintf(&b, "| %s | %s | | |\n", m.title, withRange(o.own))
			} else if ok {
				fmt.Fprintf(&b, "| %s | %s | %s | %s |\n", m.title, withRange(o.own), withRange(o.peer), o.ratioCell())
			}
		}
		if warnings := p.warnings(); warnings != nil {
			fmt.Fprintf(&b, "\nWarning: %s.\n", strings.Join(warnings, "; "))
		}
	}
	return b.String()
}
