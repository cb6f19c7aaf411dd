package site

import (
	"context"
	"fmt"
	"regexp"
	"runtime/pprof"
	"strings"
	"time"
)

// stepMax is how long the test's goroutine may take from one check to the next. A few waits fit
// into it, so that one with a deadline of its own fails first, with the better message.
const stepMax = 3 * patience

// watchdog ends a run that hangs.
type watchdog struct {
	// passed gets the name of each check of the test's goroutine.
	passed chan string
	// fail is called once, after stepMax without a check. abort follows if the run outlasts that by patience.
	fail  func(lastCheck string)
	abort func()
}

// startWatchdog watches the rest of the test, with its cleanups.
func startWatchdog(j *journal) *watchdog {
	w := &watchdog{
		passed: make(chan string),
		fail: func(lastCheck string) { // not through check, which drops it if the run hangs after a failure
			j.t.Errorf("the run hangs: nothing for %v after the check %q%s\nThe last steps:\n%s", stepMax, lastCheck, stepsUnderWay(), j.history(historyShown))
			j.stop()
		},
		abort: func() { panic("the run does not end" + stepsUnderWay()) },
	}
	l := newLoops(context.Background())
	l.running.Go(func() { w.run(l.ctx) })
	j.t.Cleanup(l.stop)
	return w
}

func (w *watchdog) run(ctx context.Context) {
	lastCheck, limit, failed := "none", stepMax, false
	for {
		select {
		case <-ctx.Done():
			return
		case lastCheck = <-w.passed:
		case <-time.After(limit):
			if failed {
				w.abort()
				return
			}
			w.fail(lastCheck)
			limit, failed = patience, true
		}
	}
}

// ownFrame matches a function of e2e in a goroutine profile, and its file and line.
var ownFrame = regexp.MustCompile(`/e2e/(?:\w+/)*(\w+\.\S+)\+0x\w+\s+.*/(\S+)`)

// stepsUnderWay says where the test's goroutine is, and then the others, for which it may be waiting.
func stepsUnderWay() string {
	var profile strings.Builder
	_ = pprof.Lookup("goroutine").WriteTo(&profile, 1) // a Builder takes all
	var own, others string
	for stack := range strings.SplitSeq(profile.String(), "\n\n") {
		var calls []string
		for _, frame := range ownFrame.FindAllStringSubmatch(stack, -1) {
			calls = append(calls, fmt.Sprintf("%s (%s)", frame[1], frame[2]))
		}
		switch {
		case len(calls) == 0, strings.Contains(stack, "site.TestMain"), strings.Contains(stack, "site.startWatchdog"):
		case strings.Contains(stack, "testing.tRunner"):
			own += "\nthe step: " + strings.Join(calls, "\n  in ")
		case !strings.Contains(stack, "site.sleep+"):
			others += "\nbeside it: " + strings.Join(calls, " in ")
		}
	}
	return own + others
}
