// Package beside measures sluice beside its peers in alternating rounds, and writes Markdown
// tables and a chart. e2e/bench/README.md has the method.
package beside

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"
)

// settings are the command's flags.
type settings struct {
	sluice, jars, java, heap, properties string
	work, tools, lines, peers            string
	rounds, mb, batch, producers, rate   int
	port, linkMbit, aged                 int
	latency, limit, warm, idle, quiet    time.Duration
	everyday                             time.Duration
	smoke                                bool
}

// Main is the command name. It measures the default rows where the command line has none.
func Main(name string, defaults ...string) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, name, os.Args[1:], defaults)
	stop()
	if err != nil {
		fmt.Fprintf(os.Stderr, "%s: %v\n", name, err)
		os.Exit(1)
	}
}

func run(ctx context.Context, name string, args, asked []string) error {
	switch {
	case len(args) == 1 && args[0] == clientArg:
		return runClient(ctx, os.Stdin, os.Stdout)
	case len(args) == 2 && args[0] == serveArg:
		var e embedded
		if err := json.Unmarshal([]byte(args[1]), &e); err != nil {
			return err
		}
		return e.serve(ctx)
	case len(args) > 0 && steps[args[0]].define != nil:
		return steps[args[0]].run(ctx, args[0], args[1:])
	}
	var s settings
	f := s.flags(name)
	redraw := f.Bool("report", false, "measure nothing; write the report of the run directories given in place of rows, into the last. A row of a later one replaces that of an earlier one")
	if err := f.Parse(args); err != nil {
		return err
	}
	if *redraw {
		return writeReport(f.Args())
	}
	if s.smoke {
		s.rounds, s.mb, s.latency, s.warm, s.idle, s.lines = 1, 10, time.Second, 0, time.Second/10, "10000"
		s.aged, s.quiet, s.everyday = 10000, time.Second, 2*time.Second
		if err := f.Parse(args); err != nil { // flags that are given win
			return err
		}
	}
	if min(s.rounds, s.mb, s.batch, s.producers, s.rate, s.linkMbit) < 1 || min(s.latency, s.limit, s.everyday) < time.Second {
		return errors.New("-rounds, -mb, -batch, -producers, -rate and -link must be at least 1, and -latency, -limit and -everyday at least 1s")
	}
	if f.NArg() > 0 {
		asked = f.Args()
	} else if asked == nil {
		f.Usage()
		os.Exit(2)
	}
	rows, err := selectRows(s.rows(), asked)
	if err != nil {
		return err
	}
	if rows = s.possible(ctx, rows); len(rows) == 0 {
		return errors.New("no row is left to measure")
	}
	dir, err := s.prepare(ctx, rows)
	if err != nil {
		return err
	}
	err = compare(ctx, s, dir, rows)
	return errors.Join(err, writeReport([]string{dir}))
}

// commonFlags are those that the rows share with the command age.
func (s *settings) commonFlags(f *flag.FlagSet, name string) {
	f.StringVar(&s.sluice, "sluice", "", "the `binary` to measure; by default it is built from this tree")
	f.StringVar(&s.work, "work", filepath.Join(os.TempDir(), "sluice-"+name), "the `directory` for data (30 GB, on a real disk) and results")
	f.IntVar(&s.port, "port", 19100, "servers listen on the free loopback ports from this one up")
	f.DurationVar(&s.quiet, "quiet", 35*time.Second, "bytes written are counted until the server has written next to nothing for this long")
}

func (s *settings) flags(name string) *flag.FlagSet {
	f := flag.NewFlagSet(name, flag.ExitOnError)
	s.commonFlags(f, name)
	f.StringVar(&s.jars, "kafka", "", "the `directory` of Kafka's jars; by default they are fetched into $SLUICE_PEERS or the work directory")
	f.StringVar(&s.java, "java", "java", "Java 17 or later")
	f.StringVar(&s.heap, "kafka-heap", "1G", "Kafka's heap")
	f.StringVar(&s.properties, "kafka-properties", "", "more `name=value` pairs for a tuned Kafka, separated by spaces")
	f.StringVar(&s.tools, "agents", "sluice flume", "the `tools` of an agent's row: sluice, sluice-json, flume, flume-multiport, rsyslog, syslog-ng, otel, fluent-bit")
	f.StringVar(&s.peers, "peers", cmp.Or(os.Getenv("PEERS"), "/tmp/peers"), "the `directory` into which e2e/bench/peers/get.sh has put those tools")
	f.StringVar(&s.lines, "lines", "full", linesUsage)
	f.IntVar(&s.rounds, "rounds", 3, "counted runs of each server in a row")
	f.IntVar(&s.mb, "mb", 4000, "a throughput run produces so many MB of values, unless -limit ends it first")
	f.IntVar(&s.batch, "batch", 1000012, "bytes of a batch at most")
	f.IntVar(&s.producers, "producers", 4, "producers of a throughput row")
	f.IntVar(&s.aged, "aged", 10e6, "`batches` that the store holds before row aged")
	f.IntVar(&s.rate, "rate", 5000, "records a second in a latency row")
	f.IntVar(&s.linkMbit, "link", 2000, "Mbit/s of a node's link in row e3, each way")
	f.DurationVar(&s.limit, "limit", 20*time.Second, "a throughput run stops producing after this long")
	f.DurationVar(&s.latency, "latency", 3*time.Second, "length of a latency run")
	f.DurationVar(&s.everyday, "everyday", 8*time.Second, "length of an everyday row's run, after its warm-up")
	f.DurationVar(&s.warm, "warm", 50*time.Second, "longest warm-up of one node; three nodes get twice that")
	f.DurationVar(&s.idle, "idle", 25*time.Second, "after their last round, rows d and e1 read the memory again after this long without load; 0 skips that")
	f.BoolVar(&s.smoke, "smoke", false, "one tiny round without warm-up, which shows only that everything works")
	f.Usage = func() {
		fmt.Fprint(os.Stderr, "usage: go run ./e2e/bench [flags] ROW...\n")
		for _, step := range slices.Sorted(maps.Keys(steps)) {
			fmt.Fprintf(os.Stderr, "       go run ./e2e/bench %s %s\n", step, steps[step].usage)
		}
		fmt.Fprint(os.Stderr, "\nRows (a peer's name selects all of its rows but aged; r, e and f select their numbered rows; everyday selects java to production):\n")
		for _, r := range (settings{}).rows() {
			fmt.Fprintf(os.Stderr, "  %-12s %-10s %s\n", r.name, strings.ToLower(r.peer), r.title())
		}
		fmt.Fprint(os.Stderr, "\nFlags:\n")
		f.PrintDefaults()
	}
	return f
}

// possible names the rows that this machine cannot run, and returns the others.
func (s settings) possible(ctx context.Context, rows []row) []row {
	return slices.DeleteFunc(rows, func(r row) bool {
		if !r.shaped {
			return false
		}
		err := probeNetwork(ctx, s.linkMbit)
		if err != nil {
			fmt.Fprintf(os.Stderr, "row %s is left out: %v\n", r.name, err)
		}
		return err != nil
	})
}

// prepare gets the servers that rows need, and makes the directory of this run with a note of what is measured.
func (s *settings) prepare(ctx context.Context, rows []row) (dir string, err error) {
	if s.work, err = filepath.Abs(s.work); err != nil {
		return "", err
	}
	if s.peers, err = filepath.Abs(s.peers); err != nil {
		return "", err
	}
	if err := os.MkdirAll(s.work, 0o700); err != nil {
		return "", err
	}
	var about string
	if slices.ContainsFunc(rows, func(r row) bool { return r.peer == kafkaName }) {
		if about, err = s.prepareKafka(ctx); err != nil {
			return "", err
		}
	}
	if s.sluice == "" {
		s.sluice = filepath.Join(s.work, "sluice")
		err = fromRepository(ctx, "go", "build", "-o", s.sluice, "./cmd/sluice")
	} else if strings.Contains(s.sluice, "/") { // an agent runs in a directory of its own
		s.sluice, err = filepath.Abs(s.sluice)
	}
	if err != nil {
		return "", err
	}
	sluice, err := exec.CommandContext(ctx, s.sluice, "version").Output()
	if err != nil {
		return "", fmt.Errorf("-sluice: %w", err)
	}
	about += fmt.Sprintf("%s. %d cores, -mb %d -limit %v -link %d -batch %d -producers %d -rate %d -idle %v -lines %s.",
		firstLine(sluice), runtime.NumCPU(), s.mb, s.limit, s.linkMbit, s.batch, s.producers, s.rate, s.idle, s.lines)
	if slices.ContainsFunc(rows, func(r row) bool { return r.aged }) {
		about += fmt.Sprintf(" The aged store holds %d batches.", s.aged)
	}
	if s.properties != "" {
		about += " Kafka has " + s.properties + "."
	}
	if s.smoke {
		about += " SMOKE TEST: THESE ARE NOT RESULTS."
	}
	if dir, err = os.MkdirTemp(s.work, time.Now().UTC().Format("run-20060102-150405-")); err != nil {
		return "", err
	}
	return dir, os.WriteFile(filepath.Join(dir, aboutFile), []byte(about), 0o600)
}

func (s *settings) prepareKafka(ctx context.Context) (about string, err error) {
	java, err := exec.CommandContext(ctx, s.java, "-version").CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("-java: Kafka needs Java 17 or later: %w", err)
	}
	if s.jars == "" {
		peers := cmp.Or(os.Getenv("SLUICE_PEERS"), filepath.Join(s.work, "peers"))
		if s.jars = filepath.Join(peers, "kafka", "lib"); kafkaVersion(s.jars) == "" {
			if err := fromRepository(ctx, "env", "SLUICE_PEERS="+peers, "e2e/peers/peers.sh", "get", "kafka"); err != nil {
				return "", err
			}
		}
	}
	if kafkaVersion(s.jars) == "" {
		return "", fmt.Errorf("-kafka: no kafka_2.13-*.jar in %s", s.jars)
	}
	return fmt.Sprintf("Apache Kafka %s (heap %s; %s) against ", kafkaVersion(s.jars), s.heap, firstLine(java)), nil
}

func firstLine(text []byte) string {
	line, _, _ := strings.Cut(string(text), "\n")
	return line
}

func kafkaVersion(jars string) string {
	found, err := filepath.Glob(filepath.Join(jars, "kafka_2.13-*.jar"))
	if err != nil || len(found) == 0 {
		return ""
	}
	return strings.TrimSuffix(strings.TrimPrefix(filepath.Base(found[0]), "kafka_2.13-"), ".jar")
}

// fromRepository runs a command that needs the repository's root as its working directory.
func fromRepository(ctx context.Context, command ...string) error {
	if _, err := os.Stat("cmd/sluice"); err != nil {
		return errors.New("run this from the root of the repository, or pass -sluice and -kafka")
	}
	fmt.Fprintln(os.Stderr, strings.Join(command, " "))
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Stdout, cmd.Stderr = os.Stderr, os.Stderr
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%s: %w", strings.Join(command, " "), err)
	}
	return nil
}
