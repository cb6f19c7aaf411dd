package kafka

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/testing/tier"
)

func quorumRequest(topic string) *kmsg.DescribeQuorumRequest {
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: topic, Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}}}
	return req
}

// Tools ask any node, and want to know who leads and how far behind others are.
func TestEveryNodeKnowsWhoDecidesAboutTheMetadata(t *testing.T) {
	tier.Slow(t)
	c := startNodes(t, "", "", "")
	c.Add(4, "")
	c.listen(4)
	for n := range c.Nodes {
		var p kmsg.DescribeQuorumResponseTopicPartition
		began := time.Now().UnixMilli()
		c.eventually("three nodes vote, the fourth follows, all are named and have all there is", func() bool {
			resp := on[*kmsg.DescribeQuorumResponse](c.at(n), 2, quorumRequest("__cluster_metadata"))
			p = resp.Topics[0].Partitions[0]
			if p.ErrorCode != 0 || len(resp.Nodes) != 4 || len(p.CurrentVoters) != 3 || len(p.Observers) != 1 || p.Observers[0].ReplicaID != 4 {
				return false
			}
			for _, m := range append(p.CurrentVoters, p.Observers...) {
				if m.LogEndOffset != p.HighWatermark || m.LastCaughtUpTimestamp < began || m.LastFetchTimestamp < began {
					return false
				}
			}
			return true
		})
		if p.LeaderID < 1 || p.LeaderID > 3 || p.HighWatermark < 1 {
			t.Errorf("node %d: %+v", n, p)
		}
	}
	for v := int16(0); v <= 2; v++ {
		p := on[*kmsg.DescribeQuorumResponse](c.at(1), v, quorumRequest("orders")).Topics[0].Partitions[0]
		if p.ErrorCode != kerr.UnknownTopicOrPartition.Code {
			t.Errorf("v%d, another topic: %+v", v, p)
		}
	}
}

func TestANodeAloneDecidesAboutTheMetadata(t *testing.T) {
	w := startWhole(t)
	p := ask[*kmsg.DescribeQuorumResponse](w, 2, quorumRequest("__cluster_metadata")).Topics[0].Partitions[0]
	if p.ErrorCode != 0 || len(p.CurrentVoters) != 1 || len(p.Observers) != 0 || p.LeaderID != p.CurrentVoters[0].ReplicaID ||
		p.HighWatermark < 1 || p.CurrentVoters[0].LogEndOffset != p.HighWatermark {
		t.Errorf("%+v", p)
	}
}
