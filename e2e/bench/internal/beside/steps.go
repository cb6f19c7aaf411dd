package beside

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/internal/load/gen"
	"github.com/sluicehq/sluice/internal/load/measure"
)

// step is a command of its own. All but age and soak are parts of an agent's row, for a tool that -agents does not know.
type step struct {
	usage string
	args  int // -1: one or more
	// define declares the flags, and returns the work.
	define func(ctx context.Context, f *flag.FlagSet) func() error
}

var steps = map[string]step{
	"age":         {"[-from 1000000] [-to 10000000] [flags]: what a start and an idle node cost as the store grows", 0, ageStep},
	"soak":        {"[-nodes 1] [-minutes 3] [flags]: whether speed and memory last under saturating small batches", 0, soakStep},
	"gen":         {"[-lines N|full|quarter|1g] [-syslog | -json] FILE", 1, genStep},
	"send-syslog": {"[-connections 4] ADDRESS FILE", 2, syslogStep},
	"send-http":   {"[-connections 4] [-events 100] [-form flume|otlp] URL FILE", 2, httpStep},
	"check":       {"[-form equal|ids|matching|json] [-split 4] INPUT OUTPUT", 2, checkStep},
	"run":         {"-tool NAME -workload a..g -config FILE -input FILE -dir DIR [flags] -- COMMAND…", -1, runStep},
	"compare":     {"FILE…: the report of the results that run wrote", -1, compareStep},
}

func (s step) run(ctx context.Context, name string, args []string) error {
	f := flag.NewFlagSet(name, flag.ExitOnError)
	work := s.define(ctx, f)
	_ = f.Parse(args) // it exits
	if s.args < 0 && f.NArg() == 0 || s.args >= 0 && f.NArg() != s.args {
		return fmt.Errorf("usage: %s %s", name, s.usage)
	}
	return work()
}

func genStep(_ context.Context, f *flag.FlagSet) func() error {
	lines := f.String("lines", "full", linesUsage)
	syslog := f.Bool("syslog", false, "as a syslog sender writes them")
	asJSON := f.Bool("json", false, "each in a JSON object, of which one in a hundred is cut short")
	return func() error {
		format := measure.Plain
		if *asJSON {
			format = measure.JSON
		} else if *syslog {
			format = measure.Syslog
		}
		return writeInput(f.Arg(0), format, *lines)
	}
}

const linesUsage = "an agent's input: a `number` of lines, full (270 MB), quarter or 1g"

func writeInput(path string, format measure.Format, lines string) error {
	count := map[string]int{"full": gen.Full, "quarter": gen.Quarter, "1g": gen.Gig}[strings.ToLower(lines)]
	if n, err := strconv.Atoi(lines); err == nil {
		count = n
	}
	if count < 1 {
		return fmt.Errorf("-lines %q: want a positive number, full, quarter or 1g", lines)
	}
	return measure.WriteInput(path, format, count)
}

func syslogStep(ctx context.Context, f *flag.FlagSet) func() error {
	connections := f.Int("connections", measure.Connections, "how many at once")
	return func() error {
		text, err := os.ReadFile(f.Arg(1))
		if err != nil {
			return err
		}
		return measure.SendSyslog(ctx, f.Arg(0), text, *connections)
	}
}

func httpStep(ctx context.Context, f *flag.FlagSet) func() error {
	connections := f.Int("connections", measure.Connections, "how many at once")
	events := f.Int("events", measure.EventsPerRequest, "in one request")
	form := f.String("form", "flume", "of a request: flume or otlp")
	return func() error {
		if *events < 1 {
			return errors.New("-events must be at least 1")
		}
		text, err := os.ReadFile(f.Arg(1))
		if err != nil {
			return err
		}
		return measure.SendHTTP(ctx, f.Arg(0), text, *connections, *events, *form)
	}
}

func checkStep(_ context.Context, f *flag.FlagSet) func() error {
	var rule measure.Rule
	f.StringVar(&rule.Form, "form", "ids", "what the output has to be: equal, ids, matching or json")
	f.IntVar(&rule.Split, "split", 1, "connections; 0: any order")
	return func() error {
		v, err := rule.Check(f.Arg(0), f.Arg(1))
		if err != nil {
			return err
		}
		if fmt.Println(v); !v.OK() {
			return errors.New("the output is wrong")
		}
		return nil
	}
}

func runStep(ctx context.Context, f *flag.FlagSet) func() error {
	var t tool
	f.StringVar(&t.name, "tool", "", "name in the results")
	letter := f.String("workload", "a", "a to g")
	f.StringVar(&t.config, "config", "", "configuration with @IN@, @DIR@, @OUT@ and @PORT@ in it")
	f.StringVar(&t.Input, "input", "", "the lines; for c in their syslog form")
	f.StringVar(&t.Dir, "dir", "", "where the tool may write; emptied first")
	f.StringVar(&t.HTTPForm, "http-form", "flume", "of requests: flume or otlp")
	f.StringVar(&t.HTTPPath, "http-path", "/", "that requests go to")
	f.BoolVar(&t.anyForm, "any-form", false, "the tool writes records in a form of its own: compare ids, not bytes")
	f.BoolVar(&t.anyOrder, "any-order", false, "the tool is known not to keep the order: only what is missing or twice counts")
	f.DurationVar(&t.Wait, "wait", agentWait, "for the output to be complete")
	f.DurationVar(&t.Quiet, "quiet", agentQuiet, "without a write, after which the output is final: longer than the tool ever sleeps")
	return func() error {
		if _, ok := measure.Workloads[*letter]; !ok || t.config == "" || t.Input == "" || t.Dir == "" {
			return errors.New("want -workload, -config, -input, -dir and a command; @CONF@ in the command is the configuration")
		}
		t.Command = f.Args()
		r, err := t.run(ctx, *letter)
		if err != nil {
			return fmt.Errorf("%w; the tool's output is in %s", err, filepath.Join(t.Dir, "log"))
		}
		return errors.Join(json.NewEncoder(os.Stdout).Encode(r), r.wrong())
	}
}

func compareStep(_ context.Context, f *flag.FlagSet) func() error {
	return func() error {
		r, rounds := report{about: "The runs in " + strings.Join(f.Args(), ", ") + ".", results: results{}}, map[[2]string]int{}
		for _, file := range f.Args() {
			err := readLines(file, func(run toolRun) {
				key := [2]string{run.Workload, run.Tool}
				rounds[key]++
				r.results.add(run.result(rounds[key]))
			})
			if err != nil {
				return err
			}
		}
		fmt.Print(r.summary(), "\n", r.details())
		return nil
	}
}
