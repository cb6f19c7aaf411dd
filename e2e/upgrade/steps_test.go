package upgrade

import (
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/totals"
)

// killInEachStep starts a node on the directory of a release again and again. Each start gets a little
// further: it is killed before a step of the migration, or when the step is done and not yet recorded.
// persistence/FORMAT.md has the files by which a step is recorded.
func killInEachStep(t *testing.T, dir string, command []string) {
	t.Helper()
	const unlink, rename = "unlink,unlinkat", "rename,renameat,renameat2"
	dir, err := filepath.EvalSymlinks(dir)
	harness.Must(t, err)
	killAt := func(calls, file string) {
		t.Helper()
		strace := []string{"strace", "-f", "-qq", "-o", "/dev/null", "-P", filepath.Join(dir, file), "-e", "trace=" + calls, "-e", "inject=" + calls + ":signal=KILL:when=1"}
		// The tracer runs apart, so that the process which the test holds and ends is the node.
		n := harness.Start(t, dir+".steps.stderr", harness.Command(append(strace, "-D"), command...))
		if n.IsReady() || n.Cmd.ProcessState.Sys().(syscall.WaitStatus).Signal() != syscall.SIGKILL {
			t.Fatalf("the node was not killed at %s of %s: %v\n%s", calls, file, n.Err, n.Messages())
		}
		totals.Add(totals.Kills, 1)
	}
	killAt(rename, "format.state.0.new")
	killAt(rename, "format.new")
	for step := range countSteps(t) {
		record := fmt.Sprintf("format.state.%d.new", step+1)
		killAt(unlink, record)
		killAt(rename, record)
		if done := finishedSteps(t, dir); done != step {
			t.Fatalf("after a kill in step %d, %d steps count as finished", step+1, done)
		}
	}
}

// allSteps is the length of the migration's table, once a test has found it out.
var allSteps atomic.Int64

// countSteps asks a new store, for which every step counts as finished.
func countSteps(t *testing.T) int {
	if allSteps.Load() == 0 {
		m := harness.Standalone(t)
		m.Start()
		m.Stop()
		allSteps.Store(int64(finishedSteps(t, m.Data)))
	}
	if allSteps.Load() == 0 {
		t.Fatal("a new store has finished no step")
	}
	return int(allSteps.Load())
}

func finishedSteps(t *testing.T, dir string) (steps int) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, "format.state"))
	harness.Must(t, err)
	var encryption string
	_, err = fmt.Sscanf(string(text), "sluice store %s steps %d", &encryption, &steps)
	harness.Must(t, err)
	return steps
}
