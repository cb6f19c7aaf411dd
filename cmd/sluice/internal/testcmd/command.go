// Package testcmd is the command line of sluice test. The tests are run by cmd/sluice/internal/topotest.
package testcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/localnode"
	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest"
	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/report"
	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/scaffold"
	"github.com/sluicehq/sluice/internal/text/terminal"
)

// janitorFlag makes the command the child process that cleans up after a test.
const janitorFlag = "janitor"

type flags struct {
	form                         *string
	run, timelines, junit        string
	seed                         uint64
	keep, verbose, java, janitor bool
	initialize                   bool
	agent                        string
}

// Command is sluice test.
func Command() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "test FILE...",
		Short: "Test a topology's behaviour, and what it loses under faults",
		Long: `Runs tests written in YAML against an unchanged flume.conf or topology. Each test gets a
throwaway node or three-node cluster, in which local stand-ins replace remote endpoints and
paths. A directory stands for the files in and below it that end in _test.yaml.

A behaviour test sends events and compares what arrives. A fault test injects a seeded schedule
of faults under load, and checks loss, duplicates, order and recovery time.

Exits with 0 if all tests pass, 1 if one fails or has no verdict, and 78 if a test file is wrong.`,
		Example: `  sluice test --init flume.conf
  sluice test flume_test.yaml --run 'node kill' --seed 7 --timelines out`,
	}
	f := &flags{form: cli.WithOutput(cmd, "text", "json", "junit")}
	l := cmd.Flags()
	l.BoolVar(&f.initialize, "init", false, "write a first test file beside each topology given, and run nothing")
	l.StringVarP(&f.agent, "name", "n", "", "with --init, test only this agent")
	l.StringVar(&f.run, "run", "", "run only the tests whose names match this regular expression")
	l.Uint64Var(&f.seed, "seed", 0, "seed of the fault schedules (default: the test's own, or else a random one)")
	l.StringVar(&f.timelines, "timelines", "", "write an SVG of throughput and faults for each fault test into this directory")
	l.StringVar(&f.junit, "junit", "", "also write the results to this file as JUnit XML")
	l.BoolVar(&f.keep, "keep", false, "keep each test's directory, with the nodes' logs and what the sinks wrote")
	l.BoolVarP(&f.verbose, "verbose", "v", false, "list everything that a stand-in replaces")
	l.BoolVar(&f.java, "allow-java", false, "run Java interceptors and selectors, although they are not isolated and could reach production systems")
	cli.WithClasspath(cmd)
	l.BoolVar(&f.janitor, janitorFlag, false, "")
	l.Lookup(janitorFlag).Hidden = true
	cmd.Args = func(_ *cobra.Command, args []string) error {
		if f.agent != "" && !f.initialize {
			return errors.New(`-n needs --init; a test file names its agent under "agent"`)
		}
		if len(args) == 0 && f.initialize {
			return errors.New("give the topology to write a test for, as in sluice test --init flume.conf")
		}
		if len(args) == 0 && !f.janitor {
			return errors.New("give a test file or a directory; sluice test --init flume.conf writes a first test")
		}
		return nil
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		switch {
		case f.janitor:
			return localnode.RunJanitor(cmd.InOrStdin(), cmd.OutOrStdout(), "sluice-test-", f.keep)
		case f.initialize:
			return initialize(cmd, f, args)
		}
		return runTests(cmd, f, args)
	}
	return cmd
}

func runTests(cmd *cobra.Command, f *flags, args []string) error {
	r, err := newRunner(cmd, f)
	if err != nil {
		return &cli.UsageError{Err: err}
	}
	files, err := topotest.ReadFiles(args, r.Only)
	if err != nil {
		return &cli.UsageError{Err: err}
	}
	if f.timelines != "" {
		if err := os.MkdirAll(f.timelines, 0o777); err != nil {
			return fmt.Errorf("--timelines: %w", err)
		}
		r.Timelines = &topotest.Timelines{Dir: f.timelines}
	}
	var junit *os.File
	if f.junit != "" { // now, so that a wrong path costs no run and no stale report stays
		if junit, err = os.Create(f.junit); err != nil {
			return fmt.Errorf("--junit: %w", err)
		}
	}
	ctx, stop := untilStopped(cmd.Context(), cmd.OutOrStdout())
	defer stop(nil)
	out := output{cmd.OutOrStdout(), stop}
	if *f.form == "text" {
		r.Text = out
	}
	run := r.Run(ctx, files)
	write := map[string]func(io.Writer, *report.Run) error{"text": report.WriteSummaryText, "json": report.WriteJSON, "junit": report.WriteJUnit}
	err = write[*f.form](out, run)
	if junit != nil {
		err = errors.Join(err, report.WriteJUnit(junit, run), junit.Close())
	}
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case err != nil:
		return err
	case slices.ContainsFunc(files, func(l topotest.Loaded) bool { return l.File == nil }):
		return &cli.ExitError{Code: cli.ExitConfig}
	case run.Status() != report.Passed:
		return &cli.ExitError{Code: cli.ExitFailed}
	}
	return nil
}

func newRunner(cmd *cobra.Command, f *flags) (r *topotest.Runner, err error) {
	r = &topotest.Runner{
		Keep: f.keep, Verbose: f.verbose, Text: io.Discard, Progress: cmd.ErrOrStderr(),
		Janitor: []string{"test", "--" + janitorFlag, fmt.Sprintf("--keep=%t", f.keep)},
	}
	if r.Only, err = regexp.Compile(f.run); err != nil {
		return nil, fmt.Errorf("--run: %w", err)
	}
	if cmd.Flags().Changed("seed") {
		r.Seed = &f.seed
	}
	java := cli.Java(cmd, nil)
	if !f.java {
		if len(java.Classpath)+len(java.PluginsPath) > 0 {
			return nil, errors.New("--classpath and --plugins-path need --allow-java")
		}
		return r, nil
	}
	r.JavaFlags = []string{"--allow-java"}
	for i, lists := range [][]string{java.Classpath, java.PluginsPath} {
		for _, list := range lists {
			for _, path := range filepath.SplitList(list) {
				if path, err = filepath.Abs(path); err != nil { // the nodes run in another directory
					return nil, err
				}
				r.JavaFlags = append(r.JavaFlags, []string{"--classpath", "--plugins-path"}[i], path)
			}
		}
	}
	return r, nil
}

// initialize is --init. One topology that fails does not stop the others.
func initialize(cmd *cobra.Command, f *flags, topologies []string) error {
	if *f.form == "junit" {
		return &cli.UsageError{Err: errors.New("--init runs no tests; use -o text or -o json")}
	}
	written := []scaffold.Result{}
	var errs []error
	var text strings.Builder
	for _, topology := range topologies {
		result, err := scaffold.Write(topology, f.agent)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		written = append(written, result)
		fmt.Fprintf(&text, "wrote %s; run it with: sluice test %[1]s\n", terminal.Escape(result.Path))
		for _, note := range result.Notes {
			fmt.Fprintf(&text, "note: %s\n", terminal.Escape(note))
		}
	}
	err := cli.Report(cmd.OutOrStdout(), *f.form, written, "%s", text.String())
	return errors.Join(append(errs, err)...)
}

// endedBy is the error of a run that sig has ended, with the exit code that a shell would give.
func endedBy(sig syscall.Signal) error { return &cli.ExitError{Code: 128 + int(sig)} }

// untilStopped returns a context that ends on a signal, or when nobody reads out any more.
// Its cause is the command's error.
func untilStopped(parent context.Context, out io.Writer) (context.Context, context.CancelCauseFunc) {
	ctx, cancel := context.WithCancelCause(context.WithoutCancel(parent))
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	if !signal.Ignored(syscall.SIGHUP) { // as under nohup
		signal.Notify(signals, syscall.SIGHUP)
	}
	// Writing to a closed pipe must fail and not kill. The signal also comes from sockets, so it means nothing.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	go func() {
		defer signal.Stop(signals) // a second signal ends the process; the janitor then cleans up
		tick := time.NewTicker(200 * time.Millisecond)
		defer tick.Stop()
		for ctx.Err() == nil {
			select {
			case <-ctx.Done():
			case <-parent.Done():
				cancel(endedBy(syscall.SIGINT))
			case sig := <-signals:
				number, _ := sig.(syscall.Signal)
				cancel(endedBy(number))
			case <-tick.C:
				if unread(out) {
					cancel(endedBy(syscall.SIGPIPE))
				}
			}
		}
	}()
	return ctx, cancel
}

// unread reports whether out is a pipe without a reader. A long test writes nothing that would tell.
func unread(out io.Writer) bool {
	f, ok := out.(*os.File)
	if !ok {
		return false
	}
	fds := []unix.PollFd{{Fd: int32(f.Fd())}}
	_, err := unix.Poll(fds, 0)
	return err == nil && fds[0].Revents&unix.POLLERR != 0
}

// output ends the run when it cannot be written.
type output struct {
	w    io.Writer
	stop context.CancelCauseFunc
}

func (o output) Write(p []byte) (int, error) {
	n, err := o.w.Write(p)
	if errors.Is(err, syscall.EPIPE) {
		o.stop(endedBy(syscall.SIGPIPE))
	} else if err != nil {
		o.stop(err)
	}
	return n, err
}
