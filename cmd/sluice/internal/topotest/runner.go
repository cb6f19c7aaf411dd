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
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/harness"
	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/report"
	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/standin"
	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/testfile"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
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

const (
	// settleShort is how long nothing must move once the counters and the stand-ins agree.
	settleShort = 2 * harness.PollInterval
	// settleLong is how long nothing must move if no counter says that all has arrived.
	settleLong = 2 * time.Second
)

// settle waits until what was sent without faults has passed through. A source may count fewer
// events than it was sent; then arrived must say that all that is expected is there.
func settle(ctx context.Context, h *harness.Harness, timeout time.Duration, sent map[*standin.Source]int64, arrived func() bool) (*harness.State, bool, error) {
	var failure error
	state, done, err := h.Wait(ctx, timeout, func(s *harness.State) (settled bool) {
		if s.Idle < settleShort {
			return false
		}
		if settled, failure = h.Settled(ctx, s, sent); settled || failure != nil {
			return true
		}
		for source := range sent {
			if s.Taken(source) == 0 {
				return false
			}
		}
		return s.Idle >= settleLong && s.Empty() && arrived()
	})
	return state, done, cmp.Or(err, failure)
}

// describeWait says what a topology that has not settled is waiting for.
func describeWait(ctx context.Context, h *harness.Harness, s *harness.State, sent map[*standin.Source]int64) string {
	if !s.Empty() {
		return s.Describe()
	}
	for _, source := range h.Sources {
		if taken := s.Taken(source); taken < sent[source] {
			return fmt.Sprintf("source %s has read %d of %d events", source.Ref, taken, sent[source])
		}
	}
	if unseen, _ := h.Unseen(ctx, s, false); unseen != "" {
		return unseen
	}
	return s.Describe()
}

// vacuous finds the expectations of test that could hold by accident.
func vacuous(file *testfile.File, test *testfile.Test) (problems harness.Problems) {
	for _, o := range file.UnnamedTopics(test) {
		problems = append(problems, harness.Problem{Pos: o.Pos,
			Message: fmt.Sprintf("nothing names %s, so events: [] would hold for any spelling of it", o.At),
			Hint:    "correct the name, or send an event whose header names this topic"})
	}
	isNull := func(e testfile.Endpoint) bool {
		a, ok := file.Topology.Agent(e.Agent)
		return ok && e.Kind == testfile.Sink && slices.ContainsFunc(a.Sinks, func(c topologies.Component) bool { return c.Name == e.Name && c.Kind.Has(kinds.Discards) })
	}
	for _, o := range test.Expect {
		places := o.Places()
		if i := slices.IndexFunc(places, isNull); i >= 0 && len(o.Events) > 0 && slices.ContainsFunc(places, func(e testfile.Endpoint) bool { return !isNull(e) }) {
			problems = append(problems, harness.Problem{Pos: o.Pos,
				Message: fmt.Sprintf("%s is a null sink, so the events that it takes are not delivered", places[i]),
				Hint:    "take it out of the list; if it shares a channel with a real sink, remove it from the topology"})
		}
	}
	return problems
}
