package kafka

import (
	"context"
	"encoding/hex"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/controller"
)

// DescribeQuorum (55), versions 0 to 2: which nodes decide about the metadata,
// which only follow, and how far each of them is. Every node answers, and asks
// the one that leads the metadata.
//
//   - Offsets count the entries of the metadata's log, with those that hold no
//     change, as Kafka's do.
//   - Members have from version 1 on the times at which they were heard and had
//     all there was, from 2 on their directory's id; nodes are told with their
//     controller listener, or else with the address for clients.
func (h *clusterHandler) describeQuorum(r *request) {
	req := r.body.(*kmsg.DescribeQuorumRequest)
	resp, image := kmsg.NewPtrDescribeQuorumResponse(), h.image()
	ctx, cancel := context.WithTimeout(context.Background(), quorumMax)
	defer cancel()
	q, err := h.leaders.Quorum(ctx)
	for i := range req.Topics {
		topic := kmsg.NewDescribeQuorumResponseTopic()
		topic.Topic = req.Topics[i].Topic
		for _, want := range req.Topics[i].Partitions {
			p := kmsg.NewDescribeQuorumResponseTopicPartition()
			p.Partition, p.LeaderID, p.LeaderEpoch, p.HighWatermark = want.Partition, -1, -1, -1
			failed := err
			if topic.Topic != metadataTopic || want.Partition != 0 {
				failed = kerr.UnknownTopicOrPartition
			}
			if p.ErrorCode = codeOf(failed); failed != nil {
				p.ErrorMessage = kmsg.StringPtr(failed.Error())
			} else {
				describeMembers(&p, q, image)
			}
			topic.Partitions = append(topic.Partitions, p)
		}
		resp.Topics = append(resp.Topics, topic)
	}
	for _, m := range q.Members {
		listener, known := h.controllerListener(m.Node)
		if b, ok := image.Broker(m.Node); !known && ok && b.Host != "" {
			listener, known = kmsg.DescribeQuorumResponseNodeListener{Name: "PLAINTEXT", Host: b.Host, Port: uint16(b.Port)}, true
		}
		if known {
			node := kmsg.NewDescribeQuorumResponseNode()
			node.NodeID, node.Listeners = m.Node, []kmsg.DescribeQuorumResponseNodeListener{listener}
			resp.Nodes = append(resp.Nodes, node)
		}
	}
	r.answer(resp)
}

const (
	metadataTopic = "__cluster_metadata"
	// quorumMax is how long the node that leads the metadata may take to answer.
	quorumMax = 10 * time.Second
)

func describeMembers(p *kmsg.DescribeQuorumResponseTopicPartition, q broker.QuorumIs, image *controller.Image) {
	p.LeaderID, p.LeaderEpoch, p.HighWatermark = q.Leader, q.Epoch, q.Committed
	for _, m := range q.Members {
		state := kmsg.NewDescribeQuorumResponseTopicPartitionReplicaState()
		state.ReplicaID, state.LogEndOffset, state.LastFetchTimestamp, state.LastCaughtUpTimestamp = m.Node, m.Has, m.HeardAt, m.SyncedAt
		if b, ok := image.Broker(m.Node); ok {
			if id, err := hex.DecodeString(b.Store); err == nil {
				copy(state.ReplicaDirectoryID[:], id)
			}
		}
		if m.Votes {
			p.CurrentVoters = append(p.CurrentVoters, state)
		} else {
			p.Observers = append(p.Observers, state)
		}
	}
}
