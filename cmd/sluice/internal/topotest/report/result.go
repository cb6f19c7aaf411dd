// Package report holds the results of sluice test, and writes them as text, JSON,
// JUnit XML and an SVG timeline. Strings may hold any bytes: each writer escapes them
// for its format. Secrets must be masked before they get here.
package report

import (
	"fmt"
	"time"
)

// Status is the outcome of a test, a file or a run.
type Status string

// The statuses.
const (
	Passed  Status = "passed"
	Failed  Status = "failed"  // an expectation was not met
	Errored Status = "error"   // no verdict: a bad test file, a node that did not start, Ctrl-C
	Skipped Status = "skipped" // not started
)

// Run is one invocation of sluice test.
type Run struct {
	Started     time.Time
	Duration    time.Duration
	Interrupted bool
	Files       []File
}

// File is one test file.
type File struct {
	Path     string // as the user gave it
	Topology string // path of the topology under test
	Duration time.Duration
	Errors   []Failure // why the file could not be run
	Tests    []Test
}

// Test is one test of a file.
type Test struct {
	Name     string
	Line     int // in the test file
	Status   Status
	Duration time.Duration
	Failures []Failure // why it failed or has no verdict
	Notes    []string  // what is worth knowing whatever the status, such as why it was skipped

	// The rest is set for fault tests only.
	Counts       *Counts
	Seed         *uint64
	Replay       string // the shell command that repeats the schedule
	Timeline     *Timeline
	TimelineFile string // where the SVG was written, if it was
}

// Failure is an expectation that was not met, or an error. Only Message is required.
type Failure struct {
	File    string // where the expectation or the mistake is
	Line    int
	Message string // one line: "312 events lost, expected 0"
	Diff    string // lines that start with "-" (expected), "+" (got) or " "
	Why     string // the cause; may have several lines
	Fix     string // the change that prevents it; may have several lines
}

// Counts are the totals of a fault test, in events.
type Counts struct {
	Sent         int64
	Acknowledged int64
	Delivered    int64 // distinct events that reached their sinks
	Lost         int64
	Duplicated   int64
	OutOfOrder   int64
	// Unacknowledged says that the source's protocol has no acknowledgements (syslog),
	// so Acknowledged means nothing and is not shown.
	Unacknowledged bool
	// Recovery is the longest time from the end of a fault until delivery resumed.
	Recovery time.Duration
	// NotRecovered says that delivery never resumed after some fault.
	NotRecovered bool
}

// Timeline is throughput and faults over a test. Times count from the start of the load.
type Timeline struct {
	Interval time.Duration
	Samples  []Sample // Samples[i] covers the Interval that starts at i*Interval
	Faults   []FaultSpan
}

// Sample is the number of events in one interval.
type Sample struct {
	Sent      int64
	Delivered int64
}

// FaultSpan is a fault from its injection until it healed.
type FaultSpan struct {
	Kind       string // "kill-node"
	Target     string // "n2"; may be empty
	Start, End time.Duration
}

// Totals counts tests by status. A file that could not be run counts as one error.
type Totals struct {
	Passed  int `json:"passed"`
	Failed  int `json:"failed"`
	Errors  int `json:"errors"`
	Skipped int `json:"skipped"`
}

// Totals counts the tests of f.
func (f *File) Totals() Totals {
	var t Totals
	if len(f.Errors) > 0 {
		t.Errors++
	}
	for i := range f.Tests {
		switch f.Tests[i].Status {
		case Passed:
			t.Passed++
		case Failed:
			t.Failed++
		case Skipped:
			t.Skipped++
		default: // a test without a status must not pass
			t.Errors++
		}
	}
	return t
}

// Totals counts the tests of all files.
func (r *Run) Totals() Totals {
	var sum Totals
	for i := range r.Files {
		t := r.Files[i].Totals()
		sum = Totals{sum.Passed + t.Passed, sum.Failed + t.Failed, sum.Errors + t.Errors, sum.Skipped + t.Skipped}
	}
	return sum
}

// Status is the worst status that was counted; Skipped if no test ran.
func (t Totals) Status() Status {
	switch {
	case t.Failed > 0:
		return Failed
	case t.Errors > 0:
		return Errored
	case t.Passed > 0:
		return Passed
	}
	return Skipped
}

// Status is that of the totals, except that an interrupted run does not pass.
func (r *Run) Status() Status {
	status := r.Totals().Status()
	if r.Interrupted && status != Failed {
		return Errored
	}
	return status
}

// Position is "file:line", or as much of it as is known.
func (f Failure) Position() string {
	if f.File == "" || f.Line == 0 {
		return f.File
	}
	return fmt.Sprintf("%s:%d", f.File, f.Line)
}
