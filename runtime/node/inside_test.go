package node_test

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/config"
)

// Everything that speaks of topics finds those of its own node, also where no
// port leads there.
func TestAgentsReachTheTopicsOfANodeWithoutAPort(t *testing.T) {
	tier.Long(t)
	dir := place(t)
	appendLines(t, filepath.Join(dir, "in", "app.log"), 0, 3000)
	n := withKafka(t, filepath.Join(dir, "data"), func(c *config.Node) { c.Kafka.Listen, c.Kafka.Always = "", true })
	defer stop(t, n)
	if addr := n.KafkaAddr(); addr != "" {
		t.Fatalf("the node listens at %s", addr)
	}
	deploy(t, n, fmt.Sprintf(`
a1.sources = tail topic
a1.channels = kafka log
a1.sinks = topic files

a1.sources.tail.type = TAILDIR
a1.sources.tail.filegroups = f1
a1.sources.tail.filegroups.f1 = %[1]s/in/.*\\.log
a1.sources.tail.positionFile = %[1]s/pos.json
a1.sources.tail.channels = kafka
a1.channels.kafka.type = org.apache.flume.channel.kafka.KafkaChannel
a1.channels.kafka.kafka.bootstrap.servers = this-node:9092
a1.sinks.topic.type = org.apache.flume.sink.kafka.KafkaSink
a1.sinks.topic.kafka.bootstrap.servers = this-node:9092
a1.sinks.topic.kafka.topic = lines
a1.sinks.topic.channel = kafka

a1.sources.topic.type = org.apache.flume.source.kafka.KafkaSource
a1.sources.topic.kafka.bootstrap.servers = this-node:9092
a1.sources.topic.kafka.topics = lines
a1.sources.topic.kafka.consumer.auto.offset.reset = earliest
a1.sources.topic.channels = log
a1.channels.log.type = log
a1.sinks.files.type = file_roll
a1.sinks.files.sink.directory = %[1]s/out
a1.sinks.files.sink.rollInterval = 0
a1.sinks.files.channel = log
`, dir))
	until(t, "3000 lines delivered", func() bool { return len(output(t, dir)) >= 3000 })
	eachOnce(t, dir, 3000)
}

// A list of the cluster's nodes means the cluster, as it does for any client; the
// sink needs nobody else to reach it.
func TestASinkKnowsItsClusterByItsOtherNodes(t *testing.T) {
	dir := place(t)
	appendLines(t, filepath.Join(dir, "in", "app.log"), 0, 10)
	n := withKafka(t, filepath.Join(dir, "data"))
	defer stop(t, n)
	if _, err := kadm.NewClient(client(t, n)).CreateTopic(soon(t), 1, 1, nil, "lines"); err != nil {
		t.Fatal(err)
	}
	other := controller.Broker{Node: 2, Name: "n2", Host: "n2.invalid", Port: 9092}
	if _, err := n.Cluster.Broker().Catalog.Controller().RegisterBroker(soon(t), other); err != nil {
		t.Fatal(err)
	}
	deploy(t, n, fmt.Sprintf(`
a1.sources = tail
a1.channels = c1
a1.sinks = topic
a1.sources.tail.type = TAILDIR
a1.sources.tail.filegroups = f1
a1.sources.tail.filegroups.f1 = %[1]s/in/.*\\.log
a1.sources.tail.positionFile = %[1]s/pos.json
a1.sources.tail.channels = c1
a1.channels.c1.type = file
a1.sinks.topic.type = org.apache.flume.sink.kafka.KafkaSink
a1.sinks.topic.kafka.bootstrap.servers = N2.invalid:9092, %[2]s
a1.sinks.topic.kafka.topic = lines
a1.sinks.topic.channel = c1
`, dir, n.KafkaAddr()))
	until(t, "10 lines in the topic", func() bool {
		ends, err := kadm.NewClient(client(t, n)).ListEndOffsets(soon(t), "lines")
		end, _ := ends.Lookup("lines", 0)
		return err == nil && end.Offset == 10
	})
}
