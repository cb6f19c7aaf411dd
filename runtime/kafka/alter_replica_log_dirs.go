package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/partition"
)

// AlterReplicaLogDirs (34), versions 0 to 2: moves partitions between the
// directories of a node. A move back to where it came from cancels one.
func (h *partitionHandler) alterReplicaLogDirs(r *request) {
	req := r.body.(*kmsg.AlterReplicaLogDirsRequest)
	resp := kmsg.NewPtrAlterReplicaLogDirsResponse()
	for _, d := range req.Dirs {
		for _, t := range d.Topics {
			to := kmsg.NewAlterReplicaLogDirsResponseTopic()
			to.Topic = t.Topic
			ids := mapped(t.Partitions, func(index int32) partition.ID { return partition.ID{Topic: t.Topic, Index: index} })
			for i, err := range h.logDirs.Move(d.Dir, ids) {
				p := kmsg.NewAlterReplicaLogDirsResponseTopicPartition()
				p.Partition, p.ErrorCode = ids[i].Index, codeOf(err)
				to.Partitions = append(to.Partitions, p)
			}
			resp.Topics = append(resp.Topics, to)
		}
	}
	r.answer(resp)
}
