package node_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/internal/security/acl"
	"github.com/sluicehq/sluice/runtime/node"
	"github.com/sluicehq/sluice/topologies/configs"
)

// withACLs has nobody but the agents reach the topics: there is no user to log in as.
func withACLs(c *config.Node) {
	c.Kafka.Listen, c.Kafka.RebalanceDelay = "SASL_PLAINTEXT=127.0.0.1:0", 0
	c.Kafka.Configs = map[string]string{"authorizer.class.name": configs.StandardAuthorizer, "sasl.enabled.mechanisms": "SCRAM-SHA-256"}
}

func agentACL(op acl.Operation, on acl.ResourceType, name string) []controller.ACL {
	return []controller.ACL{{
		Type: on, Name: name, Pattern: kmsg.ACLResourcePatternTypeLiteral, Principal: "User:agent-a1", Host: "*",
		Operation: op, Permission: kmsg.ACLPermissionTypeAllow,
	}}
}

// allowWhenAsked waits until health names an ACL for a component, and adds it.
func allowWhenAsked(t *testing.T, n *node.Node, component string, op acl.Operation, on acl.ResourceType, name string) {
	t.Helper()
	command := strings.ToLower(fmt.Sprintf("%s --%s %s", op, on, name))
	asks := func() bool {
		return slices.ContainsFunc(n.Reporter.Status().Reasons(), func(r admin.Reason) bool {
			return r.Part == "agent/a1/"+component && strings.Contains(r.Reason, "sluice acl allow User:agent-a1 "+command)
		})
	}
	until(t, component+" asks for "+command, asks)
	alterACLs(t, n, controller.AlterACLs{Create: agentACL(op, on, name)})
	until(t, component+" no longer asks for "+command, func() bool { return !asks() })
}

func alterACLs(t *testing.T, n *node.Node, change controller.AlterACLs) {
	t.Helper()
	if results, err := n.Cluster.Broker().Catalog.Controller().AlterACLs(soon(t), change); err != nil || results[0].Err != nil {
		t.Fatal(err, results)
	}
}

const tailInto = `
a1.sources.tail.type = TAILDIR
a1.sources.tail.filegroups = f1
a1.sources.tail.filegroups.f1 = %[1]s/in/.*\\.log
a1.sources.tail.positionFile = %[1]s/pos.json
a1.sources.tail.channels = c1
a1.sinks.topic.type = org.apache.flume.sink.kafka.KafkaSink
a1.sinks.topic.kafka.bootstrap.servers = this-node:9092
a1.sinks.topic.kafka.topic = lines
a1.sinks.topic.channel = c1
`

const filesFrom = `
a1.sinks.files.type = file_roll
a1.sinks.files.sink.directory = %[1]s/out
a1.sinks.files.sink.rollInterval = 0
a1.sinks.files.channel = c2
`

func TestASinkWaitsForItsACLsAndLosesNothing(t *testing.T) {
	tier.Slow(t)
	dir := place(t)
	in := filepath.Join(dir, "in", "app.log")
	appendLines(t, in, 0, 10)
	n := withKafka(t, filepath.Join(dir, "data"), withACLs, func(c *config.Node) { c.Kafka.NumPartitions = 1 })
	defer stop(t, n)
	deploy(t, n, fmt.Sprintf("a1.sources = tail\na1.channels = c1\na1.sinks = topic\na1.channels.c1.type = memory\n"+tailInto, dir))
	holds := func(want int) func() bool {
		return func() bool {
			ref, err := n.Cluster.Broker().Catalog.Partition(partition.ID{Topic: "lines"})
			return err == nil && int(ref.LogEnd()) == want
		}
	}
	allowWhenAsked(t, n, "sink/topic", acl.Write, acl.Topic, "lines")
	allowWhenAsked(t, n, "sink/topic", acl.Create, acl.Topic, "lines")
	until(t, "10 lines in the topic", holds(10))
	if denials := n.Reporter.Traffic(soon(t)).Denials; denials == nil || *denials < 2 {
		t.Errorf("denials are not counted: %v", denials)
	}
	if tier.Sample() {
		return
	}
	alterACLs(t, n, controller.AlterACLs{Delete: agentACL(acl.Write, acl.Topic, "lines")})
	appendLines(t, in, 10, 20)
	allowWhenAsked(t, n, "sink/topic", acl.Write, acl.Topic, "lines")
	until(t, "20 lines in the topic", holds(20))
}

// The agent runs on n1, and n2 leads the topic. No listener would let the agent in.
func TestAgentsKeepTheirPrincipalOnOtherNodes(t *testing.T) {
	for name, c := range map[string]struct {
		conf  string
		needs func(t *testing.T, n *node.Node)
	}{
		"log channel and Kafka source": {`
a1.sources = tail topic
a1.channels.c1.type = log
a1.sources.topic.type = org.apache.flume.source.kafka.KafkaSource
a1.sources.topic.kafka.bootstrap.servers = this-node:9092
a1.sources.topic.kafka.topics = lines
a1.sources.topic.kafka.consumer.auto.offset.reset = earliest
a1.sources.topic.channels = c2
a1.channels.c2.type = memory
a1.channels.c2.capacity = 1000
a1.channels.c2.transactionCapacity = 1000
`, func(t *testing.T, n *node.Node) {
			allowWhenAsked(t, n, "source/topic", acl.Read, acl.Group, "flume")
			allowWhenAsked(t, n, "source/topic", acl.Read, acl.Topic, "lines")
		}},
		"Kafka channel and topic channel": {`
a1.sources = tail
a1.channels.c1.type = org.apache.flume.channel.kafka.KafkaChannel
a1.channels.c1.kafka.bootstrap.servers = this-node:9092
a1.channels.c1.kafka.topic = buffer
a1.channels.c2.type = topic
a1.channels.c2.topic = lines
`, func(t *testing.T, n *node.Node) {
			allowWhenAsked(t, n, "channel/c1", acl.Read, acl.Topic, "buffer")
			allowWhenAsked(t, n, "channel/c1", acl.Write, acl.Topic, "buffer")
			allowWhenAsked(t, n, "channel/c1", acl.Read, acl.Group, "flume")
			allowWhenAsked(t, n, "channel/c2", acl.Read, acl.Topic, "lines")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			tier.Long(t)
			t.Parallel()
			dir := place(t)
			appendLines(t, filepath.Join(dir, "in", "app.log"), 0, 500)
			one := withKafka(t, t.TempDir(), withACLs, func(c *config.Node) {
				c.Cluster = config.Cluster{Listen: "127.0.0.1:0", Bootstrap: []string{"n1"}}
			})
			two := withKafka(t, t.TempDir(), withACLs, func(c *config.Node) {
				c.Name, c.Cluster = "n2", config.Cluster{Listen: "127.0.0.1:0", Routes: []string{"nats://" + one.Cluster.ClusterAddr()}}
			})
			defer stop(t, two)
			defer stop(t, one)
			onTwo := func(name string) controller.NewTopic {
				return controller.NewTopic{Name: name, Partitions: -1, Factor: -1, Replicas: map[int32][]int32{0: {2}}}
			}
			if made, err := one.Cluster.Broker().Catalog.Controller().CreateTopics(soon(t), []controller.NewTopic{onTwo("lines"), onTwo("buffer")}, false); err != nil || made[0].Err != nil {
				t.Fatal(err, made)
			}
			alterACLs(t, one, controller.AlterACLs{Create: agentACL(acl.Write, acl.Topic, "lines")})
			deploy(t, one, fmt.Sprintf("a1.channels = c1 c2\na1.sinks = topic files\n"+tailInto+filesFrom, dir)+c.conf)
			c.needs(t, one)
			until(t, "500 lines delivered", func() bool { return len(output(t, dir)) >= 500 })
			eachOnce(t, dir, 500)
			if missing := one.Reporter.Status().Kafka.MissingACLs; len(missing) > 0 {
				t.Errorf("more ACLs are asked for: %+v", missing)
			}
			if *two.Reporter.Traffic(soon(t)).Denials == 0 {
				t.Error("n2 has denied nothing")
			}
		})
	}
}
