package kafka

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// DescribeTopicPartitions (75), version 0: topics by name, piece by piece. An
// answer holds at most so many partitions as the client and the server allow;
// the cursor says where the next one begins. There are no eligible leaders beside
// the replicas in sync, and their lists are empty: the Java client cannot read null.
func (h *topicHandler) describeTopicPartitions(r *request) {
	req := r.body.(*kmsg.DescribeTopicPartitionsRequest)
	resp, image := kmsg.NewPtrDescribeTopicPartitionsResponse(), h.image()
	var names []string
	for i := range req.Topics {
		names = append(names, req.Topics[i].Topic)
	}
	if len(names) == 0 {
		for _, t := range image.Topics() {
			names = append(names, t.Name)
		}
	}
	slices.Sort(names)
	names = slices.Compact(names)
	if c := req.Cursor; c != nil {
		at, _ := slices.BinarySearch(names, c.Topic)
		names = names[at:]
	}
	left := min(max(int(req.ResponsePartitionLimit), 1), staticInt(h.catalog, "max.request.partition.size.limit", describedMax))
	for _, name := range names {
		topic := kmsg.NewDescribeTopicPartitionsResponseTopic()
		topic.Topic, topic.AuthorizedOperations = &name, topicOperations
		t, ok := image.Topic(name)
		if !ok {
			topic.ErrorCode = codeOf(unknownTopic(name))
			resp.Topics = append(resp.Topics, topic)
			continue
		}
		if left == 0 {
			resp.NextCursor = &kmsg.DescribeTopicPartitionsResponseNextCursor{Topic: name}
			break
		}
		topic.TopicID, topic.IsInternal = t.ID, t.Internal
		from := int32(0)
		if c := req.Cursor; c != nil && c.Topic == name {
			from = c.Partition
		}
		for _, p := range t.Partitions[min(int(from), len(t.Partitions)):] {
			if left == 0 {
				resp.NextCursor = &kmsg.DescribeTopicPartitionsResponseNextCursor{Topic: name, Partition: p.Index}
				break
			}
			q := kmsg.NewDescribeTopicPartitionsResponseTopicPartition()
			is := h.stateOf(image, t, &p)
			q.Partition, q.LeaderID, q.LeaderEpoch, q.ErrorCode = p.Index, is.leader, is.epoch, is.code
			q.Replicas, q.ISR, q.OfflineReplicas = is.replicas, is.inSync, is.offline
			q.EligibleLeaderReplicas, q.LastKnownELR = []int32{}, []int32{}
			topic.Partitions = append(topic.Partitions, q)
			left--
		}
		resp.Topics = append(resp.Topics, topic)
		if resp.NextCursor != nil {
			break
		}
	}
	r.answer(resp)
}

// describedMax is the default of max.request.partition.size.limit.
const describedMax = 2_000
