package cluster

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/internal/testing/totals"
)

// verifyRun is sluice verify in the background, writing to the topic "verify".
type verifyRun struct {
	t      *testing.T
	cmd    *exec.Cmd
	stdout strings.Builder
	stderr string // file
	admin  *kadm.Client
}

type verifyResult struct {
	Verdict                                           string
	Acknowledged, Found, Lost, Duplicated, OutOfOrder int
	Shrunk, Interrupted                               bool
	SlowestAckSeconds                                 float64
}

// startVerify returns when the run has written to every partition. It goes on until interrupt.
func startVerify(t *testing.T, admin *kadm.Client, args ...string) *verifyRun {
	t.Helper()
	v := &verifyRun{t: t, admin: admin, stderr: filepath.Join(t.TempDir(), "stderr")}
	v.cmd = harness.Command(nil, slices.Concat([]string{"verify", "--topic", "verify", "--seconds", "3600", "--rate", "500", "-o", "json"}, args)...)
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
		t.Logf("sluice verify:\n%s\n%s", harness.LastLines(v.stderr, 20), &v.stdout)
	})
	harness.Until(t, "sluice verify writes", func() bool { return strings.Contains(harness.LastLines(v.stderr, 20), "writing ") })
	v.awaitWrites()
	return v
}

// awaitWrites waits until each partition has grown by more than one batch in flight.
func (v *verifyRun) awaitWrites() {
	v.t.Helper()
	for range 3 {
		var before kadm.ListedOffsets
		harness.Until(v.t, "every partition grows", func() bool {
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

// interrupt presses Ctrl-C, and returns the result and the exit code.
func (v *verifyRun) interrupt() (r verifyResult, code int) {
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

// mustPassAfterAnOutage ends the run. It must have felt an outage, and found nothing wrong.
func (v *verifyRun) mustPassAfterAnOutage() verifyResult {
	v.t.Helper()
	v.awaitWrites()
	r, code := v.interrupt()
	if code != 0 || r.Verdict != "passed" || !r.Interrupted || r.Acknowledged == 0 || r.Found != r.Acknowledged || r.SlowestAckSeconds < 0.3 {
		v.t.Errorf("exit code %d: %+v", code, r)
	}
	return r
}

func TestVerifyPassesOnThreeNodesUnderChaos(t *testing.T) {
	tier.Long(t)
	verifyUnderChaos(t, "kill-node NODE --for 1s", "partition NODE --for 2s")
}

func TestVerifyPassesUnderEveryOtherFaultOfANode(t *testing.T) {
	tier.Full(t)
	verifyUnderChaos(t, "pause-node NODE --for 4s", "drop NODE --percent 30 --for 3s", "delay NODE --delay 300ms --jitter 100ms --for 3s",
		"slow-disk NODE --delay 200ms --for 3s", "fill-disk NODE --for 3s", "shift-clock NODE --offset 1h --for 3s",
		"partition NODE --one-way --for 3s", "kill-node n1 n2 n3 --for 1s")
}

// verifyUnderChaos injects the faults one after another. NODE is the leader of a partition.
func verifyUnderChaos(t *testing.T, faults ...string) {
	c := harness.NewCluster(t, harness.ClusterSettings{})
	c.Create("verify", 3, 3)
	v := startVerify(t, c.Admin(), "--bootstrap-server", strings.Join(c.Seeds(), ","))
	for i, fault := range faults {
		victim := c.Leader("verify", int32(i%3))
		c.Others(victim)[0].Do(strings.Fields("chaos " + strings.Replace(fault, "NODE", victim.Name(), 1))...)
		c.AwaitInSync("verify", 3, 3)
		v.awaitWrites()
	}
	r := v.mustPassAfterAnOutage()
	totals.Records(r.Acknowledged, r.Lost)
}

// A node that is restored from an older copy of its disk has dropped acknowledged records.
func TestVerifyCatchesANodeThatWentBackToAnOlderDisk(t *testing.T) {
	tier.Full(t)
	c := harness.NewCluster(t, harness.ClusterSettings{Nodes: 1})
	n := c.Nodes[1]
	v := startVerify(t, c.Admin(), "--bootstrap-server", n.Kafka)
	n.Stop()
	older := n.Data + ".older"
	if err := os.CopyFS(older, os.DirFS(n.Data)); err != nil {
		t.Fatal(err)
	}
	n.Start()
	v.awaitWrites()
	n.Stop()
	// Without its owner file the copy passes for a volume snapshot, and does not wait for peers.
	if err := os.Remove(older + "/node"); err != nil {
		t.Fatal(err)
	}
	n.Data = older
	n.Start()
	v.awaitWrites()
	if r, code := v.interrupt(); code != 1 || r.Verdict != "failed" || r.Lost == 0 || r.Found+r.Lost != r.Acknowledged {
		t.Errorf("exit code %d: %+v", code, r)
	}
}
