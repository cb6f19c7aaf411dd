package kafka

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/kafka/kafkatag"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// servesFrom creates a topic and commits a transaction to all its partitions, with a client that knows only node n.
func (c *nodes) servesFrom(n int32, topic string) {
	c.t.Helper()
	client := c.kgo(kgo.SeedBrokers(c.addrs[n]), kgo.TransactionalID(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if _, err := kadm.NewClient(client).CreateTopic(c.within(), 3, 3, nil, topic); err != nil {
		c.t.Fatalf("create a topic through node %d: %v", n, err)
	}
	if err := client.BeginTransaction(); err != nil {
		c.t.Fatal(err)
	}
	for index := range int32(3) {
		if err := client.ProduceSync(c.within(), &kgo.Record{Topic: topic, Partition: index}).FirstErr(); err != nil {
			c.t.Fatalf("produce through node %d: %v", n, err)
		}
	}
	if err := client.EndTransaction(c.within(), kgo.TryCommit); err != nil {
		c.t.Fatalf("commit through node %d: %v", n, err)
	}
}

func TestBothEndsOfABrokenLinkServe(t *testing.T) {
	tier.Slow(t)
	c := startNodes(t, "", "", "")
	control := c.Nodes[1].Leaders.ControllerNode()
	other := c.Nodes[control%3+1]
	c.Net.Cut(control, other.Catalog.Node())
	reachable := func() bool { return other.Leaders.Reachable(other.Catalog.Controller().Image(), control) }
	c.eventually("the cut is noticed", func() bool { return !reachable() })
	c.eventually("the third node relays", reachable)
	c.servesFrom(control, "orders")
	c.servesFrom(other.Catalog.Node(), "payments")
}

func TestAnIsolatedNodeSendsItsClientsToTheOthers(t *testing.T) {
	tier.Slow(t)
	c := startNodes(t, "", "", "")
	c.eventually("node 2 knows where clients reach the others", func() bool {
		view := c.servers[2].cluster
		return len(view.brokers(view.image())) == 3
	})
	c.Net.Isolate(2)
	create := &kmsg.CreateTopicsRequest{TimeoutMillis: 60_000, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "early", NumPartitions: 1, ReplicationFactor: 3}}}
	if code := on[*kmsg.CreateTopicsResponse](c.at(2), 7, create).Topics[0].ErrorCode; code != kerr.NotController.Code {
		t.Errorf("a request that waited for the controller got %v, want NOT_CONTROLLER", kerr.ErrorForCode(code))
	}
	metadata := on[*kmsg.MetadataResponse](c.at(2), 12, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("orders")}}})
	if metadata.ControllerID == 2 || metadata.Topics[0].ErrorCode != kerr.LeaderNotAvailable.Code {
		t.Errorf("got %+v, want another controller, and LEADER_NOT_AVAILABLE for a topic that it does not know", metadata)
	}
	asking := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("orders")}}}
	asking.UnknownTags.Set(kafkatag.Isolated, nil)
	if _, told := kafkatag.Find(&on[*kmsg.MetadataResponse](c.at(2), 12, asking).UnknownTags, kafkatag.Isolated); !told || metadata.UnknownTags.Len() > 0 {
		t.Error("want the tag of an isolated node for a client that asks, and for no other")
	}
	on[*kmsg.InitProducerIDResponse](c.at(2), 4, kmsg.NewPtrInitProducerIDRequest())
	c.eventually("it closes those connections", func() bool { return c.servers[2].Figures().Connections == 0 })
	c.servesFrom(2, "orders")
	c.Net.Heal()
	c.eventually("node 2 is back", func() bool { return !c.Nodes[2].Watchdog.Isolated() })
}
