package kafka

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestAnUnregisteredBrokerIsGoneAndItsReplicasHaveMoved(t *testing.T) {
	tier.Medium(t)
	c := startNodes(t, "", "", "")
	c.topic("orders", 3, 2)
	unregister := func(id int32) int16 {
		resp, err := (&kmsg.UnregisterBrokerRequest{BrokerID: id}).RequestWith(c.within(), c.kgo().Broker(1))
		if err != nil {
			t.Fatal(err)
		}
		return resp.ErrorCode
	}
	wantCode(t, "an unknown broker", unregister(7), kerr.BrokerIDNotRegistered)
	wantCode(t, "broker 3", unregister(3), nil)
	wantCode(t, "broker 3 again", unregister(3), kerr.BrokerIDNotRegistered)
	orders, _ := c.Nodes[1].Catalog.Controller().Image().Topic("orders")
	for _, p := range orders.Partitions {
		if got := slices.Sorted(slices.Values(p.Nodes())); !slices.Equal(got, []int32{1, 2}) {
			t.Errorf("partition %d is on %v, want [1 2]", p.Index, got)
		}
	}
}
