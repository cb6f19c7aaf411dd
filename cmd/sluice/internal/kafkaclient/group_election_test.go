package kafkaclient

import (
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAGroupIsListedAlthoughItsCoordinatorMoves(t *testing.T) {
	cluster := kfake.MustCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "__consumer_offsets"))
	defer cluster.Close()
	const groupTypes = 4 // each takes a request
	var requests atomic.Int32
	cluster.ControlKey(kmsg.ListGroups.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		var err error
		response := &kmsg.ListGroupsResponse{Version: 5}
		if requests.Add(1) <= groupTypes {
			err = cluster.MoveTopicPartition("__consumer_offsets", 0, 0)
		} else {
			response.Groups = []kmsg.ListGroupsResponseGroup{{Group: "billing"}}
		}
		return response, err, true
	})
	cl, err := kgo.NewClient(kgo.SeedBrokers(cluster.ListenAddrs()...))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	if listed, err := listEveryGroup(t.Context(), cl, nil); err != nil || len(listed) != 1 {
		t.Errorf("listed %v, %v; want the group billing", listed, err)
	}
}
