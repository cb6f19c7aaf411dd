package kafka

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/consumer"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/share"
	"github.com/sluicehq/sluice/internal/kafka/nullable"
)

// ShareFetch (78), versions 1 and 2: records for a member of a share group, each
// of which it has for share.record.lock.duration.ms, and what it says of those it
// had (accept, release, reject; renew from version 2 on).
//
//   - A session remembers which partitions the member looks at: epoch 0 opens it,
//     -1 closes it, which gives back what the member has, as does the end of its
//     connection.
//   - The answer waits for records, at most for max wait. What was said of
//     records is on disk before it comes.
//   - About max records are handed out, in whole batches; exactly so many in
//     record-limit mode (version 2).
//   - A record that was handed out too often without being accepted is given up.
func (h *fetchHandler) shareFetch(r *request) { h.toShare(r) }

// toShare hands a request to the share partitions of this node, through the
// connection's consumer actor.
func (h *fetchHandler) toShare(r *request) {
	c, ok := h.consumer(r)
	if !ok {
		r.silence()
		return
	}
	if req, ok := r.body.(*kmsg.ShareFetchRequest); ok {
		req.MaxWaitMillis = int32(r.pollWait(req.MaxWaitMillis).Milliseconds())
	}
	c.Share(consumer.Share{ClientID: r.client.id, Request: share.Request{
		Body: r.body, Reserve: r.reserveShare, Principal: r.client.principal, CheckTopic: r.shareTopicCheck(),
		Done: func(resp kmsg.Response) {
			h.nameLeaders(resp)
			h.answerShare(r, resp)
		},
	}})
}

// nameLeaders completes an answer about partitions that other nodes lead: with
// who does, and how that node is reached.
func (h *fetchHandler) nameLeaders(resp kmsg.Response) {
	image := h.image()
	named := map[int32]bool{}
	leader := func(topic [16]byte, index int32, codes ...int16) (node, epoch int32) {
		t, ok := image.TopicByID(topic)
		if !ok || !slices.Contains(codes, kerr.NotLeaderForPartition.Code) && !slices.Contains(codes, kerr.FencedLeaderEpoch.Code) {
			return 0, 0
		}
		if node, epoch, _ = h.leaders.Leader(partition.ID{Topic: t.Name, Index: index}); node >= 0 {
			named[node] = true
		}
		return node, epoch
	}
	switch resp := resp.(type) {
	case *kmsg.ShareFetchResponse:
		for i := range resp.Topics {
			for j := range resp.Topics[i].Partitions {
				p := &resp.Topics[i].Partitions[j]
				p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch = leader(resp.Topics[i].TopicID, p.Partition, p.ErrorCode, p.AcknowledgeErrorCode)
			}
		}
		for _, b := range h.brokers(image) {
			if named[b.Node] {
				resp.NodeEndpoints = append(resp.NodeEndpoints, kmsg.ShareFetchResponseNodeEndpoint{NodeID: b.Node, Host: b.Host, Port: b.Port, Rack: nullable.UnlessEmpty(b.Rack)})
			}
		}
	case *kmsg.ShareAcknowledgeResponse:
		for i := range resp.Topics {
			for j := range resp.Topics[i].Partitions {
				p := &resp.Topics[i].Partitions[j]
				p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch = leader(resp.Topics[i].TopicID, p.Partition, p.ErrorCode)
			}
		}
		for _, b := range h.brokers(image) {
			if named[b.Node] {
				resp.NodeEndpoints = append(resp.NodeEndpoints, kmsg.ShareAcknowledgeResponseNodeEndpoint{NodeID: b.Node, Host: b.Host, Port: b.Port, Rack: nullable.UnlessEmpty(b.Rack)})
			}
		}
	}
}
