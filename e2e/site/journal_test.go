package site

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
)

// knownFault is a fault that is not fixed yet, or one of the last release. A failure that matches
// it is printed, and the run goes on.
type knownFault struct {
	summary string
	failure *regexp.Regexp
}

// knownFaults is the only list of excused failures. A fix, or the next release, removes a line.
var knownFaults []knownFault

// How many steps a failure prints, and its summary.
const historyShown, summarySteps = 40, 5

// journal records the steps and the first failure of a run. It is safe for concurrent use.
type journal struct {
	t     *testing.T
	began time.Time
	// ctx ends with the first failure, or with the test.
	ctx  context.Context
	stop context.CancelFunc

	watchdog *watchdog
	met      sync.Map // the checks that have met a known fault

	mu      sync.Mutex
	steps   []string
	failure string // of a check; the harness and the watchdog report to the test itself
}

func newJournal(t *testing.T) *journal {
	j := &journal{t: t, began: time.Now()}
	j.ctx, j.stop = context.WithCancel(t.Context())
	t.Cleanup(j.summarizeFailure)
	j.watchdog = startWatchdog(j)
	j.note("known faults: %d", len(knownFaults))
	for _, f := range knownFaults {
		j.note("known fault: %s", f.summary)
	}
	return j
}

// note adds a step to the history, with the time of day as the nodes log it.
func (j *journal) note(format string, args ...any) {
	line := fmt.Sprintf("%s %4.0fs  %s", time.Now().Format(time.TimeOnly), time.Since(j.began).Seconds(), fmt.Sprintf(format, args...))
	j.mu.Lock()
	defer j.mu.Unlock()
	j.steps = append(j.steps, line)
	if testing.Verbose() {
		fmt.Println(line)
	}
}

// check ends the run if err is not nil. Later failures are dropped: ending the run causes them.
func (j *journal) check(what string, err error) {
	if err == nil || j.ctx.Err() != nil {
		return
	}
	failure := fmt.Sprintf("%s: %v", what, err)
	for _, f := range knownFaults {
		if f.failure.MatchString(failure) {
			if _, met := j.met.LoadOrStore(what, true); !met {
				j.note("met a known fault: %.2000s", failure)
			}
			return
		}
	}
	j.stop()
	j.note("FAILED: %s", what)
	j.t.Errorf("%.4000s", failure)
	j.mu.Lock()
	defer j.mu.Unlock()
	j.failure = cmp.Or(j.failure, failure)
}

// summarizeFailure follows the logs of the nodes, since CI may keep only the last lines of the output.
func (j *journal) summarizeFailure() {
	if !j.t.Failed() {
		return
	}
	steps := j.history(summarySteps)
	j.mu.Lock()
	defer j.mu.Unlock()
	j.t.Logf("seed %d has failed after:\n%s\n%.4000s", harness.Seed(), steps, strings.ReplaceAll(j.failure, "\n", "; "))
}

// must is check for the test's own goroutine, which it ends after any failure of the run.
func (j *journal) must(what string, err error) {
	j.watchdog.passed <- what
	j.check(what, err)
	if j.ctx.Err() != nil || j.t.Failed() { // the harness reports to the test itself
		j.t.FailNow()
	}
}

// deadline bounds a call by patience.
func (j *journal) deadline() (context.Context, context.CancelFunc) {
	return context.WithTimeout(j.ctx, patience)
}

func (j *journal) notePassed() {
	var excused string
	for what := range j.met.Range {
		excused += fmt.Sprintf(", with a known fault at %q", what)
	}
	j.note("seed %d has passed%s", harness.Seed(), excused)
}

func (j *journal) history(steps int) string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return strings.Join(j.steps[max(0, len(j.steps)-steps):], "\n")
}

// identities checks that no offset or id ever names two things. It is safe for concurrent use.
type identities struct{ named sync.Map }

// bind records that id names thing. Both must be comparable.
func (i *identities) bind(id, thing any) error {
	if earlier, _ := i.named.LoadOrStore(id, thing); earlier != thing {
		return fmt.Errorf("%v names two things: %v, and now %v", id, earlier, thing)
	}
	return nil
}
