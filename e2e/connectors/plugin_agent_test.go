package connectors

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// pluginJar compiles testdata/plugins once for all tests.
var pluginJar struct {
	sync.Once
	dir string
}

// flumeWithPlugins is a FLUME_HOME that has the test plugins in plugins.d.
func flumeWithPlugins(t *testing.T) *peers.Flume {
	t.Helper()
	tier.Long(t)
	f := peers.InstallFlume(t)
	pluginJar.Do(func() {
		dir := filepath.Join(harness.SuiteDir, "plugins")
		harness.Must(t, os.Mkdir(dir, 0o700))
		f.Compile(t, "../testdata/plugins", dir)
		pluginJar.dir = dir
	})
	if pluginJar.dir == "" {
		t.Fatal("the plugins did not compile; see the first test that needed them")
	}
	f.AddJars(t, "example", pluginJar.dir)
	return f
}

// pluginAgent is the agent a1, made of flows, which Flume or sluice can run.
type pluginAgent struct {
	t         *testing.T
	flume     *peers.Flume
	dir, conf string
	flows     []*pluginFlow
}

func newPluginAgent(t *testing.T, flume *peers.Flume, kinds ...flowKind) *pluginAgent {
	t.Helper()
	a := &pluginAgent{t: t, flume: flume, dir: harness.WorkDir(t)}
	a.conf = filepath.Join(a.dir, "flume.conf")
	var names []string
	var properties strings.Builder
	for _, kind := range kinds {
		f := newPluginFlow(t, a.dir, kind)
		a.flows, names = append(a.flows, f), append(names, f.name)
		properties.WriteString(f.properties())
	}
	list := func(suffix string) string { return strings.Join(names, suffix+" ") + suffix }
	harness.WriteFile(t, a.conf, fmt.Sprintf("a1.sources = %s\na1.channels = %s\na1.sinks = %s\n%s", list("-in"), list("-channel"), list("-out"), &properties))
	return a
}

func (a *pluginAgent) data() string { return filepath.Join(a.dir, "store") }

// startSluice takes options as flume-ng does.
func (a *pluginAgent) startSluice(options ...string) *harness.Node {
	a.t.Helper()
	c := harness.Command(nil, append([]string{"agent", "-n", "a1", "-f", a.conf, "--data", a.data(), "--http", "127.0.0.1:0", "--ready-json"}, options...)...)
	c.Dir, c.Env = a.dir, append(os.Environ(), javaEnv(a.flume)...)
	n := harness.Start(a.t, filepath.Join(a.dir, "stderr"), c)
	a.t.Cleanup(func() {
		if a.t.Failed() {
			a.t.Log(n.Messages())
		}
	})
	n.MustBeReady()
	return n
}

// javaEnv keeps the JVMs small and quick to start.
func javaEnv(flume *peers.Flume) []string {
	return []string{"FLUME_HOME=" + flume.Home, "JAVA_OPTS=-Xmx96m -XX:+UseSerialGC -XX:TieredStopAtLevel=1"}
}

// awaitDelivery waits until the output of each flow has all that was sent to it.
func awaitDelivery(t *testing.T, flows ...*pluginFlow) {
	t.Helper()
	for _, f := range flows {
		last := -1
		harness.UntilStill(t, "the flow "+f.name+" has delivered everything", func() (bool, bool) {
			missing, _ := f.count()
			moved := missing != last
			last = missing
			return missing == 0, moved
		})
	}
}

var seqField = regexp.MustCompile(`"seq":(\d+),`)

// countSeqs compares the numbers in output with those below sent.
func countSeqs(output string, sent int) (missing, repeated int) {
	seen := map[int]bool{}
	for _, match := range seqField.FindAllStringSubmatch(output, -1) {
		seq, _ := strconv.Atoi(match[1]) // digits
		if seen[seq] {
			repeated++
		}
		seen[seq] = true
	}
	for seq := range sent {
		if !seen[seq] {
			missing++
		}
	}
	return missing, repeated
}

// childrenOf returns the live child processes of a node, which are its JVMs.
func childrenOf(n *harness.Node) (pids []int) {
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", n.Cmd.Process.Pid))
	for _, file := range files {
		text, _ := os.ReadFile(file) // threads come and go
		for _, field := range strings.Fields(string(text)) {
			if pid, err := strconv.Atoi(field); err == nil && processRuns(pid) {
				pids = append(pids, pid)
			}
		}
	}
	return pids
}

// processRuns is false for a zombie too.
func processRuns(pid int) bool {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	return err == nil && !strings.Contains(string(stat), ") Z ")
}

func needProcFS(t *testing.T) {
	t.Helper()
	if _, err := os.Stat("/proc/thread-self/children"); err != nil {
		t.Skip("skipped: needs Linux's /proc to find the JVMs")
	}
}
