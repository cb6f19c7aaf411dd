package agent

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// exampleVerdict is one test in the report of sluice test -o json.
type exampleVerdict struct {
	Name, Status string
	Failures     []struct{ Message, Why, Fix string }
	Counts       struct{ Sent, Delivered, Lost int }
}

// exampleTestRun runs sluice test on one file, and returns its tests and the exit status.
func exampleTestRun(t *testing.T, path string) ([]exampleVerdict, int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, harness.Binary(), "test", "-o", "json", path)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, runErr := cmd.Output()
	var report struct {
		Files []struct{ Tests []exampleVerdict }
	}
	if err := json.Unmarshal(out, &report); err != nil || len(report.Files) != 1 || len(report.Files[0].Tests) == 0 {
		t.Fatalf("sluice test %s: %v, %v\n%s%s", path, runErr, err, out, &stderr)
	}
	return report.Files[0].Tests, cmd.ProcessState.ExitCode()
}

const exampleTestThatFails = "syslog-memory_test.yaml"

func TestExampleTestsPass(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	paths, err := filepath.Glob(harness.Examples + "/tests/*_test.yaml")
	if err != nil || len(paths) == 0 {
		t.Fatalf("no example tests: %v", err)
	}
	for _, path := range paths {
		name := filepath.Base(path)
		if name == exampleTestThatFails {
			continue
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			tests, status := exampleTestRun(t, path)
			if status != 0 || slices.ContainsFunc(tests, func(v exampleVerdict) bool { return v.Status != "passed" }) {
				t.Errorf("exit status %d: %+v", status, tests)
			}
		})
	}
}

// syslog-durable_test.yaml passes with the same faults, after the changes that this report advises.
func TestExampleTestFailsAndSaysHowManyWhyAndWhatToChange(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	tests, status := exampleTestRun(t, filepath.Join(harness.Examples, "tests", exampleTestThatFails))
	v := tests[0]
	if status != 1 || v.Status != "failed" || len(v.Failures) != 1 || v.Counts.Lost == 0 || v.Counts.Lost != v.Counts.Sent-v.Counts.Delivered {
		t.Fatalf("exit status %d: %+v", status, v)
	}
	f := v.Failures[0]
	if !strings.HasPrefix(strings.ReplaceAll(f.Message, ",", ""), fmt.Sprintf("%d events lost", v.Counts.Lost)) {
		t.Errorf("%d were lost, and the report says: %s", v.Counts.Lost, f.Message)
	}
	harness.MustContain(t, f.Why, "memory channel a1.c1", "kill-node", "no acknowledgements")
	durable, err := os.ReadFile(filepath.Join(harness.Examples, "tests", "syslog-durable.conf"))
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{"a1.channels.c1.type = file", "a1.sources.r1.type = TAILDIR"} {
		if !strings.Contains(f.Fix, line) || !bytes.Contains(durable, []byte(line)) {
			t.Errorf("%q must be in syslog-durable.conf and in the advice:\n%s", line, f.Fix)
		}
	}
}

// A first test passes as it is written, except where it warns that a node kill can lose events.
func TestExampleTestsFromInitRun(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	for name := range runs {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			text, err := os.ReadFile(filepath.Join(harness.Examples, name))
			path := filepath.Join(t.TempDir(), name)
			if err != nil || os.WriteFile(path, text, 0o600) != nil {
				t.Fatalf("cannot copy %s: %v", name, err)
			}
			if out, err := exec.Command(harness.Binary(), "test", "--init", path).CombinedOutput(); err != nil {
				t.Fatalf("--init: %v\n%s", err, out)
			}
			path = strings.TrimSuffix(path, filepath.Ext(path)) + "_test.yaml"
			if text, err = os.ReadFile(path); err != nil {
				t.Fatal(err)
			}
			tests, _ := exampleTestRun(t, path)
			for _, v := range tests {
				warned := bytes.Contains(text, []byte("# This can fail")) && strings.Contains(v.Name, "node kill")
				if lostSome := v.Status == "failed" && v.Counts.Lost > 0; v.Status != "passed" && (!warned || !lostSome) {
					t.Errorf("%+v\n%s", v, text)
				}
			}
		})
	}
}
