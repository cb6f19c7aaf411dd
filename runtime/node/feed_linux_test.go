package node_test

import (
	"fmt"
	"net"
	"path/filepath"
	"testing"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/config"
)

// n2 leads the topic, and advertises another loopback address with n1's port. If n1 listens on all
// addresses, as in a container, a socket to that address leads back to n1.
func TestAgentsReachANodeThatAdvertisesTheSamePortOnLoopback(t *testing.T) {
	for _, host := range []string{"127.0.1.1", "0.0.0.0"} {
		t.Run(host, func(t *testing.T) {
			tier.Long(t)
			t.Parallel()
			one := withKafka(t, t.TempDir(), func(c *config.Node) {
				c.Kafka.Listen, c.InsecurePublic = host+":0", true
				c.Cluster = config.Cluster{Listen: "127.0.0.1:0", Bootstrap: []string{"n1"}}
			})
			_, port, _ := net.SplitHostPort(one.KafkaAddr())
			two := withKafka(t, t.TempDir(), func(c *config.Node) {
				c.Name, c.Kafka.Advertise = "n2", "127.0.1.2:"+port
				c.Cluster = config.Cluster{Listen: "127.0.0.1:0", Routes: []string{"nats://" + one.Cluster.ClusterAddr()}}
				if host != "0.0.0.0" {
					c.Kafka.Listen = c.Kafka.Advertise
				}
			})
			defer stop(t, two)
			defer stop(t, one)
			lines := controller.NewTopic{Name: "lines", Partitions: -1, Factor: -1, Replicas: map[int32][]int32{0: {2}}}
			if made, err := one.Cluster.Broker().Catalog.Controller().CreateTopics(soon(t), []controller.NewTopic{lines}, false); err != nil || made[0].Err != nil {
				t.Fatal(err, made)
			}
			dir := place(t)
			appendLines(t, filepath.Join(dir, "in", "app.log"), 0, 50)
			deploy(t, one, fmt.Sprintf(`
a1.sources = tail
a1.sinks = topic files
a1.channels = c1 c2
a1.channels.c1.type = log
a1.channels.c2.type = topic
a1.channels.c2.topic = lines
`+tailInto+filesFrom, dir))
			until(t, "50 lines delivered", func() bool { return len(output(t, dir)) >= 50 })
			eachOnce(t, dir, 50)
		})
	}
}
