// Package bench measures the throughput of agents, producers and consumers.
package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/load/measure"
)

// AgentFlags are the flags of sluice bench agent.
type AgentFlags struct {
	Workloads   []string
	Lines, Runs int
	Flush, Dir  string
	Keep        bool
}

// workload is the lines of a flume.conf, without "a1.sources.r1." and so on.
type workload struct{ source, channel, sink string }

const (
	tailing = `type = TAILDIR
positionFile = ${sys:dir}/positions.json
filegroups = f1
filegroups.f1 = ${sys:input}
batchSize = 1000`
	inMemory = `type = memory
capacity = 100000
transactionCapacity = 1000`
	inFile = `type = file
checkpointDir = ${sys:dir}/checkpoint
dataDirs = ${sys:dir}/data
capacity = 1000000
transactionCapacity = 10000`
	toFiles = `type = file_roll
sink.directory = ${sys:dir}/out
sink.rollInterval = 0
sink.batchSize = 1000`
)

var Workloads = map[string]workload{
	"a": {source: tailing, channel: inMemory, sink: toFiles},
	"b": {source: tailing, channel: inFile, sink: toFiles},
	"c": {source: "type = syslogtcp\nhost = 127.0.0.1\nport = ${sys:port}", channel: inMemory, sink: toFiles},
	"d": {source: "type = http\nbind = 127.0.0.1\nport = ${sys:port}", channel: inMemory, sink: toFiles},
	"e": {source: tailing + `
interceptors = i1 i2 i3
interceptors.i1.type = regex_filter
interceptors.i1.regex = status=(200|500)\\s
interceptors.i2.type = timestamp
interceptors.i3.type = host`, channel: inMemory, sink: toFiles + "\nsink.serializer = header_and_text"},
}

// conf is the workload as a flume.conf.
func (w workload) conf() string {
	var b strings.Builder
	b.WriteString("a1.sources = r1\na1.channels = c1\na1.sinks = k1\n")
	for _, part := range [][2]string{{"sources.r1", w.source + "\nchannels = c1"}, {"channels.c1", w.channel}, {"sinks.k1", w.sink + "\nchannel = c1"}} {
		for _, line := range strings.Split(part[1], "\n") {
			fmt.Fprintf(&b, "a1.%s.%s\n", part[0], line)
		}
	}
	return b.String()
}

// measured is one run, or the medians of several.
type measured struct {
	Workload string  `json:"workload"`
	Runs     int     `json:"runs"`
	Lines    int     `json:"lines"`
	Bytes    int64   `json:"bytes"` // of input
	Seconds  float64 `json:"seconds"`
	PerSec   float64 `json:"linesPerSecond"`
	MBPerSec float64 `json:"megabytesPerSecond"`
	CPUPerGB float64 `json:"cpuSecondsPerGigabyte"`
	PeakMB   float64 `json:"peakMegabytes"`
	Twice    int     `json:"duplicates"` // the most in any run
}

func Agent(cmd *cobra.Command, f *AgentFlags, form string) error {
	dir, err := os.MkdirTemp(f.Dir, "sluice-bench-")
	if err != nil {
		return err
	}
	if !f.Keep {
		defer os.RemoveAll(dir)
	}
	results := []measured{}
	for _, name := range f.Workloads {
		format := measure.Workloads[name].Input
		input := filepath.Join(dir, "input."+string(format))
		if _, err := os.Stat(input); err != nil {
			if err := measure.WriteInput(input, format, f.Lines); err != nil {
				return err
			}
		}
		var runs []measured
		for i := range f.Runs {
			m, err := benchOnce(cmd.Context(), name, filepath.Join(dir, fmt.Sprintf("%s-%d", name, i)), input, f)
			if err != nil {
				return fmt.Errorf("workload %s, run %d: %w", name, i+1, err)
			}
			fmt.Fprintf(cmd.ErrOrStderr(), "%s, run %d of %d: %.2f s, %.2f CPU s/GB, %.0f MB\n", name, i+1, f.Runs, m.Seconds, m.CPUPerGB, m.PeakMB)
			runs = append(runs, m)
		}
		results = append(results, medians(runs))
	}
	var rows [][]string
	for _, m := range results {
		rows = append(rows, []string{m.Workload, fmt.Sprint(m.Runs), fmt.Sprint(m.Lines), fmt.Sprintf("%.2f", m.Seconds), fmt.Sprintf("%.0f", m.PerSec/1000),
			fmt.Sprintf("%.0f", m.MBPerSec), fmt.Sprintf("%.2f", m.CPUPerGB), fmt.Sprintf("%.0f", m.PeakMB), fmt.Sprint(m.Twice)})
	}
	return cli.TableOrJSON(cmd.OutOrStdout(), form, results, "WORKLOAD RUNS LINES SECONDS KLINES/S MB/S CPU-S/GB PEAK-MB DUPLICATES", rows)
}

func benchOnce(ctx context.Context, name, dir, input string, f *AgentFlags) (measured, error) {
	self, err := os.Executable()
	if err != nil {
		return measured{}, err
	}
	if !f.Keep {
		defer os.RemoveAll(dir)
	}
	a := measure.Agent{
		Workload: measure.Workloads[name], Config: Workloads[name].conf(), ConfigName: "flume.conf", Input: input, Dir: dir,
		Command: []string{self, "agent", "-n", "a1", "-f", "@CONF@", "--data", "@DIR@/store", "--flush", f.Flush,
			"--no-reload-conf", "--log-level", "warn", "-Ddir=@DIR@", "-Dinput=@IN@", "-Dport=@PORT@"},
		HTTPForm: "flume", HTTPPath: "/", Quiet: 300 * time.Millisecond, Patience: 30 * time.Second,
	}
	// Duplicates are a figure here, and order is not judged.
	if a.Split, a.WholeLines = 0, true; a.Form == "equal" {
		a.Form = "ids"
	}
	r, err := a.Run(ctx)
	if err == nil && r.Found.Missing+r.Found.Unknown > 0 {
		err = errors.New("the output is wrong: " + r.Verdict)
	}
	if err = cmp.Or(err, r.Exit); err != nil {
		return measured{}, errors.Join(err, tail(filepath.Join(dir, "log")))
	}
	return measured{
		Workload: name, Runs: 1, Lines: r.Lines, Bytes: r.Bytes, Seconds: r.Seconds, PerSec: float64(r.Lines) / r.Seconds, MBPerSec: float64(r.Bytes) / 1e6 / r.Seconds,
		CPUPerGB: r.CPU / (float64(r.Bytes) / 1e9), PeakMB: float64(r.PeakRSS) / 1e6, Twice: r.Found.Duplicate,
	}, nil
}

// medians are those of the runs, field by field.
func medians(runs []measured) measured {
	m := runs[0]
	m.Runs = len(runs)
	median := func(of func(measured) float64) float64 { return measure.SpreadOf(runs, of).Median }
	m.Seconds = median(func(r measured) float64 { return r.Seconds })
	m.PerSec = median(func(r measured) float64 { return r.PerSec })
	m.MBPerSec = median(func(r measured) float64 { return r.MBPerSec })
	m.CPUPerGB = median(func(r measured) float64 { return r.CPUPerGB })
	m.PeakMB = median(func(r measured) float64 { return r.PeakMB })
	for _, r := range runs {
		m.Twice = max(m.Twice, r.Twice)
	}
	return m
}

// tail is the end of a log, as an error.
func tail(path string) error {
	text, _ := os.ReadFile(path) // an agent that could not start has none
	if len(text) == 0 {
		return nil
	}
	return errors.New("end of the agent's log: " + string(text[max(0, len(text)-2000):]))
}
