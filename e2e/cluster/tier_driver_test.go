package cluster

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/admin"
)

// runningRestore is a sluice restore --from-tier in the background.
type runningRestore struct {
	*exec.Cmd
	stdout, stderr bytes.Buffer
}

func startRestore(t *testing.T, server string, args ...string) *runningRestore {
	r := &runningRestore{Cmd: harness.Command(nil, append([]string{"restore", "--from-tier", "-o", "json", "--server", server}, args...)...)}
	r.Stdout, r.Stderr = &r.stdout, &r.stderr
	harness.Must(t, r.Start())
	return r
}

func (r *runningRestore) report(t *testing.T) (restored admin.TierRestored) {
	t.Helper()
	if err := r.Wait(); err != nil {
		t.Fatalf("%v: %v\n%s%s", r.Args, err, &r.stdout, &r.stderr)
	}
	harness.Must(t, json.Unmarshal(r.stdout.Bytes(), &restored))
	return restored
}

func tierOf(t *testing.T, server string) admin.TierStatus {
	client, err := admin.NewClient(server)
	harness.Must(t, err)
	status, _ := client.Tier(t.Context()) // the node may be starting
	return status
}

// controllerKnownTo waits until m knows a controller other than former.
func controllerKnownTo(t *testing.T, m, former *harness.Member) *harness.Member {
	client, err := admin.NewClient(m.HTTP)
	harness.Must(t, err)
	var status admin.ClusterStatus
	harness.Until(t, "a controller", func() bool {
		status, err = client.Cluster(t.Context())
		return err == nil && status.Controller > 0 && m.C.Nodes[status.Controller] != former
	})
	return m.C.Nodes[status.Controller]
}

// awaitWatch returns one of the nodes whose restore is watching the store.
func awaitWatch(t *testing.T, nodes ...*harness.Member) (watching *harness.Member) {
	t.Helper()
	harness.Until(t, "a restore watches the store", func() bool {
		for _, m := range nodes {
			if strings.Contains(tierOf(t, m.HTTP).RestoreStep, "watching") {
				watching = m
			}
		}
		return watching != nil
	})
	return watching
}

// crashAfter kills a cluster once its tier has one more record of the topic "plain".
func crashAfter(t *testing.T, c *harness.Cluster, value string) {
	harness.ProduceTo(t, c.Client(), "plain", 1, value)
	written := time.Now()
	harness.Until(t, "a restore point", func() bool { return tierOf(t, c.Nodes[1].HTTP).RestorePoint.After(written) })
	for _, m := range c.Others() {
		m.Kill()
	}
}

func TestRestoreReportsTheCatchUpThatOvertakesIt(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := directoryStore(t).cluster(t, 3, "--tier-backup")
	c.StartAll()
	c.Create("plain", 1, 3)
	for _, m := range c.Others() {
		m.BackUp()
	}
	const state = "sluice.state.lake.in"
	c.Create(state, 1, 3)
	harness.ProduceTo(t, c.Client(), state, 1, "position")
	crashAfter(t, c, "stored")
	for _, m := range c.Others() {
		harness.Must(t, os.RemoveAll(m.Data))
		m.Restore()
	}
	for _, m := range c.Others() {
		m.Begin()
	}
	awaitWatch(t, c.Others()...)
	_, _ = c.Admin().CreateTopic(t.Context(), 1, 3, nil, state) // as an agent would; the catch-up may have been first
	time.Sleep(5 * time.Second)                                 // of 8: a watch that began now would outlast the catch-up, and the write below
	var commands []*runningRestore
	for _, m := range c.Others() {
		commands = append(commands, startRestore(t, m.HTTP))
	}
	harness.ProduceTo(t, c.NewClient(kgo.UnknownTopicRetries(-1)), "plain", 1, "new") // the catch-up creates the topic again
	for _, command := range commands {
		if r := command.report(t); !r.Repeated || r.Generation != 2 || r.Rehearsal {
			t.Errorf("got %+v, want the report of the catch-up", r)
		}
	}
	harness.MustDeliver(t, c.ReadCommitted("plain", 1, "new"), []string{"stored new"})
}

func TestRestoreOutlastsItsCommandAndItsController(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, fault := range []string{"command killed", "controller killed", "controller killed midway", "controller paused"} {
		t.Run(fault, func(t *testing.T) {
			store := directoryStore(t)
			lost, c := store.cluster(t, 1, "--tier-backup"), store.cluster(t, 3, "--tier-backup")
			lost.StartAll()
			lost.Create("plain", 1, 1)
			crashAfter(t, lost, "stored")
			c.StartAll()
			controller := controllerKnownTo(t, c.Nodes[1], nil)
			asked := c.Others(controller)[0]
			command := startRestore(t, asked.HTTP)
			awaitWatch(t, controller)
			awaitWatch(t, asked)
			switch fault {
			case "command killed":
				harness.Must(t, command.Process.Kill())
				_ = command.Wait()
				c.AwaitInSync("plain", 1, 1)
				command = startRestore(t, asked.HTTP)
			case "controller killed midway":
				harness.Until(t, "the restore copies records, or is past that", func() bool {
					step := tierOf(t, controller.HTTP).RestoreStep
					return step == "" || strings.HasPrefix(step, "copying") || strings.HasPrefix(step, "restoring")
				})
				fallthrough
			case "controller killed":
				controller.Kill()
				controller.Start()
			default:
				controller.Pause()
				controllerKnownTo(t, asked, controller)
				controller.Resume()
			}
			if r := command.report(t); r.Generation != 2 || r.Rehearsal {
				t.Errorf("got %+v, want one restore", r)
			}
			t.Log(&command.stderr)
			harness.MustDeliver(t, c.ReadCommitted("plain", 1, "stored"), []string{"stored"})
			harness.ExpectExit(t, 0, "now owns", "restore", "--take-over-tier", "--yes", "--server", asked.HTTP)
		})
	}
}
