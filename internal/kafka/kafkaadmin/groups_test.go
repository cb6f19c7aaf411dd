package kafkaadmin

import (
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAGroupIsListedAlthoughItsCoordinatorIsBeingElected(t *testing.T) {
	for name, c := range map[string]struct {
		topic string // the cluster's only one
		code  int16  // of the first list, which lacks the group
	}{
		"only the leader epoch tells":       {"__consumer_offsets", 0},
		"the broker says so too":            {"__consumer_offsets", kerr.CoordinatorNotAvailable.Code},
		"the offsets topic is just created": {"orders", kerr.CoordinatorNotAvailable.Code},
		"the coordinator is loading":        {"orders", kerr.CoordinatorLoadInProgress.Code},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cluster := kfake.MustCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, c.topic))
			defer cluster.Close()
			const groupTypes = 4 // each takes a request
			var requests atomic.Int32
			cluster.ControlKey(kmsg.ListGroups.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
				cluster.KeepControl()
				if requests.Add(1) <= groupTypes {
					return &kmsg.ListGroupsResponse{Version: 5, ErrorCode: c.code}, cluster.MoveTopicPartition(c.topic, 0, 0), true
				}
				return &kmsg.ListGroupsResponse{Version: 5, Groups: []kmsg.ListGroupsResponseGroup{{Group: "billing"}}}, nil, true
			})
			cl, err := kgo.NewClient(kgo.SeedBrokers(cluster.ListenAddrs()...))
			if err != nil {
				t.Fatal(err)
			}
			defer cl.Close()
			if listed, err := ListGroups(t.Context(), cl); err != nil || len(listed) != 1 {
				t.Errorf("listed %v, %v; want the group billing", listed, err)
			}
		})
	}
}
