package kafka

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/partition"
)

// DescribeLogDirs (35), versions 0 to 5: how much the partitions of this node take in each of its
// directories. Every directory is in the answer, also without a partition that was asked for.
// Null topics mean all; an empty list of topics or of partitions means none.
func (h *partitionHandler) describeLogDirs(r *request) {
	req := r.body.(*kmsg.DescribeLogDirsRequest)
	indexes := map[string][]int32{}
	for _, t := range req.Topics {
		indexes[t.Topic] = append(indexes[t.Topic], t.Partitions...)
	}
	wanted := func(id partition.ID) bool {
		return req.Topics == nil || slices.Contains(indexes[id.Topic], id.Index)
	}
	resp := kmsg.NewPtrDescribeLogDirsResponse()
	for _, dir := range h.logDirs.Describe(wanted) {
		resp.Dirs = append(resp.Dirs, describedLogDir(dir))
	}
	r.answer(resp)
}

func describedLogDir(from broker.LogDir) kmsg.DescribeLogDirsResponseDir {
	dir := kmsg.NewDescribeLogDirsResponseDir()
	dir.Dir = from.Dir
	if from.Offline != "" {
		dir.ErrorCode = kerr.KafkaStorageError.Code
		return dir
	}
	dir.IsCordoned = from.Cordoned || from.Draining
	if from.Size > 0 {
		dir.TotalBytes, dir.UsableBytes = from.Size, from.Free
	}
	for i, replica := range from.Replicas {
		if i == 0 || from.Replicas[i-1].ID.Topic != replica.ID.Topic {
			dir.Topics = append(dir.Topics, kmsg.DescribeLogDirsResponseDirTopic{Topic: replica.ID.Topic})
		}
		topic := &dir.Topics[len(dir.Topics)-1]
		topic.Partitions = append(topic.Partitions, kmsg.DescribeLogDirsResponseDirTopicPartition{
			Partition: replica.ID.Index, Size: replica.Bytes, OffsetLag: replica.OffsetLag, IsFuture: replica.Future,
		})
	}
	return dir
}
