package cluster

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/admin"
)

func TestRenamesOnHostsSendNothingAgain(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	f, random := newEdgeFleet(t, 1, "127.0.0.1"), harness.Choices(t, 0)
	killed, away := f.host("killed", "--label", "role=web").start(), f.host("away", "--label", "role=web").start()
	f.awaitConnected(2)
	stop := task.Background(t.Context(), func(writing context.Context) {
		for ; writing.Err() == nil; time.Sleep(10 * time.Millisecond) {
			killed.write(20)
			away.write(1)
		}
	})
	defer stop()
	f.run(0, "done", "deploy", f.topology(), "--soak", "2s")

	everything := []string{"  web:", "  front:", "log: {", "nginx: {", "disk", "spool", "out:", "kafka:"}
	plan := f.run(0, "hosts: +0 ~2 -0 =0", "plan", f.topology(everything...))
	harness.MustContain(t, plan, "~ rename", "renamed from log of agent web")
	if strings.Contains(plan, "warning: ") {
		t.Errorf("a clear rename has a warning:\n%s", plan)
	}
	f.run(0, "does not get the position of agent/web/source/log", "plan", f.topology("log: {", "nginx: {", "app.log", "ap+.log"))
	f.run(0, "done", "deploy", f.topology(everything...), "--rollout", "1,100%", "--soak", "2s")
	f.run(0, "", "topology", "rollback", "web")

	// A host that restarts during a trial goes back to the old names, and then forward again.
	rollout := harness.Start(t, filepath.Join(f.Dir, "deploy"), harness.Command(nil, "deploy", f.topology(everything...), "--soak", "5s", "--timeout", "2m", "--server", f.Nodes[1].Data))
	f.eventually("agent/front/sink/kafka", "actor", "tree", "--node", "killed")
	killed.Kill()
	killed.start()
	if rollout.ExitCode() != 0 {
		t.Fatal(rollout.Messages())
	}

	// The host that is away sees other names and another pattern at once. The other one is killed as it renames.
	away.Kill()
	last := []string{"  web:", "  edge:", "log: {", "app: {", "disk", "queue", "out:", "topic:"}
	versions := [][]string{{"log: {", "tail: {"}, {"disk", "file2"}, {"out:", "log:", "batchSize: 100", "batchSize: 50"}, {"  web:", "  w:"}, last}
	for _, names := range append(versions, append(slices.Clone(last), "app.log", "ap+.log")) {
		f.run(0, "", "deploy", f.topology(names...), "--no-wait")
		time.Sleep(time.Duration(random.IntN(1200)) * time.Millisecond)
		killed.Kill()
		killed.start()
	}
	away.start()
	f.eventually("agent/edge/source/app", "actor", "tree", "--node", "away")

	// The agent moves to another topology, and is renamed on the way.
	moved := filepath.Join(f.Dir, "moved.yaml")
	harness.Must(t, os.Rename(f.topology("  web:", "  moved:", "app.log", "ap+.log"), moved))
	f.run(0, "", "undeploy", "web")
	f.run(0, "renamed from app of agent edge", "deploy", moved, "--soak", "2s")

	stop()
	if duplicates := f.awaitLines(); duplicates != 0 {
		t.Errorf("%d lines are in the topic twice", duplicates)
	}
	f.awaitLedger()
	f.await("nothing is stranded", func(v admin.Fleet) bool {
		return !slices.ContainsFunc(v.Hosts, func(h admin.FleetHost) bool { return h.Stranded > 0 })
	})
}

// copiers has an agent that its file channel keeps on one node, and one whose position is in a topic.
const copiers = `version: 1
agents:
  AGENT1:
    sources:
      SOURCE: {type: taildir, filegroups: {app: DIR/app.log}, positionFile: DIR/SOURCE.json, channels: [CHANNEL]}
    channels:
      CHANNEL: {type: file}
    sinks:
      SINK: {type: kafka, channel: CHANNEL, kafka: {bootstrap.servers: "this-node:9092", topic: lines}}
  AGENT2:
    channels:
      CHANNEL: {type: topic, topic: lines}
    sinks:
      SINK: {type: hdfs, channel: CHANNEL, hdfs: {path: "file://DIR/lake", fileType: DataStream, rollInterval: 1, rollCount: 0, rollSize: 0}}
`

func TestRenamesOnNodesSendNothingAgain(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{Nodes: 3})
	c.Create("lines", 1, 3)
	file, log := filepath.Join(c.Dir, "copy.yaml"), &edgeHost{f: &edgeFleet{Cluster: c}, name: "line", logs: c.Dir}
	declare := func(names string) {
		n := strings.Fields(names)
		harness.WriteFile(t, file, strings.NewReplacer("DIR", c.Dir, "AGENT1", n[0], "AGENT2", n[1], "SOURCE", n[2], "CHANNEL", n[3], "SINK", n[4]).Replace(copiers))
	}
	arriveOnce := func(after string) {
		t.Helper()
		log.write(100)
		var lines []string
		harness.Until(t, "the lake has the last line", func() bool {
			files, _ := filepath.Glob(filepath.Join(c.Dir, "lake", "[^._]*"))
			lines = harness.LinesOfFiles(t, slices.DeleteFunc(files, func(f string) bool { return strings.HasSuffix(f, ".tmp") })...)
			return slices.Contains(lines, fmt.Sprintln("line", log.written-1))
		})
		if len(lines) != log.written {
			t.Fatalf("after %s the lake has %d lines, want %d", after, len(lines), log.written)
		}
	}
	for i, names := range []string{"a b r c k", "tail lake log disk out", "lake tail r2 c2 k2"} {
		declare(names)
		c.Nodes[i+1].Do("deploy", file)
		arriveOnce(names)
	}
	for _, m := range c.Others() {
		m.Kill()
	}
	c.StartAll()
	arriveOnce("a crash")
	c.Nodes[1].Do("topology", "rollback", "copy", "--to", "1")
	arriveOnce("a rollback")
}
