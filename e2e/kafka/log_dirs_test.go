package kafka

import (
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// dataDisk is the one that startWithDataDisks gives each node.
func dataDisk(m *harness.Member) string { return m.Data + "-disk" }

func startWithDataDisks(t *testing.T, nodes int) *harness.Cluster {
	c := harness.PrepareCluster(t, harness.ClusterSettings{Nodes: nodes})
	for _, m := range c.Others() {
		m.Args = append(m.Args, "--disk", dataDisk(m))
	}
	c.StartAll()
	return c
}

// fillSegments writes 8 MiB to partition 0, and returns the values.
func fillSegments(t *testing.T, c *harness.Cluster, topic string) (values []string) {
	client := c.NewClient(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	for range 16 {
		value := strings.Repeat(rand.Text()[:16], 32<<10)
		if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		values = append(values, value)
	}
	return values
}

// logDirsOf sends one broker the requests about its directories. Each topic has one partition.
type logDirsOf struct {
	*harness.Member
	admin *kadm.Client
}

func (b logDirsOf) describe() kadm.DescribedLogDirs {
	dirs, err := b.admin.DescribeBrokerLogDirs(b.C.T.Context(), int32(b.Number), nil)
	if err != nil {
		b.C.T.Fatal(err)
	}
	return dirs
}

func (b logDirsOf) move(topic, dir string) error {
	request := kadm.AlterReplicaLogDirsReq{dir: kadm.TopicsSet{topic: {0: {}}}}
	results, err := b.admin.AlterBrokerReplicaLogDirs(b.C.T.Context(), int32(b.Number), request)
	return errors.Join(err, results[topic][0].Err)
}

func (b logDirsOf) cordon(value string) error {
	change := []kadm.AlterConfig{{Name: "cordoned.log.dirs", Value: &value}}
	results, err := b.admin.AlterBrokerConfigs(b.C.T.Context(), change, int32(b.Number))
	if err != nil {
		return err
	}
	return results[0].Err
}

func (b logDirsOf) awaitOnlyIn(topic, dir string) {
	b.C.T.Helper()
	harness.Until(b.C.T, topic+" is only in "+dir, func() bool {
		for path, described := range b.describe() {
			if replica, has := described.Topics[topic][0]; has != (path == dir) || replica.IsFuture {
				return false
			}
		}
		return true
	})
}

func expectError(t *testing.T, what string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("%s: got %v, want %v", what, got, want)
	}
}

func expectExit(t *testing.T, wantCode int, wantText string, args ...string) {
	t.Helper()
	if out, errs, code := harness.Call(t, args...); code != wantCode || !strings.Contains(out+errs, wantText) {
		t.Fatalf("%v: exit code %d, want %d and %q:\n%s%s", args, code, wantCode, wantText, out, errs)
	}
}

func TestABrokerWithAllLogDirsCordonedGetsNoPartitions(t *testing.T) {
	tier.Long(t)
	c := startWithDataDisks(t, 3)
	n2 := logDirsOf{c.Nodes[2], c.Admin()}
	createOnAll := func() error {
		results, err := n2.admin.ValidateCreateTopics(t.Context(), 1, 3, nil, "wide")
		return errors.Join(err, results.Error())
	}
	refused := func() bool { return errors.Is(createOnAll(), kerr.InvalidReplicationFactor) }
	expectError(t, "an unknown directory", n2.cordon("/elsewhere"), kerr.InvalidRequest)
	expectError(t, "* and a directory", n2.cordon("*,"+n2.Data), kerr.InvalidRequest)
	expectExit(t, 1, "cannot be set for all brokers", "kafka-configs", "--bootstrap-server", n2.Kafka,
		"--alter", "--entity-type", "brokers", "--entity-default", "--add-config", "cordoned.log.dirs=*")

	expectError(t, "cordon one", n2.cordon(n2.Data), nil)
	c.Create("before", 1, 3)
	n2.awaitOnlyIn("before", dataDisk(n2.Member))
	expectError(t, "a move to the cordoned directory", n2.move("before", n2.Data), kerr.InvalidReplicaAssignment)

	expectError(t, "cordon both", n2.cordon(n2.Data+","+dataDisk(n2.Member)), nil)
	harness.Until(t, "three replicas are refused", refused)
	c.Create("after", 6, 2)
	n2.describe().EachPartition(func(p kadm.DescribedLogDirPartition) {
		if p.Topic == "after" {
			t.Errorf("the cordoned broker got %+v", p)
		}
	})
	expectError(t, "a move to an unknown directory", n2.move("after", "/elsewhere"), kerr.LogDirNotFound)
	moves, err := n2.admin.AlterPartitionAssignments(t.Context(), kadm.AlterPartitionAssignmentsReq{"after": {0: {1, 2}}, "before": {0: {3, 2, 1}}})
	expectError(t, "keep a replica there", errors.Join(err, moves["before"][0].Err), nil)
	expectError(t, "add a replica there", moves["after"][0].Err, kerr.InvalidReplicaAssignment)

	expectError(t, "uncordon", n2.cordon(""), nil)
	harness.Until(t, "three replicas are accepted", func() bool { return createOnAll() == nil })
	expectError(t, "a replica that is not there yet", n2.move("after", n2.Data), kerr.ReplicaNotAvailable)

	n3 := c.Nodes[3]
	n3.Stop()
	expectExit(t, 1, "the disks of n3 are not listed", "disk", "list", "--server", n2.HTTP)
	n3.Args = append(n3.Args, "--broker-configs", "cordoned.log.dirs=*")
	n3.Start()
	harness.Until(t, "a static cordon counts too", refused)
	expectExit(t, 0, "ok,cordoned", "disk", "list", "--server", n2.HTTP)
	expectExit(t, 0, "on n2 is empty", "disk", "drain", dataDisk(n2.Member), "--node", "n2", "--server", n3.HTTP)
}

func TestLogDirsThatAreMissingAreNotTakenForEmpty(t *testing.T) {
	tier.Long(t)
	c := startWithDataDisks(t, 1)
	n, disk := logDirsOf{c.Nodes[1], c.Admin()}, dataDisk(c.Nodes[1])
	expectError(t, "a move before the topic exists", n.move("orders", disk), kerr.UnknownTopicOrPartition)
	c.Create("orders", 1, 1)
	n.awaitOnlyIn("orders", disk)
	fillSegments(t, c, "orders")
	expectExit(t, 1, "run sluice disk drain first", "disk", "remove", disk, "--server", n.HTTP)
	n.Stop()

	unmount := func(dir string) (mount func()) {
		expectError(t, "rename", os.Rename(dir, dir+".away"), nil)
		return func() { expectError(t, "nothing is created in its place", os.Rename(dir+".away", dir), nil) }
	}
	command := n.Command()
	expectExit(t, 78, "is not listed", command[:slices.Index(command, "--disk")]...)
	mount := unmount(n.Data)
	expectExit(t, 74, "the main disk is offline", command...)
	mount()

	mount = unmount(disk)
	n.Args = append(n.Args, "--jmx-exporter-metrics")
	n.Start()
	expectError(t, "describe", n.describe()[disk].Err, kerr.KafkaStorageError)
	expectError(t, "move to it", n.move("orders", disk), kerr.KafkaStorageError)
	expectError(t, "move from it", n.move("orders", n.Data), kerr.KafkaStorageError)
	metrics := n.Is().Get("/metrics")
	for _, want := range []string{`state="offline"} 1`, "offlinelogdirectorycount 1\n", "offlinereplicacount 1\n"} {
		if !strings.Contains(metrics, want) {
			t.Errorf("the metrics lack %q", want)
		}
	}
	n.Stop()
	mount()

	n.Start()
	expectExit(t, 0, "is empty", "disk", "drain", disk, "--server", n.HTTP)
	expectExit(t, 0, "take it out of log.dirs or --disk", "disk", "remove", disk, "--server", n.HTTP)
	if dirs := n.describe(); len(dirs) != 1 || dirs[n.Data].Size() < 8<<20 {
		t.Errorf("after the removal: %+v, want all 8 MiB in the main directory", dirs)
	}
}

func TestKafkasToolsEmptyOneOfTheLogDirs(t *testing.T) {
	tier.Full(t)
	j := &harness.Java{T: t, Jars: peers.Home(t, "kafka"), Served: harness.Served{Dir: harness.WorkDir(t)}}
	c := startWithDataDisks(t, 1)
	n, disk := logDirsOf{c.Nodes[1], c.Admin()}, dataDisk(c.Nodes[1])
	tool := func(class string, args ...string) string {
		out, errs, err := j.Try("lib", "", "org.apache.kafka.tools."+class, append(args, "--bootstrap-server", n.Kafka)...)
		if err != nil {
			t.Fatalf("%s %v: %v\n%s%s", class, args, err, out, errs)
		}
		return out
	}
	plan := filepath.Join(j.Dir, "plan.json")
	harness.WriteFile(t, plan, `{"version":1,"partitions":[{"topic":"orders","partition":0,"replicas":[1],"log_dirs":["`+n.Data+`"]}]}`)
	reassign := func(args ...string) string {
		return tool(harness.ReassignTool, append(args, "--reassignment-json-file", plan)...)
	}
	describe := func() string { return tool("LogDirsCommand", "--describe") }
	c.Create("orders", 1, 1)
	harness.Until(t, "the replica is assigned", func() bool { return n.move("orders", disk) == nil })
	written := fillSegments(t, c, "orders")

	j.Has("execute", reassign("--execute", "--replica-alter-log-dirs-throttle", "1000"), "Successfully started moving log directory")
	j.Has("during the move", describe(), `"isFuture":true`, `"isFuture":false`)
	j.Has("verify", reassign("--verify"), "replica orders-0-1 is still in progress")
	reassign("--cancel", "--preserve-throttles")
	n.awaitOnlyIn("orders", disk)
	j.Has("verify after the cancellation", reassign("--verify"), "is not being moved from log dir "+disk)

	tool("ConfigCommand", "--alter", "--broker", "1", "--add-config", "cordoned.log.dirs="+disk)
	j.Has("configs", tool("ConfigCommand", "--describe", "--broker", "1", "--all"), "cordoned.log.dirs="+disk, "log.dirs="+n.Data+","+disk)
	c.Create("later", 8, 1)
	reassign("--execute")
	n.awaitOnlyIn("orders", n.Data)
	j.Has("verify", reassign("--verify"), "replica orders-0-1 completed successfully")
	j.Has("after the move", describe(), `"partitions":[]`)

	n.Stop()
	expectError(t, "delete the disk", os.RemoveAll(disk), nil)
	n.Args = n.Args[:slices.Index(n.Args, "--disk")]
	n.Start()
	n.Is().UntilReady()
	if read := n.Do("topic", "consume", "orders", "--offset", "0", "--exit"); !slices.Equal(strings.Fields(read), written) {
		t.Errorf("without the disk, read %d records that are not the %d written", len(strings.Fields(read)), len(written))
	}
}
