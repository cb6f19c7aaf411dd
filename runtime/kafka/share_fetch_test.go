package kafka

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Java reads the leader after both errors, and would take a zero for broker 0.
func TestAShareResponseNamesTheLeaderAfterEitherLeaderError(t *testing.T) {
	w := startWhole(t)
	id := w.topic("orders", 1)
	mustProduce(w, "orders", id, 0, "a")
	for _, err := range []*kerr.Error{kerr.NotLeaderForPartition, kerr.FencedLeaderEpoch} {
		resp := &kmsg.ShareFetchResponse{Topics: []kmsg.ShareFetchResponseTopic{{
			TopicID: id, Partitions: []kmsg.ShareFetchResponseTopicPartition{{ErrorCode: err.Code}},
		}}}
		(&fetchHandler{clusterView: w.cluster}).nameLeaders(resp)
		if resp.Topics[0].Partitions[0].CurrentLeader.LeaderID != 1 || len(resp.NodeEndpoints) != 1 {
			t.Errorf("%s, want leader 1 and its address: %s", err.Message, dump(resp))
		}
	}
}
