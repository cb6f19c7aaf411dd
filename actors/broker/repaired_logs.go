package broker

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// resolveUnknownMembers decides on the logs that a repair has found without their membership. It
// keeps those that are a partition's only replica, and deletes the others. In a cluster it also
// deletes empty ones, since a recreated log is refilled from the tier.
func (r *recovery) resolveUnknownMembers(image *controller.Image) error {
	partitions := partitionsByLog(image)
	for _, log := range r.env.Store.RaftLogs() {
		p := partitions[log.Name()]
		onlyHere := p != nil && slices.Equal(p.Nodes(), []int32{r.env.Node()})
		why, err := log.Unclean()
		switch {
		case why != persistence.UncleanUnknownMembers:
		case onlyHere && (r.env.Exchange == nil || mayHaveRecords(log)):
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

// markEmptyLogs marks the only replicas of which a repair has left nothing, also those that are
// being moved. They are refilled from the tier, or else start empty.
func (r *recovery) markEmptyLogs(image *controller.Image) error {
	for name, p := range partitionsByLog(image) {
		alone := slices.Equal(p.Replicas, []int32{r.env.Node()})
		if log := r.env.Store.FindLog(name); !alone || log != nil && log.Next() > 0 {
			continue
		}
		log, err := r.env.Store.OpenLog(name, persistence.LogOptions{Raft: true})
		if err == nil {
			err = r.env.Store.Do(partition.MarkRepaired(log))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// emptiedByRepair reports that log, which may be nil, is the only replica of p, and that a repair
// has left nothing of it. The operator has accepted that loss with the repair.
func emptiedByRepair(self int32, p *controller.Partition, log *persistence.Log) bool {
	if log == nil || log.LastEntry().Index > 0 || !slices.Equal(p.Replicas, []int32{self}) {
		return false
	}
	marked, err := partition.MarkedRepaired(log)
	return marked && err == nil // else it stays offline, which loses nothing
}

func partitionsByLog(image *controller.Image) map[string]*controller.Partition {
	all := map[string]*controller.Partition{}
	for _, t := range image.Topics() {
		for n := range t.Partitions {
			all[partition.LogName(t.ID, int32(n))] = &t.Partitions[n]
		}
	}
	return all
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
