package kafka

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/testing/tier"
)

// A leader that is cut off does not know it at once. Others may have
// acknowledged more by then, so it says nothing of where the log ends.
func TestALeaderThatIsCutOffSaysNothingOfTheEnd(t *testing.T) {
	tier.Slow(t)
	c := startNodes(t, "", "", "")
	c.topic("orders", 1, 3)
	producer := c.kgo(kgo.DefaultProduceTopic("orders"))
	if err := producer.ProduceSync(c.within(), kgo.StringRecord("x")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	lead := c.leader("orders", 0)
	offsets, epochs, producers := c.at(lead), c.at(lead), c.at(lead)

	list := kmsg.NewPtrListOffsetsRequest()
	list.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "orders", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: offsetLatest, CurrentLeaderEpoch: -1}}}}
	if p := on[*kmsg.ListOffsetsResponse](offsets, 7, list).Topics[0].Partitions[0]; p.ErrorCode != 0 || p.Offset != 1 {
		t.Fatalf("before: %+v", p)
	}
	epoch := kmsg.NewPtrOffsetForLeaderEpochRequest()
	epoch.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: "orders", Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{CurrentLeaderEpoch: -1, LeaderEpoch: 1 << 20}}}}
	describe := kmsg.NewPtrDescribeProducersRequest()
	describe.Topics = []kmsg.DescribeProducersRequestTopic{{Topic: "orders", Partitions: []int32{0}}}

	c.Net.Isolate(lead)
	offsets.write(7, list)
	epochs.write(4, epoch)
	producers.write(0, describe)
	for api, code := range map[string]int16{
		"ListOffsets":          read[*kmsg.ListOffsetsResponse](offsets, 7, list).Topics[0].Partitions[0].ErrorCode,
		"OffsetForLeaderEpoch": read[*kmsg.OffsetForLeaderEpochResponse](epochs, 4, epoch).Topics[0].Partitions[0].ErrorCode,
		"DescribeProducers":    read[*kmsg.DescribeProducersResponse](producers, 0, describe).Topics[0].Partitions[0].ErrorCode,
	} {
		if code != kerr.NotLeaderForPartition.Code {
			t.Errorf("%s: got %v, want %v", api, kerr.ErrorForCode(code), kerr.NotLeaderForPartition)
		}
	}
}

// The same holds for a coordinator: another may have taken later offsets, members
// and transactions.
func TestACoordinatorThatIsCutOffSaysNothingOfItsGroups(t *testing.T) {
	tier.Slow(t)
	c := startNodes(t, "", "", "")
	at := c.coordinator(groupCoordinator, "billing")
	offsets, members := c.at(at), c.at(at)
	fetch := &kmsg.OffsetFetchRequest{Group: "billing"}
	describe := &kmsg.DescribeGroupsRequest{Groups: []string{"billing"}}
	c.eventually("the coordinator answers", func() bool { return on[*kmsg.OffsetFetchResponse](offsets, 7, fetch).ErrorCode == 0 })

	c.Net.Isolate(at)
	offsets.write(7, fetch)
	members.write(5, describe)
	if code := read[*kmsg.OffsetFetchResponse](offsets, 7, fetch).ErrorCode; code != kerr.NotCoordinator.Code {
		t.Errorf("OffsetFetch: got %v, want NOT_COORDINATOR", kerr.ErrorForCode(code))
	}
	if code := read[*kmsg.DescribeGroupsResponse](members, 5, describe).Groups[0].ErrorCode; code != kerr.NotCoordinator.Code {
		t.Errorf("DescribeGroups: got %v, want NOT_COORDINATOR", kerr.ErrorForCode(code))
	}
}

func TestACoordinatorThatIsCutOffSaysNothingOfItsTransactions(t *testing.T) {
	tier.Slow(t)
	c := startNodes(t, "", "", "")
	c.topic("orders", 1, 3)
	at := c.coordinator(txnCoordinator, "tx")
	describes, adds, ends := c.at(at), c.at(at), c.at(at)
	describe := &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{"tx"}}
	// Of a producer that another coordinator has given its id. To be told that it is unknown would be its end.
	add := &kmsg.AddPartitionsToTxnRequest{TransactionalID: "tx", ProducerID: 7,
		Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: "orders", Partitions: []int32{0}}}}
	end := &kmsg.EndTxnRequest{TransactionalID: "tx", ProducerID: 7}
	c.eventually("the coordinator answers", func() bool {
		return on[*kmsg.AddPartitionsToTxnResponse](adds, 3, add).Topics[0].Partitions[0].ErrorCode == kerr.InvalidProducerIDMapping.Code
	})

	c.Net.Isolate(at)
	describes.write(0, describe)
	adds.write(3, add)
	ends.write(3, end)
	for api, code := range map[string]int16{
		"DescribeTransactions": read[*kmsg.DescribeTransactionsResponse](describes, 0, describe).TransactionStates[0].ErrorCode,
		"AddPartitionsToTxn":   read[*kmsg.AddPartitionsToTxnResponse](adds, 3, add).Topics[0].Partitions[0].ErrorCode,
		"EndTxn":               read[*kmsg.EndTxnResponse](ends, 3, end).ErrorCode,
	} {
		if code != kerr.NotCoordinator.Code {
			t.Errorf("%s: got %v, want NOT_COORDINATOR", api, kerr.ErrorForCode(code))
		}
	}
}

// find-hanging asks a node about all that it holds, also where it only follows.
func TestEveryReplicaSaysWhatItKnowsOfProducers(t *testing.T) {
	tier.Medium(t)
	c := startNodes(t, "", "", "")
	c.topic("orders", 1, 3)
	producer := c.kgo(kgo.DefaultProduceTopic("orders"))
	if err := producer.ProduceSync(c.within(), kgo.StringRecord("x")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	describe := kmsg.NewPtrDescribeProducersRequest()
	describe.Topics = []kmsg.DescribeProducersRequestTopic{{Topic: "orders", Partitions: []int32{0}}}
	for n := range int32(3) {
		node := c.at(n + 1)
		c.eventually(fmt.Sprintf("node %d knows the producer", n+1), func() bool {
			return len(on[*kmsg.DescribeProducersResponse](node, 0, describe).Topics[0].Partitions[0].ActiveProducers) == 1
		})
	}
}

// Clients go where a node sends them. One that is cut off must not be the only node
// that they know of from then on.
func TestANodeThatIsCutOffStillNamesTheOthers(t *testing.T) {
	tier.Slow(t)
	c := startNodes(t, "", "", "")
	client := c.at(2)
	named := func() int {
		return len(on[*kmsg.MetadataResponse](client, 12, kmsg.NewPtrMetadataRequest()).Brokers)
	}
	c.eventually("node 2 knows where clients reach the others", func() bool { return named() == 3 })
	c.Net.Isolate(2)
	is := c.Nodes[2]
	c.eventually("node 2 hears of nobody", func() bool {
		image := is.Catalog.Controller().Image()
		return !is.Leaders.Reachable(image, 1) && !is.Leaders.Reachable(image, 3)
	})
	cluster := on[*kmsg.DescribeClusterResponse](client, 0, kmsg.NewPtrDescribeClusterRequest())
	if n := named(); n != 3 || len(cluster.Brokers) != 3 {
		t.Errorf("Metadata names %d nodes, DescribeCluster %d, want 3", n, len(cluster.Brokers))
	}
	c.Net.Heal()
	c.Stop(3)
	client = c.at(1)
	c.eventually("who is gone is not named by the others", func() bool { return named() == 2 })
}
