package e2e

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

// startKafkaToMirror runs a one-node Apache Kafka until the test ends.
func (j *java) startKafkaToMirror() (addr string) {
	j.t.Helper()
	addr, controller := freeAddr(j.t), freeAddr(j.t)
	file := j.properties("kafka.properties", map[string]string{
		"process.roles": "broker,controller", "node.id": "1", "log.dirs": filepath.Join(j.dir, "kafka"),
		"listeners": "PLAINTEXT://" + addr + ",CONTROLLER://" + controller, "controller.listener.names": "CONTROLLER",
		"controller.quorum.voters": "1@" + controller, "log.cleaner.dedupe.buffer.size": "8388608",
		"offsets.topic.replication.factor": "1", "offsets.topic.num.partitions": "1", "group.initial.rebalance.delay.ms": "0",
	})
	if out, errs, err := j.try("tools", "", "kafka.tools.StorageTool", "format", "-t", "c2x1aWNlLW1pcnJvci1lMg", "-c", file); err != nil {
		j.t.Fatalf("format Kafka's directory: %v\n%s%s", err, out, errs)
	}
	j.app("tools", "kafka.Kafka", file)
	admin := kadm.NewClient(j.client(addr))
	until(j.t, "Kafka answers", func() bool {
		brokers, err := admin.ListBrokers(j.t.Context())
		return err == nil && len(brokers) == 1
	})
	return addr
}

// MirrorMaker names every topic config of its source in each sync, those at their default
// too, so one unknown name stops all changes.
func TestJavaMirrorMakerSyncsTopicConfigsFromKafka(t *testing.T) {
	j := newJava(t)
	source := j.startKafkaToMirror()
	from, to := kadm.NewClient(j.client(source)), kadm.NewClient(j.client(j.addr))
	alter := func(changes ...kadm.AlterConfig) {
		t.Helper()
		answers, err := from.AlterTopicConfigs(t.Context(), changes, "orders")
		if err != nil || answers[0].Err != nil {
			t.Fatalf("alter on Kafka: %v, %v", answers, err)
		}
	}
	awaitConfigs := func(want map[string]string) {
		t.Helper()
		until(t, fmt.Sprintf("the mirror has %v", want), func() bool {
			described, err := to.DescribeTopicConfigs(t.Context(), "east.orders")
			if err != nil {
				t.Fatal(err)
			}
			got := map[string]string{}
			for _, c := range described[0].Configs {
				if c.Source.String() == "DYNAMIC_TOPIC_CONFIG" {
					got[c.Key] = c.MaybeValue()
				}
			}
			return maps.Equal(got, want)
		})
	}
	if _, err := from.CreateTopic(t.Context(), 2, 1, map[string]*string{
		"retention.ms": kadm.StringPtr("3600000"), "remote.log.copy.disable": kadm.StringPtr("false"),
	}, "orders"); err != nil {
		t.Fatal(err)
	}
	p := map[string]string{
		"clusters": "east, west", "east.bootstrap.servers": source, "west.bootstrap.servers": j.addr,
		"east->west.enabled": "true", "east->west.topics": "orders", "west->east.enabled": "false",
		"sync.topic.configs.interval.seconds": "1", "sync.topic.acls.enabled": "false", "plugin.discovery": "service_load",
		"emit.heartbeats.enabled": "false", "emit.checkpoints.enabled": "false", "replication.factor": "1",
		"offset.storage.partitions": "1", "status.storage.partitions": "1",
		// It syncs only the topics that it has listed, and may first ask a node that has not yet
		// heard of the one it created. By default it lists them again after ten minutes.
		"refresh.topics.interval.seconds": "1",
	}
	for _, kept := range []string{"checkpoints.topic", "heartbeats.topic", "offset-syncs.topic", "offset.storage", "status.storage", "config.storage"} {
		p[kept+".replication.factor"] = "1"
	}
	j.app("apps", "org.apache.kafka.connect.mirror.MirrorMaker", j.properties("mirror.properties", p))
	awaitConfigs(map[string]string{"retention.ms": "3600000", "remote.log.copy.disable": "false"})

	alter(
		kadm.AlterConfig{Op: kadm.SetConfig, Name: "retention.ms", Value: kadm.StringPtr("-1")},
		kadm.AlterConfig{Op: kadm.SetConfig, Name: "compression.type", Value: kadm.StringPtr("zstd")},
		kadm.AlterConfig{Op: kadm.DeleteConfig, Name: "remote.log.copy.disable"},
	)
	awaitConfigs(map[string]string{"retention.ms": "-1", "compression.type": "zstd"})
}

func TestJavaToolsThrottleAReassignmentAndAreToldWhatIsRefused(t *testing.T) {
	j := newJava(t)
	j.createTopic("orders", 1)
	plan := filepath.Join(j.dir, "plan.json")
	if err := os.WriteFile(plan, []byte(`{"version":1,"partitions":[{"topic":"orders","partition":0,"replicas":[1]}]}`), 0o600); err != nil {
		t.Fatal(err)
	}
	j.has("execute", j.tool(reassignTool, "--execute", "--reassignment-json-file", plan, "--throttle", "1000000"), "Successfully started")
	j.has("verify", j.tool(reassignTool, "--verify", "--reassignment-json-file", plan), "orders-0")
	out, errs, err := j.try("tools", "", configsTool, "--bootstrap-server", j.addr, "--alter", "--entity-type", "brokers", "--entity-name", "1",
		"--add-config", "listener.name.plaintext.ssl.client.auth=required")
	if err == nil {
		t.Error("ssl.client.auth was accepted")
	}
	j.has("the refusal", out+errs, "cannot be changed while the node runs", "--broker-configs")
}
