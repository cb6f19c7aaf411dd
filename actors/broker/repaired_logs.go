package broker

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/internal/repaired"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// resolveUnknownMembers decides on the logs that a repair has found without their membership. It
// keeps those that are a partition's only replica, and deletes the others. In a cluster it also
// deletes empty ones, since a recreated log is refilled from the tier.
func (r *recovery) resolveUnknownMembers(image *controller.Image) error {
	onlyHere := map[string]bool{}
	for _, t := range image.Topics() {
		for n := range t.Partitions {
			onlyHere[partition.LogName(t.ID, int32(n))] = slices.Equal(t.Partitions[n].Nodes(), []int32{r.env.Node()})
		}
	}
	for _, log := range r.env.Store.RaftLogs() {
		why, err := log.Unclean()
		switch {
		case why != repaired.UnknownMembers:
		case onlyHere[log.Name()] && (r.env.Exchange == nil || mayHaveRecords(log)):
			err = r.makeOnlyVoter(log)
		default:
			err = r.env.Store.DeleteLog(log.Name())
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *recovery) makeOnlyVoter(log *persistence.Log) error {
	members, err := proto.Marshal(&raftpb.ConfState{Voters: []uint64{uint64(r.env.Node())}})
	if err != nil {
		return err
	}
	w := replica.Unmark(log)
	w.Sets = append(w.Sets, persistence.KV{Key: log.StateKey(persistence.KeyConfState), Value: members})
	return r.env.Store.Do(w)
}

func mayHaveRecords(log *persistence.Log) (found bool) {
	err := log.Entries(0, func(e persistence.Entry) bool {
		found = e.Bytes > record.HeaderSize
		return !found
	})
	return found || err != nil
}
