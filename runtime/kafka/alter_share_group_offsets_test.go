package kafka

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/kafka/sharestate"
)

func TestAClientCannotSetTheStateBatchesOfAShareGroup(t *testing.T) {
	w := startWhole(t)
	w.topic("orders", 1)
	partitions := make([]kmsg.AlterShareGroupOffsetsRequestTopicPartition, 1)
	sharestate.State{Batches: []sharestate.Batch{{Last: 9, State: sharestate.Archiving}}}.AddTo(&partitions[0].UnknownTags)
	req := &kmsg.AlterShareGroupOffsetsRequest{GroupID: "g", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{Topic: "orders", Partitions: partitions}}}
	if code := ask[*kmsg.AlterShareGroupOffsetsResponse](w, 0, req).ErrorCode; code != kerr.ClusterAuthorizationFailed.Code {
		t.Errorf("got %v, want CLUSTER_AUTHORIZATION_FAILED", kerr.ErrorForCode(code))
	}
}
