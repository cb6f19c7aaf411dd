package agent

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/internal/testing/totals"
)

// steps are the system calls between which a disk has an old and a new state,
// and up to which call of a thread kills are tried.
var steps = []struct {
	calls string
	most  int
}{
	{"fsync", 10}, {"fdatasync", 8}, {"msync", 8}, {"rename,renameat,renameat2", 3}, {"unlink,unlinkat", 4}, {"ftruncate", 4},
}

// A kill between a file's creation and its first extension, or between a
// rename and the sync of its directory, leaves what no other kill leaves. The
// first kill of each life meets a store that is being made.
func TestAKillAtAnyStepOfTheDiskLosesNothingAndTheNextStartWorks(t *testing.T) {
	tier.Slow(t)
	if why := harness.WhyNoStrace(); why != "" {
		t.Skip(why)
	}
	for i, step := range steps {
		for j := range harness.Times(1, 1, 25) {
			t.Run(fmt.Sprintf("%s/life%d", step.calls, j), func(t *testing.T) {
				t.Parallel()
				l := harness.NewLogAgent(t, harness.Choices(t, 1000+100*i+j), harness.LogAgentSettings{Channel: "file", Sinks: 1, Rotates: true})
				l.Feed.Begin()
				hit := 0
				for range harness.Times(1, 4, 4) {
					if killAt(l, step.calls, 1+l.Rnd.IntN(step.most)) {
						hit++
					}
					runAndKillReady(l)
				}
				l.Feed.End(t)
				l.MustBeWhole(l.Finish(l.Start()))
				t.Logf("%d kills at the step", hit)
			})
		}
	}
}

// killAt runs the agent until a thread begins one of the calls for the nth
// time, kills it there, and says whether it came to that.
func killAt(l *harness.LogAgent, calls string, nth int) (hit bool) {
	l.T.Helper()
	l.Wrap = []string{"strace", "-f", "-qq", "-o", "/dev/null", "-e", "trace=" + calls,
		"-e", fmt.Sprintf("inject=%s:signal=KILL:when=%d", calls, nth)}
	n := l.Start()
	l.Wrap = nil
	l.Kills++
	defer totals.Add(totals.Kills, 1) // at the call, or else below
	select {
	case <-n.Exited:
		return true
	case <-time.After(2 * time.Second):
	}
	killChildren(n.Cmd.Process.Pid)
	<-n.Exited
	return false
}

// killChildren kills what a process has started.
func killChildren(pid int) {
	tasks, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid))
	for _, task := range tasks {
		text, _ := os.ReadFile(task)
		for _, child := range strings.Fields(string(text)) {
			if n, err := strconv.Atoi(child); err == nil {
				syscall.Kill(n, syscall.SIGKILL)
			}
		}
	}
}

// runAndKillReady starts the agent, which must become ready, and kills it.
func runAndKillReady(l *harness.LogAgent) {
	l.T.Helper()
	n := l.Start()
	n.MustBeReady()
	time.Sleep(time.Duration(l.Rnd.IntN(300)) * time.Millisecond)
	n.Kill()
	l.Kills++
}
