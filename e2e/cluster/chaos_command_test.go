package cluster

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

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/internal/testing/totals"
)

// chaosFaults lists the faults that m knows of, as "summary @ nodes".
func chaosFaults(m *harness.Member) (list []string) {
	m.C.T.Helper()
	var status struct {
		Faults []struct {
			Summary string
			Nodes   []string
		}
	}
	m.Ask(&status, "chaos", "status")
	for _, f := range status.Faults {
		list = append(list, f.Summary+" @ "+strings.Join(f.Nodes, ","))
	}
	return list
}

// chaosAwait waits until a metric of m matches a regular expression.
func chaosAwait(m *harness.Member, metric string) {
	m.C.T.Helper()
	harness.Until(m.C.T, m.Name()+" has "+metric, func() bool { return regexp.MustCompile(metric).MatchString(m.Is().Get("/metrics")) })
}

// chaosSees waits until m has a session with another node, or has none.
func chaosSees(m *harness.Member, other *harness.Member, up int) {
	m.C.T.Helper()
	chaosAwait(m, fmt.Sprintf(`sluice_peer_up\{.*peer="%s".*\} %d`, other.Name(), up))
}

// chaosStopped reports whether the node in a data directory is killed or paused.
func chaosStopped(data string) bool {
	_, err := os.Stat(filepath.Join(data, "chaos.sock"))
	return err == nil
}

func TestChaosNetworkFaultsTakeEffectAndEnd(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{})
	tr := c.Begin(harness.Choices(t, 2200), "orders", 1, 3)
	isolated := c.Leader("orders", 0)
	a, b := c.Others(isolated)[0], c.Others(isolated)[1]

	a.Do("chaos", "partition", isolated.Name(), "--for", "1h", "--detach")
	chaosSees(a, isolated, 0)
	chaosSees(isolated, b, 0)
	chaosAwait(isolated, `sluice_chaos_faults_active\{kind="partition".*\} 1`)
	tr.Flows(100)
	want := []string{fmt.Sprintf("partition %s | %s,%s @ n1,n2,n3", isolated.Name(), a.Name(), b.Name())}
	if inside, outside := chaosFaults(isolated), chaosFaults(b); !slices.Equal(inside, want) || !slices.Equal(outside, want) {
		t.Errorf("status is %q on one side and %q on the other, want %q", inside, outside, want)
	}
	isolated.Do("chaos", "heal")
	chaosSees(a, isolated, 1)

	a.Do("chaos", "drop", b.Name(), "--from", isolated.Name(), "--percent", "100", "--for", "1h", "--detach")
	chaosAwait(b, `sluice_node_unhealthy\{cause="broken_link".*\} 1`)
	chaosSees(b, isolated, 1) // through a
	chaosSees(b, a, 1)
	isolated.Do("chaos", "heal")
	chaosAwait(b, `sluice_node_unhealthy\{cause="broken_link".*\} 0`)
	chaosSees(b, isolated, 1)

	// Every acknowledgement needs a message to a follower and one back.
	a.Do("chaos", "delay", "--delay", "150ms", "--for", "1h", "--detach")
	began := time.Now()
	c.Create("slow", 1, 3)
	if took := time.Since(began); took < 300*time.Millisecond {
		t.Errorf("a change was replicated in %v under a delay of 150ms", took)
	}
	b.Do("chaos", "heal")

	if out := a.Do("chaos", "partition", a.Name(), "--one-way", "--for", "100ms"); !strings.Contains(out, ": ended") || len(chaosFaults(b)) > 0 {
		t.Errorf("the fault did not expire: %s", out)
	}
	tr.Judge()
	c.StopAll()
}

func TestChaosKilledAndPausedNodesComeBack(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{})
	tr := c.Begin(harness.Choices(t, 2201), "orders", 1, 3)
	victim := c.Leader("orders", 0)
	other := c.Others(victim)[0]

	other.Do("chaos", "kill-node", victim.Name(), "--for", "1h", "--detach")
	totals.Add(totals.Kills, 1)
	chaosSees(other, victim, 0)
	harness.Until(t, "the node waits", func() bool { return chaosStopped(victim.Data) })
	if got := victim.Is().Get("/livez"); !strings.Contains(got, "connection refused") {
		t.Errorf("the killed node answers: %s", got)
	}
	tr.Flows(100)
	if got, want := chaosFaults(other), fmt.Sprintf("kill-node %s @ %[1]s", victim.Name()); !slices.Equal(got, []string{want}) {
		t.Errorf("status is %q, want %q", got, want)
	}
	other.Do("chaos", "heal")
	chaosSees(other, victim, 1)
	c.AwaitInSync("orders", 1, 3)

	// The node that is asked is the one that stops, so Ctrl-C has no node to ask.
	pause := harness.Command(nil, "chaos", "pause-node", victim.Name(), "--for", "1h", "--server", victim.HTTP)
	out, err := pause.StdoutPipe()
	if err == nil {
		err = pause.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	chaosSees(other, victim, 0)
	if _, err := (&http.Client{Timeout: 200 * time.Millisecond}).Get("http://" + victim.HTTP + "/livez"); !os.IsTimeout(err) {
		t.Errorf("a request to the paused node: %v, want a timeout", err)
	}
	if err := pause.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	said, _ := bufio.NewReader(out).ReadString(0)
	if err := pause.Wait(); pause.ProcessState.ExitCode() != 130 || !strings.Contains(said, "healed pause-node") {
		t.Errorf("after Ctrl-C: %v: %s", err, said)
	}
	chaosSees(other, victim, 1)
	if got := chaosFaults(other); len(got) > 0 {
		t.Errorf("still listed: %q", got)
	}
	tr.Judge()
	c.StopAll()
}

func TestChaosKillOfAnAgentIsACrashThatLeavesNothingBehind(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	dir := harness.WorkDir(t)
	conf, data, pids := filepath.Join(dir, "flume.conf"), filepath.Join(dir, "data"), filepath.Join(dir, "pids")
	harness.WriteFile(t, conf, fmt.Sprintf(`a1.sources = r1
a1.channels = c1
a1.sources.r1.type = exec
a1.sources.r1.shell = /bin/sh -c
a1.sources.r1.command = echo $$ >> %s; exec sleep 120
a1.sources.r1.channels = c1
a1.channels.c1.type = memory
`, pids))
	n := harness.Start(t, filepath.Join(dir, "stderr"), harness.Command(nil, "agent", "-n", "a1", "-f", conf, "--data", data, "--allow-chaos", "--ready-json"))
	n.MustBeReady()
	chaos := func(want string, args ...string) {
		t.Helper()
		if out, errs, code := harness.Call(t, append(append([]string{"chaos"}, args...), "--server", data)...); code != 0 || !strings.Contains(out, want) {
			t.Fatalf("chaos %v: exit %d, want %q in: %s%s\n%s", args, code, want, out, errs, n.Messages())
		}
	}
	commands := func(count int) (started []string) {
		harness.Until(t, fmt.Sprintf("the command has started %d times", count), func() bool {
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
	if err := syscall.Kill(first, 0); err != syscall.ESRCH || n.Said("draining") > 0 {
		t.Errorf("the first command (%v) outlived the kill, or the node drained:\n%s", err, n.Messages())
	}
	chaos("ended", "pause-node", "--for", "50ms")

	chaos("injected", "pause-node", "--for", "1h", "--detach")
	harness.Until(t, "the node is paused", down)
	chaos("pause-node a1", "status")
	chaos("healed pause-node a1", "heal")
	chaos("no faults", "status")

	chaos("injected", "kill-node", "--for", "1h", "--detach")
	harness.Until(t, "the node is killed", down)
	n.Stop()
	totals.Add(totals.Kills, 2)
	if down() || n.Said("fault injected") != 4 || n.Said("fault ended") != 3 {
		t.Errorf("the socket is left, or the log is incomplete:\n%s", n.Messages())
	}
}
