// Package testcmd is the command line of sluice test. The tests are run by cmd/sluice/internal/topotest.
package testcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/localnode"
	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest"
	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/report"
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
