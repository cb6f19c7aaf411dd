package harness

import (
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"testing"
)

// ExitDisk is the exit code of every disk error.
const ExitDisk = 74

// ExpectExit runs a command, and returns all that it printed.
func ExpectExit(t *testing.T, want int, text string, args ...string) string {
	t.Helper()
	stdout, stderr, code := Call(t, args...)
	if code != want || !strings.Contains(stdout+stderr, text) {
		t.Fatalf("sluice %s: exit code %d, want %d and %q:\n%s%s", strings.Join(args, " "), code, want, text, stdout, stderr)
	}
	return stdout + stderr
}

// Command returns the binary with args. It dies with the test.
func Command(wrap []string, args ...string) *exec.Cmd {
	all := append(append([]string{}, wrap...), Binary())
	all = append(all, args...)
	c := exec.Command(all[0], all[1:]...)
	c.SysProcAttr = WithTheTest()
	return c
}

// Call runs a command to its end.
func Call(t *testing.T, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	return CallWith(t, "", args...)
}

// CallWith is Call with a standard input.
func CallWith(t *testing.T, in string, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	c := Command(nil, args...)
	c.Stdin = strings.NewReader(in)
	var out, errs strings.Builder
	c.Stdout, c.Stderr = &out, &errs
	err := c.Run()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		t.Fatal(err)
	}
	return out.String(), errs.String(), c.ProcessState.ExitCode()
}

// WhyNoStrace says why processes cannot be killed at a system call here.
func WhyNoStrace() string {
	out, err := exec.Command("strace", "-f", "-qq", "-o", "/dev/null", "-e", "trace=fsync",
		"-e", "inject=fsync:signal=KILL:when=1", "true").CombinedOutput()
	if err != nil {
		return fmt.Sprintf("no strace that can inject signals: %v %s", err, out)
	}
	return ""
}
