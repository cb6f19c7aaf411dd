package kafka

import (
	"fmt"
	"maps"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicehq/sluice/e2e/internal/harness"
)

// startKafkaToMirror runs a one-node Apache Kafka until the test ends.
func startKafkaToMirror(j *harness.Java) (addr string) {
	j.T.Helper()
	addr, controller := harness.FreeAddr(j.T), harness.FreeAddr(j.T)
	file := j.Properties("kafka.properties", map[string]string{
		"process.roles": "broker,controller", "node.id": "1", "log.dirs": filepath.Join(j.Dir, "kafka"),
		"listeners": "PLAINTEXT://" + addr + ",CONTROLLER://" + controller, "controller.listener.names": "CONTROLLER",
		"controller.quorum.voters": "1@" + controller, "log.cleaner.dedupe.buffer.size": "8388608",
		"offsets.topic.replication.factor": "1", "offsets.topic.num.partitions": "1", "group.initial.rebalance.delay.ms": "0",
	})
	if out, errs, err := j.Try("tools", "", "kafka.tools.StorageTool", "format", "-t", "c2x1aWNlLW1pcnJvci1lMg", "-c", file); err != nil {
		j.T.Fatalf("format Kafka's directory: %v\n%s%s", err, out, errs)
	}
	j.App("tools", "kafka.Kafka", file)
	admin := kadm.NewClient(client(j, addr))
	harness.Until(j.T, "Kafka answers", func() bool {
		brokers, err := admin.ListBrokers(j.T.Context())
		return err == nil && len(brokers) == 1
	})
	return addr
}

// MirrorMaker names every topic config of its source in each sync, those at their default
// too, so one unknown name stops all changes.
func TestJavaMirrorMakerSyncsTopicConfigsFromKafka(t *testing.T) {
	j := newJava(t)
	source := startKafkaToMirror(j)
	from, to := kadm.NewClient(client(j, source)), kadm.NewClient(client(j, j.Addr))
	alter := func(changes ...kadm.AlterConfig) {
		t.Helper()
		answers, err := from.AlterTopicConfigs(t.Context(), changes, "orders")
		if err != nil || answers[0].Err != nil {
			t.Fatalf("alter on Kafka: %v, %v", answers, err)
		}
	}
	awaitConfigs := func(want map[string]string) {
		t.Helper()
		harness.Until(t, fmt.Sprintf("the mirror has %v", want), func() bool {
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
		"clusters": "east, west", "east.bootstrap.servers": source, "west.bootstrap.servers": j.Addr,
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
	j.App("apps", "org.apache.kafka.connect.mirror.MirrorMaker", j.Properties("mirror.properties", p))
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
	j.CreateTopic("orders", 1)
	plan := filepath.Join(j.Dir, "plan.json")
	harness.WriteFile(t, plan, `{"version":1,"partitions":[{"topic":"orders","partition":0,"replicas":[1]}]}`)
	j.Has("execute", j.Tool(harness.ReassignTool, "--execute", "--reassignment-json-file", plan, "--throttle", "1000000"), "Successfully started")
	j.Has("verify", j.Tool(harness.ReassignTool, "--verify", "--reassignment-json-file", plan), "orders-0")
	out, errs, err := j.Try("tools", "", "org.apache.kafka.tools."+harness.ConfigsTool, "--bootstrap-server", j.Addr, "--alter", "--entity-type", "brokers", "--entity-name", "1",
		"--add-config", "listener.name.plaintext.ssl.client.auth=required")
	if err == nil {
		t.Error("ssl.client.auth was accepted")
	}
	j.Has("the refusal", out+errs, "cannot be changed while the node runs", "--broker-configs")
}
