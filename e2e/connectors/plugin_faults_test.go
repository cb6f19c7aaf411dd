package connectors

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/internal/testing/totals"
)

// injectFault sends lines, at one of which the plugin misbehaves until clearFault.
// testdata/plugins has the faults in Faults.java.
func (f *pluginFlow) injectFault(fault string) {
	harness.WriteFile(f.t, filepath.Join(f.dir, "fault"), fault)
	harness.WriteFile(f.t, filepath.Join(f.dir, "fault.hits"), "")
	f.sendLines(100, "fault here")
}

func (f *pluginFlow) clearFault() { harness.Must(f.t, os.Remove(filepath.Join(f.dir, "fault"))) }

// faultHits is how often the plugin has met the latest fault.
func (f *pluginFlow) faultHits() int {
	hits, err := os.ReadFile(filepath.Join(f.dir, "fault.hits"))
	harness.Must(f.t, err)
	return strings.Count(string(hits), "\n")
}

func (f *pluginFlow) awaitFault() {
	f.t.Helper()
	harness.Until(f.t, "the plugin of "+f.name+" meets its fault", func() bool { return f.faultHits() > 0 })
}

// killJVMs sends SIGKILL to all JVMs of a node after a delay.
func killJVMs(t *testing.T, n *harness.Node, delay time.Duration) {
	t.Helper()
	var pids []int
	harness.Until(t, "a JVM runs", func() bool {
		pids = childrenOf(n)
		return len(pids) > 0
	})
	time.Sleep(delay)
	for _, pid := range pids {
		if err := syscall.Kill(pid, syscall.SIGKILL); !errors.Is(err, syscall.ESRCH) {
			harness.Must(t, err)
			totals.Add(totals.Kills, 1)
		}
	}
}

// Every other kill comes while each plugin is in the middle of a batch; the rest come at random.
func TestJavaPluginsLoseNothingUnderKills(t *testing.T) {
	t.Parallel()
	needProcFS(t)
	a := newPluginAgent(t, flumeWithPlugins(t), pluginFlows...)
	n, rnd := a.startSluice(), harness.Choices(t, 1900)
	for kill := range harness.Times(2, 2, 20) {
		if kill%2 == 0 {
			for _, f := range a.flows {
				f.injectFault("hang")
			}
			for _, f := range a.flows {
				f.awaitFault()
				f.clearFault()
			}
			killJVMs(t, n, 0)
		} else {
			for _, f := range a.flows {
				f.sendLines(500, "middle")
			}
			killJVMs(t, n, time.Duration(rnd.IntN(200))*time.Millisecond)
		}
		awaitDelivery(t, a.flows...)
	}
	n.Stop()
	for _, f := range a.flows {
		f.mustBeComplete()
	}
}

// pluginFaults has, for each fault, what `actor inspect` must show besides the plugin's class.
var pluginFaults = []struct{ name, shows string }{
	{"throw", "the lookup table is gone"},
	{"exit", "System.exit"},
	{"heap", "OutOfMemoryError"},
	{"hang", "Thread.sleep"},
	{"print", ""},
}

// The sample tries each fault on one kind of plugin; full counts try each on every kind.
func TestJavaPluginsFailAlone(t *testing.T) {
	t.Parallel()
	flume := flumeWithPlugins(t)
	sample := map[string]string{"throw": "interceptor", "exit": "sink", "heap": "pollable", "hang": "serializer", "print": "handler"}
	for _, kind := range pluginFlows {
		for _, fault := range pluginFaults {
			t.Run(kind.name+"/"+fault.name, func(t *testing.T) {
				if sample[fault.name] != kind.name {
					tier.Full(t)
				}
				t.Parallel()
				bystander := interceptorFlow
				bystander.name = "bystander"
				testFailsAlone(t, newPluginAgent(t, flume, withShortTimeout(kind), bystander, nativeFlow), fault.name, fault.shows)
			})
		}
	}
}

// withShortTimeout has sluice notice within seconds that the plugin with the faultFile hangs.
func withShortTimeout(kind flowKind) flowKind {
	faultFile := regexp.MustCompile(`(\S*)faultFile = .*`)
	for _, properties := range []*string{&kind.source, &kind.sink} {
		*properties = faultFile.ReplaceAllString(*properties, "$0\n${1}sluice.java.timeout = 3000")
	}
	return kind
}

func testFailsAlone(t *testing.T, a *pluginAgent, fault, shows string) {
	n, f, others := a.startSluice(), a.flows[0], a.flows[1:]
	f.injectFault(fault)
	f.awaitFault()
	// A thread of an event-driven source that hangs looks like one that waits for input.
	unnoticed := f.name == eventDrivenFlow.name && fault == "hang"
	if shows != "" && !unnoticed {
		var report string
		harness.Describes.Store(t.Name(), func() { t.Log(report) })
		harness.Until(t, "actor inspect shows the Java stack", func() bool {
			stdout, stderr, _ := harness.Call(t, "actor", "inspect", f.actorPath(), "--server", a.data())
			report = stdout + stderr
			time.Sleep(200 * time.Millisecond)
			return strings.Contains(report, shows) && strings.Contains(report, "com.example.flume."+f.class)
		})
		harness.Until(t, "the plugin is tried again", func() bool { return f.faultHits() > 1 })
	}
	for _, other := range others {
		other.sendLines(100, "middle")
	}
	awaitDelivery(t, others...)
	f.clearFault()
	if unnoticed {
		n.Stop()
		n = a.startSluice()
	}
	awaitDelivery(t, f)
	n.Stop()
	for _, f := range a.flows {
		f.mustBeComplete()
	}
	if log, err := os.ReadFile(n.Stderr); err != nil || strings.ContainsAny(string(log), "\x00\x1b") {
		t.Errorf("the log has a plugin's control characters, or cannot be read: %v", err)
	}
}

func (f *pluginFlow) actorPath() string {
	return "agent/a1/" + map[string]string{"-in": "source/", "-out": "sink/"}[f.actor] + f.name + f.actor
}

func TestJavaPluginsStartNoJVMWithoutNeed(t *testing.T) {
	t.Parallel()
	needProcFS(t)
	a := newPluginAgent(t, flumeWithPlugins(t), nativeFlow)
	n := a.startSluice()
	a.flows[0].sendLines(10, "middle")
	awaitDelivery(t, a.flows...)
	if pids := childrenOf(n); len(pids) > 0 {
		t.Errorf("an agent without plugins has the child processes %v", pids)
	}
}

func TestJavaPluginsEndWithSluice(t *testing.T) {
	t.Parallel()
	needProcFS(t)
	a := newPluginAgent(t, flumeWithPlugins(t), eventDrivenFlow, sinkFlow)
	n := a.startSluice()
	for _, f := range a.flows {
		f.injectFault("hang")
		f.awaitFault()
		f.clearFault()
	}
	pids := childrenOf(n)
	if len(pids) == 0 {
		t.Fatal("no JVM runs")
	}
	n.Kill()
	for _, pid := range pids {
		harness.Until(t, "the JVM has ended", func() bool { return !processRuns(pid) })
	}
	n = a.startSluice()
	awaitDelivery(t, a.flows...)
	n.Stop()
}

func TestJavaPluginsNeedAllowExecUnderServe(t *testing.T) {
	t.Parallel()
	needProcFS(t)
	a := newPluginAgent(t, flumeWithPlugins(t), interceptorFlow)
	serveAndDeploy := func(flags ...string) (n *harness.Node, stderr string, code int) {
		c := harness.Command(nil, append([]string{"serve", "--data", a.data(), "--kafka", harness.FreeAddr(t), "--http", "127.0.0.1:0", "--ready-json"}, flags...)...)
		c.Env = append(os.Environ(), javaEnv(a.flume)...)
		n = harness.Start(t, filepath.Join(a.dir, "stderr"), c)
		n.MustBeReady()
		stdout, stderr, code := harness.Call(t, "deploy", a.conf, "--server", a.data())
		return n, stdout + stderr, code
	}
	n, said, code := serveAndDeploy()
	if code == 0 || !strings.Contains(said, "--allow-exec") || len(childrenOf(n)) > 0 {
		t.Errorf("without --allow-exec: exit code %d, child processes %v\n%s", code, childrenOf(n), said)
	}
	n.Stop()
	if n, said, code = serveAndDeploy("--allow-exec"); code != 0 {
		t.Fatalf("with --allow-exec: exit code %d\n%s", code, said)
	}
	a.flows[0].sendLines(10, "middle")
	awaitDelivery(t, a.flows...)
	n.Stop()
}
