package e2e

import (
	"bufio"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/totals"
)

// chaosFaults lists the faults that m knows of, as "summary @ nodes".
func (m *member) chaosFaults() (list []string) {
	m.c.t.Helper()
	var status struct {
		Faults []struct {
			Summary string
			Nodes   []string
		}
	}
	m.ask(&status, "chaos", "status")
	for _, f := range status.Faults {
		list = append(list, f.Summary+" @ "+strings.Join(f.Nodes, ","))
	}
	return list
}

// chaosAwait waits until a metric of m matches a regular expression.
func (m *member) chaosAwait(metric string) {
	m.c.t.Helper()
	until(m.c.t, m.name()+" has "+metric, func() bool { return regexp.MustCompile(metric).MatchString(m.is().get("/metrics")) })
}

// chaosSees waits until m has a session with another node, or has none.
func (m *member) chaosSees(other *member, up int) {
	m.c.t.Helper()
	m.chaosAwait(fmt.Sprintf(`sluice_peer_up\{.*peer="%s".*\} %d`, other.name(), up))
}

// chaosStopped reports whether the node in a data directory is killed or paused.
func chaosStopped(data string) bool {
	_, err := os.Stat(filepath.Join(data, "chaos.sock"))
	return err == nil
}

func TestChaosNetworkFaultsTakeEffectAndEnd(t *testing.T) {
	long(t)
	t.Parallel()
	c := newCluster(t, clusterSettings{args: []string{"--cluster-lines", "any"}})
	tr := c.begin(choices(t, 2200), "orders", 1, 3)
	cut := c.leader("orders", 0)
	a, b := c.others(cut)[0], c.others(cut)[1]

	a.do("chaos", "partition", cut.name(), "--for", "1h", "--detach")
	a.chaosSees(cut, 0)
	cut.chaosSees(b, 0)
	cut.chaosAwait(`sluice_chaos_faults_active\{kind="partition".*\} 1`)
	tr.flows(100)
	want := []string{fmt.Sprintf("partition %s | %s,%s @ n1,n2,n3", cut.name(), a.name(), b.name())}
	if inside, outside := cut.chaosFaults(), b.chaosFaults(); !slices.Equal(inside, want) || !slices.Equal(outside, want) {
		t.Errorf("status is %q on one side and %q on the other, want %q", inside, outside, want)
	}
	cut.do("chaos", "heal")
	a.chaosSees(cut, 1)

	a.do("chaos", "drop", b.name(), "--from", cut.name(), "--percent", "100", "--for", "1h", "--detach")
	b.chaosSees(cut, 0)
	b.chaosSees(a, 1)
	cut.do("chaos", "heal")
	b.chaosSees(cut, 1)

	// Every acknowledgement needs a message to a follower and one back.
	a.do("chaos", "delay", "--delay", "150ms", "--for", "1h", "--detach")
	began := time.Now()
	c.create("slow", 1, 3)
	if took := time.Since(began); took < 300*time.Millisecond {
		t.Errorf("a change was replicated in %v under a delay of 150ms", took)
	}
	b.do("chaos", "heal")

	if out := a.do("chaos", "partition", a.name(), "--one-way", "--for", "100ms"); !strings.Contains(out, ": ended") || len(b.chaosFaults()) > 0 {
		t.Errorf("the fault did not expire: %s", out)
	}
	tr.judge()
	c.stopAll()
}

func TestChaosKilledAndPausedNodesComeBack(t *testing.T) {
	long(t)
	t.Parallel()
	c := newCluster(t, clusterSettings{})
	tr := c.begin(choices(t, 2201), "orders", 1, 3)
	victim := c.leader("orders", 0)
	other := c.others(victim)[0]

	other.do("chaos", "kill-node", victim.name(), "--for", "1h", "--detach")
	totals.Add(totals.Kills, 1)
	other.chaosSees(victim, 0)
	until(t, "the node waits", func() bool { return chaosStopped(victim.data) })
	if got := victim.is().get("/livez"); !strings.Contains(got, "connection refused") {
		t.Errorf("the killed node answers: %s", got)
	}
	tr.flows(100)
	if got, want := other.chaosFaults(), fmt.Sprintf("kill-node %s @ %[1]s", victim.name()); !slices.Equal(got, []string{want}) {
		t.Errorf("status is %q, want %q", got, want)
	}
	other.do("chaos", "heal")
	other.chaosSees(victim, 1)
	c.awaitInSync("orders", 1, 3)

	// The node that is asked is the one that stops, so Ctrl-C has no node to ask.
	pause := command(nil, "chaos", "pause-node", victim.name(), "--for", "1h", "--server", victim.http)
	out, err := pause.StdoutPipe()
	if err == nil {
		err = pause.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	other.chaosSees(victim, 0)
	if _, err := (&http.Client{Timeout: 200 * time.Millisecond}).Get("http://" + victim.http + "/livez"); !os.IsTimeout(err) {
		t.Errorf("a request to the paused node: %v, want a timeout", err)
	}
	if err := pause.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	said, _ := bufio.NewReader(out).ReadString(0)
	if err := pause.Wait(); pause.ProcessState.ExitCode() != 130 || !strings.Contains(said, "healed pause-node") {
		t.Errorf("after Ctrl-C: %v: %s", err, said)
	}
	other.chaosSees(victim, 1)
	if got := other.chaosFaults(); len(got) > 0 {
		t.Errorf("still listed: %q", got)
	}
	tr.judge()
	c.stopAll()
}

func TestChaosKillOfAnAgentIsACrashThatLeavesNothingBehind(t *testing.T) {
	long(t)
	t.Parallel()
	dir := workDir(t)
	conf, data, pids := filepath.Join(dir, "flume.conf"), filepath.Join(dir, "data"), filepath.Join(dir, "pids")
	if err := os.WriteFile(conf, fmt.Appendf(nil, `a1.sources = r1
a1.channels = c1
a1.sources.r1.type = exec
a1.sources.r1.shell = /bin/sh -c
a1.sources.r1.command = echo $$ >> %s; exec sleep 120
a1.sources.r1.channels = c1
a1.channels.c1.type = memory
`, pids), 0o600); err != nil {
		t.Fatal(err)
	}
	n := start(t, filepath.Join(dir, "stderr"), command(nil, "agent", "-n", "a1", "-f", conf, "--data", data, "--allow-chaos", "--ready-json"))
	n.mustBeReady()
	chaos := func(want string, args ...string) {
		t.Helper()
		if out, errs, code := call(t, append(append([]string{"chaos"}, args...), "--server", data)...); code != 0 || !strings.Contains(out, want) {
			t.Fatalf("chaos %v: exit %d, want %q in: %s%s\n%s", args, code, want, out, errs, n.messages())
		}
	}
	commands := func(count int) (started []string) {
		until(t, fmt.Sprintf("the command has started %d times", count), func() bool {
			text, _ := os.ReadFile(pids)
			started = strings.Fields(string(text))
			return len(started) == count
		})
		return started
	}
	down := func() bool { return chaosStopped(data) }

	first, _ := strconv.Atoi(commands(1)[0])
	chaos("ended", "kill-node", "--for", "50ms")
	commands(2)
	if err := syscall.Kill(first, 0); err != syscall.ESRCH || n.said("draining") > 0 {
		t.Errorf("the first command (%v) outlived the kill, or the node drained:\n%s", err, n.messages())
	}
	chaos("ended", "pause-node", "--for", "50ms")

	chaos("injected", "pause-node", "--for", "1h", "--detach")
	until(t, "the node is paused", down)
	chaos("pause-node a1", "status")
	chaos("healed pause-node a1", "heal")
	chaos("no faults", "status")

	chaos("injected", "kill-node", "--for", "1h", "--detach")
	until(t, "the node is killed", down)
	n.stop()
	totals.Add(totals.Kills, 2)
	if down() || n.said("fault injected") != 4 || n.said("fault ended") != 3 {
		t.Errorf("the socket is left, or the log is incomplete:\n%s", n.messages())
	}
}
