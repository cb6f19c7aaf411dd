//go:build linux

// Command vskafka measures sluice beside Apache Kafka under one client, in alternating
// rounds, and writes Markdown tables and a chart. ../README.md has the method.
//
//	go run ./e2e/bench/vskafka [flags] [ROW...]
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"time"
)

// settings are the command's flags.
type settings struct {
	sluice, jars, java, heap, properties string
	work                                 string
	rounds, mb, batch, producers, rate   int
	port                                 int
	latency, warm, idle                  time.Duration
	smoke                                bool
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:])
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "vskafka:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	if len(args) == 1 && args[0] == clientArg {
		return runClient(ctx, os.Stdin, os.Stdout)
	}
	var s settings
	f := s.flags()
	redraw := f.Bool("report", false, "measure nothing; write the report of the run directories given in place of rows, into the last. A row of a later one replaces that of an earlier one")
	if err := f.Parse(args); err != nil {
		return err
	}
	if *redraw {
		return writeReport(f.Args())
	}
	if s.smoke {
		s.rounds, s.mb, s.latency, s.warm, s.idle = 1, 10, time.Second, 0, time.Second/10
		if err := f.Parse(args); err != nil { // flags that are given win
			return err
		}
	}
	if min(s.rounds, s.mb, s.batch, s.producers, s.rate) < 1 || s.latency < time.Second {
		return errors.New("-rounds, -mb, -batch, -producers and -rate must be at least 1, and -latency at least 1s")
	}
	rows, err := selectRows(s.rows(), f.Args())
	if err != nil {
		return err
	}
	dir, err := s.prepare(ctx)
	if err != nil {
		return err
	}
	err = compare(ctx, s, dir, rows)
	return errors.Join(err, writeReport([]string{dir}))
}

func (s *settings) flags() *flag.FlagSet {
	f := flag.NewFlagSet("vskafka", flag.ExitOnError)
	f.StringVar(&s.sluice, "sluice", "", "the `binary` to measure; by default it is built from this tree")
	f.StringVar(&s.jars, "kafka", "", "the `directory` of Kafka's jars; by default they are fetched into $SLUICE_PEERS or the work directory")
	f.StringVar(&s.work, "work", filepath.Join(os.TempDir(), "sluice-vskafka"), "the `directory` for data (6 GB, on a real disk) and results")
	f.StringVar(&s.java, "java", "java", "Java 17 or later")
	f.StringVar(&s.heap, "kafka-heap", "1G", "Kafka's heap")
	f.StringVar(&s.properties, "kafka-properties", "", "more `name=value` pairs for a tuned Kafka, separated by spaces")
	f.IntVar(&s.rounds, "rounds", 3, "counted runs of each server in a row")
	f.IntVar(&s.mb, "mb", 1000, "MB of values in a run; some rows take a share of it")
	f.IntVar(&s.batch, "batch", 1000012, "bytes of a batch at most")
	f.IntVar(&s.producers, "producers", 4, "producers of a throughput row")
	f.IntVar(&s.rate, "rate", 5000, "records a second in a latency row")
	f.IntVar(&s.port, "port", 19100, "servers listen on the free loopback ports from this one up")
	f.DurationVar(&s.latency, "latency", 3*time.Second, "length of a latency run")
	f.DurationVar(&s.warm, "warm", 50*time.Second, "longest warm-up of one node; three nodes get twice that")
	f.DurationVar(&s.idle, "idle", 25*time.Second, "after their last round, rows d and e1 read the memory again after this long without load; 0 skips that")
	f.BoolVar(&s.smoke, "smoke", false, "one tiny round without warm-up, which shows only that everything works")
	f.Usage = func() {
		fmt.Fprint(os.Stderr, "usage: go run ./e2e/bench/vskafka [flags] [ROW...]\n\nRows (all by default; r, e and f select their numbered rows):\n")
		for _, r := range (settings{}).rows() {
			fmt.Fprintf(os.Stderr, "  %-5s %s\n", r.name, r.title())
		}
		fmt.Fprint(os.Stderr, "\nFlags:\n")
		f.PrintDefaults()
	}
	return f
}

// prepare gets both servers, and makes the directory of this run with a note of what is measured.
func (s *settings) prepare(ctx context.Context) (dir string, err error) {
	if s.work, err = filepath.Abs(s.work); err != nil {
		return "", err
	}
	if err := os.MkdirAll(s.work, 0o700); err != nil {
		return "", err
	}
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
	if s.sluice == "" {
		s.sluice = filepath.Join(s.work, "sluice")
		if err := fromRepository(ctx, "go", "build", "-o", s.sluice, "./cmd/sluice"); err != nil {
			return "", err
		}
	}
	sluice, err := exec.CommandContext(ctx, s.sluice, "version").Output()
	if err != nil {
		return "", fmt.Errorf("-sluice: %w", err)
	}
	about := fmt.Sprintf("Apache Kafka %s (heap %s; %s) against %s. %d cores, -mb %d -batch %d -producers %d -rate %d -idle %v.",
		kafkaVersion(s.jars), s.heap, firstLine(java), firstLine(sluice), runtime.NumCPU(), s.mb, s.batch, s.producers, s.rate, s.idle)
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
