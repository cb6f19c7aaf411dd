// Package topotest runs the tests of a topology on throwaway nodes, for sluice test.
//
// Its subpackages read test files (testfile), replace production by stand-ins (standin), run
// the nodes (harness), check the results (match, verdict) and print (report).
package topotest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"regexp"
	"strings"
	"time"

	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/harness"
	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/report"
	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/testfile"
	"github.com/sluicehq/sluice/topologies"
)

// Runner runs test files, one test at a time, each on nodes of its own.
type Runner struct {
	Only      *regexp.Regexp
	Seed      *uint64 // overrides the files' seeds
	Keep      bool
	Verbose   bool
	JavaFlags []string // for the nodes and for a replay
	Janitor   []string // the arguments with which this binary cleans up after a test
	Timelines *Timelines
	// Text gets each result as it comes; it is io.Discard for other formats.
	Text, Progress io.Writer
}

// Loaded is a test file with either its tests or its errors.
type Loaded struct {
	Path   string
	File   *testfile.File
	Errors []testfile.Error
}

// Run runs the selected tests of files. Once ctx has ended, it skips the rest.
func (r *Runner) Run(ctx context.Context, files []Loaded) *report.Run {
	run := &report.Run{Started: time.Now()}
	for _, f := range files {
		run.Files = append(run.Files, r.runFile(ctx, f))
	}
	run.Duration, run.Interrupted = time.Since(run.Started), ctx.Err() != nil
	return run
}

// runFile ignores errors of r.Text, which ends the run by itself when it cannot be written.
func (r *Runner) runFile(ctx context.Context, l Loaded) report.File {
	began := time.Now()
	result := report.File{Path: l.Path}
	for _, e := range l.Errors {
		result.Errors = append(result.Errors, failureAt(e.Pos, e.Message, e.Hint))
	}
	if l.File == nil {
		_ = report.WriteFileText(r.Text, &result)
		return result
	}
	result.Topology = l.File.TopologyPath
	_ = report.WriteFileText(r.Text, &result)
	for i := range l.File.Tests {
		if test := &l.File.Tests[i]; r.Only.MatchString(test.Name) {
			t := r.runTest(ctx, l.File, test)
			if len(result.Tests) == 0 {
				t.Notes = append(t.Notes, warningNotes(l.File.Warnings)...)
			}
			_ = report.WriteTestText(r.Text, &t)
			result.Tests = append(result.Tests, t)
		}
	}
	result.Duration = time.Since(began)
	return result
}

// warningNotes shows the first of a topology's warnings.
func warningNotes(warnings []topologies.Fault) (notes []string) {
	const shown = 5
	for _, w := range warnings[:min(len(warnings), shown)] {
		notes = append(notes, w.String())
	}
	if len(warnings) > shown {
		notes = append(notes, fmt.Sprintf("the topology has %d warnings; sluice validate lists them", len(warnings)))
	}
	return notes
}

func (r *Runner) runTest(ctx context.Context, file *testfile.File, test *testfile.Test) report.Test {
	result := report.Test{Name: test.Name, Line: test.Pos.Line, Status: report.Skipped}
	if ctx.Err() != nil {
		return result
	}
	if test.Load != nil {
		result.Seed = r.seedFor(test)
		result.Replay = r.replay(file, test, *result.Seed)
	}
	began := time.Now()
	p := startProgress(r.Progress, test.Name)
	err := r.execute(ctx, file, test, &result, p)
	p.end()
	result.Duration = time.Since(began)
	if err == nil {
		err = r.Timelines.write(file, &result)
	}
	if err != nil {
		if ctx.Err() != nil {
			err = errors.New("interrupted")
		}
		result.Status, result.Failures = report.Errored, append(result.Failures, failuresOf(err, test.Pos)...)
	}
	redact(&result)
	return result
}

func (r *Runner) execute(ctx context.Context, file *testfile.File, test *testfile.Test, result *report.Test, p *progress) (err error) {
	if problems := vacuous(file, test); len(problems) > 0 {
		return problems
	}
	h, err := harness.New(r.Janitor)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, h.Close()) }()
	if r.Keep {
		result.Notes = append(result.Notes, "logs, stores and stand-ins are kept in "+h.Dir)
	}
	options := harness.Options{File: file, Nodes: test.Nodes, Headers: headerSinks(test)}
	if len(r.JavaFlags) > 0 {
		options.JavaArgs = append([]string{"--allow-exec"}, r.JavaFlags[1:]...)
	}
	if err := h.Start(ctx, options); err != nil {
		result.Seed, result.Replay = nil, "" // no schedule has run
		return err
	}
	for _, replacement := range h.Replacements {
		if replacement.Untested || r.Verbose {
			result.Notes = append(result.Notes, "stand-in for "+replacement.String())
		}
	}
	if test.Load != nil {
		return runFaults(ctx, h, test, result, p)
	}
	p.set("waiting for events")
	return runBehaviour(ctx, h, test, result)
}

func (r *Runner) seedFor(test *testfile.Test) *uint64 {
	random := rand.Uint64N(1e9) // short enough to type, and exact in any JSON reader
	return cmp.Or(r.Seed, test.Seed, &random)
}

func (r *Runner) replay(file *testfile.File, test *testfile.Test, seed uint64) string {
	path := file.Path
	if strings.HasPrefix(path, "-") {
		path = "./" + path
	}
	words := append([]string{"sluice", "test", path, "--run", "^" + regexp.QuoteMeta(test.Name) + "$", "--seed", fmt.Sprint(seed)}, r.JavaFlags...)
	for i, word := range words {
		if !plainWord.MatchString(word) {
			words[i] = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		}
	}
	return strings.Join(words, " ")
}

var plainWord = regexp.MustCompile(`^[\w./=:-]+$`)

func failureAt(pos topologies.Pos, message, hint string) report.Failure {
	return report.Failure{File: pos.File, Line: pos.Line, Message: message, Fix: hint}
}

// failuresOf gives each error its own place, or else that of the test.
func failuresOf(err error, test topologies.Pos) (failures []report.Failure) {
	problems, ok := errors.AsType[harness.Problems](err)
	if !ok {
		message, more, _ := strings.Cut(err.Error(), "\n")
		return []report.Failure{{File: test.File, Line: test.Line, Message: message, Why: more}}
	}
	for _, p := range problems {
		if p.Pos.File == "" {
			p.Pos = test
		}
		failures = append(failures, failureAt(p.Pos, p.Message, p.Hint))
	}
	return failures
}

// redact masks secrets in what nodes and stand-ins have said.
func redact(t *report.Test) {
	for i := range t.Failures {
		f := &t.Failures[i]
		f.Message, f.Why = topologies.Redact(f.Message), topologies.Redact(f.Why)
	}
}
