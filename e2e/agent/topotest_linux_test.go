package agent

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

const topotestConf = `a.sources = r
a.channels = c
a.sinks = k
a.sources.r.type = http
a.sources.r.port = 5140
a.sources.r.channels = c
a.channels.c.type = memory
a.channels.c.capacity = 10000
a.sinks.k.type = logger
a.sinks.k.channel = c
`

// topotestCommand is sluice test for the tests given, and the directory for its temporary files.
func topotestCommand(t *testing.T, conf, tests string, args ...string) (c *exec.Cmd, temp string) {
	t.Helper()
	dir := harness.WorkDir(t)
	temp = filepath.Join(dir, "tmp")
	for _, err := range []error{
		os.Mkdir(temp, 0o700),
		os.WriteFile(filepath.Join(dir, "f.conf"), []byte(conf), 0o600),
		os.WriteFile(filepath.Join(dir, "f_test.yaml"), []byte("topology: f.conf\ntests:\n"+tests), 0o600),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	c = harness.Command(nil, append([]string{"test", "."}, args...)...)
	c.Dir, c.Env = dir, append(os.Environ(), "TMPDIR="+temp)
	return c, temp
}

// topotestProcesses returns the states, by pid, of the live processes of the command that uses temp.
func topotestProcesses(temp string) map[int]string {
	states := map[int]string{}
	entries, _ := os.ReadDir("/proc")
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil {
			continue
		}
		// A node runs in the test's directory, and the janitor where the command does.
		if cwd, _ := os.Readlink(fmt.Sprintf("/proc/%d/cwd", pid)); strings.HasPrefix(cwd+"/", filepath.Dir(temp)+"/") {
			stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
			if fields := strings.Fields(string(stat)); len(fields) > 2 {
				states[pid] = fields[2]
			}
		}
	}
	return states
}

func TestTopotestLeavesNothingHoweverItEnds(t *testing.T) {
	tier.Long(t)
	const paused = "- {name: t, nodes: %d, load: {duration: 5m}, faults: [{at: 0s, fault: pause-node, for: 4m}], expect: {lost: 0}}"
	for _, end := range []struct {
		signal      syscall.Signal
		nodes, code int
	}{{syscall.SIGINT, 3, 130}, {syscall.SIGTERM, 1, 143}, {syscall.SIGPIPE, 1, 141}, {syscall.SIGKILL, 1, -1}} {
		t.Run(end.signal.String(), func(t *testing.T) {
			t.Parallel()
			c, temp := topotestCommand(t, topotestConf, fmt.Sprintf(paused, end.nodes))
			c.SysProcAttr.Setpgid = true
			out, err := c.StdoutPipe()
			if err == nil {
				err = c.Start()
			}
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = c.Process.Kill() })
			harness.Until(t, "a node is paused", func() bool { return strings.Contains(fmt.Sprint(topotestProcesses(temp)), ":T") })
			if end.signal == syscall.SIGPIPE {
				err = out.Close()
			} else {
				err = syscall.Kill(-c.Process.Pid, end.signal) // the whole group, as a terminal does
			}
			if err != nil {
				t.Fatal(err)
			}
			if _ = c.Wait(); c.ProcessState.ExitCode() != end.code {
				t.Errorf("ended with %v, want exit code %d", c.ProcessState, end.code)
			}
			if end.signal == syscall.SIGKILL {
				harness.Until(t, "the janitor has ended", func() bool { return len(topotestProcesses(temp)) == 0 })
			}
			if left, err := os.ReadDir(temp); err != nil || len(left) > 0 || len(topotestProcesses(temp)) > 0 {
				t.Errorf("left the files %v (%v) and the processes %v", left, err, topotestProcesses(temp))
			}
		})
	}
}

func TestTopotestAdviceMakesTheTestPass(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const tests = `- name: kill
  load: {duration: 1s}
  faults: [{at: 100ms, fault: fail-sink, for: 900ms}, {at: 800ms, fault: kill-node, for: 100ms}]
  expect: {lost: 0}`
	c, _ := topotestCommand(t, topotestConf+"a.sinks.k.maxbytestolog = 5\n", tests, "--timelines", "svg", "--junit", "junit.xml")
	out, _ := c.Output()
	const advice = "a.channels.c.type = file"
	for _, want := range []string{"in memory channel a.c", "(f.conf:7)", `did you mean "maxBytesToLog"`, advice, "sluice test f_test.yaml --run '^kill$' --seed "} {
		if c.ProcessState.ExitCode() != 1 || !strings.Contains(string(out), want) {
			t.Fatalf("got %v, want exit code 1 and %q:\n%s", c.ProcessState, want, out)
		}
	}
	for file, want := range map[string]string{"svg/f-kill.svg": "kill-node", "junit.xml": "<failure"} {
		if text, err := os.ReadFile(filepath.Join(c.Dir, file)); !strings.Contains(string(text), want) {
			t.Errorf("%s lacks %q (%v)", file, want, err)
		}
	}
	c, _ = topotestCommand(t, strings.Replace(topotestConf, "a.channels.c.type = memory", advice, 1), tests, "-o", "json")
	out, err := c.Output()
	var run struct{ Status string }
	if err != nil || json.Unmarshal(out, &run) != nil || run.Status != "passed" {
		t.Errorf("after the advised change: %v\n%s", err, out)
	}
}

func TestTopotestFailsWhenADeadLetterQueueDiscards(t *testing.T) {
	tier.Long(t)
	// A queue is full only after a batch, so there must be several.
	const conf = topotestConf + `a.channels.c.transactionCapacity = 10
a.sinks.k.batchSize = 10
a.sources.r.interceptors = i
a.sources.r.interceptors.i.type = json
a.sources.r.deadLetter.maxBytes = 1
a.sources.r.deadLetter.whenFull = discard
`
	for name, test := range map[string]string{
		"behaviour": "given: [{events: [kept]}, {events: [discarded]}], expect: [{sink: k, events: []}]",
		"faults":    "load: {duration: 1s}, faults: [], expect: {lost: 0}",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const want = "the full dead-letter queue a/r.source discarded"
			run, _ := topotestCommand(t, conf, "- {name: t, "+test+"}")
			if out, _ := run.Output(); run.ProcessState.ExitCode() != 1 || !strings.Contains(string(out), want) {
				t.Errorf("got %v, want exit code 1 and %q:\n%s", run.ProcessState, want, out)
			}
		})
	}
}

func TestTopotestDoesNotPassWithoutEvidence(t *testing.T) {
	tier.Long(t)
	const interceptor = "a.sources.r.interceptors = i\na.sources.r.interceptors.i.type = "
	for name, c := range map[string]struct{ conf, faults, want string }{
		"all is filtered":      {interceptor + "regex_filter\na.sources.r.interceptors.i.regex = ^ERROR", "", "i of source a.r dropped"},
		"the node refuses it":  {interceptor + "redact", "", "f.conf:12: the node refused the topology"},
		"a fault is not there": {"", "{at: 0s, fault: kill-actor, actor: none}", "could not be injected"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			run, _ := topotestCommand(t, topotestConf+c.conf, "- {name: t, load: {duration: 1s}, faults: ["+c.faults+"], expect: {lost: 0}}")
			if out, _ := run.Output(); run.ProcessState.ExitCode() != 1 || !strings.Contains(string(out), c.want) {
				t.Errorf("got %v, want exit code 1 and %q:\n%s", run.ProcessState, c.want, out)
			}
		})
	}
}
