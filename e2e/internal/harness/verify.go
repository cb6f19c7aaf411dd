package harness

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

// VerifyRun is sluice verify in the background, writing to the topic "verify".
type VerifyRun struct {
	t      *testing.T
	cmd    *exec.Cmd
	stdout strings.Builder
	stderr string // file
	admin  *kadm.Client
}

// VerifyResult is what sluice verify prints.
type VerifyResult struct {
	Verdict                                           string
	Acknowledged, Found, Lost, Duplicated, OutOfOrder int
	Shrunk, Interrupted                               bool
	SlowestAckSeconds                                 float64
}

// StartVerify returns when the run has written to every partition. It goes on until Interrupt.
func StartVerify(t *testing.T, admin *kadm.Client, args ...string) *VerifyRun {
	t.Helper()
	v := &VerifyRun{t: t, admin: admin, stderr: filepath.Join(t.TempDir(), "stderr")}
	v.cmd = Command(nil, slices.Concat([]string{"verify", "--topic", "verify", "--seconds", "3600", "--rate", "500", "-o", "json"}, args)...)
	log, err := os.Create(v.stderr)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = log.Close() }()
	v.cmd.Stdout, v.cmd.Stderr = &v.stdout, log
	if err := v.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = v.cmd.Process.Kill()
		_ = v.cmd.Wait()
		t.Logf("sluice verify:\n%s\n%s", LastLines(v.stderr, 20), &v.stdout)
	})
	Until(t, "sluice verify writes", func() bool { return strings.Contains(LastLines(v.stderr, 20), "writing ") })
	v.AwaitWrites()
	return v
}

// AwaitWrites waits until each partition has grown by more than one batch in flight.
func (v *VerifyRun) AwaitWrites() {
	v.t.Helper()
	for range 3 {
		var before kadm.ListedOffsets
		Until(v.t, "every partition grows", func() bool {
			now, err := v.admin.ListEndOffsets(v.t.Context(), "verify")
			if err != nil || now.Error() != nil || len(now["verify"]) == 0 {
				return false
			}
			if before == nil {
				before = now
			}
			grown := true
			now.Each(func(o kadm.ListedOffset) { grown = grown && o.Offset > before["verify"][o.Partition].Offset })
			return grown
		})
	}
}

// Interrupt presses Ctrl-C, and returns the result and the exit code.
func (v *VerifyRun) Interrupt() (r VerifyResult, code int) {
	v.t.Helper()
	if err := v.cmd.Process.Signal(os.Interrupt); err != nil {
		v.t.Fatal(err)
	}
	_ = v.cmd.Wait() // the exit code is returned
	if err := json.Unmarshal([]byte(v.stdout.String()), &r); err != nil {
		v.t.Fatalf("%v: %v", v.cmd.ProcessState, err)
	}
	return r, v.cmd.ProcessState.ExitCode()
}
