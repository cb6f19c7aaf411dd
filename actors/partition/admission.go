package partition

import (
	"errors"
	"fmt"
	"slices"

	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// Disks is what a partition knows about the disks of other nodes. Its methods
// must not block.
type Disks interface {
	// Full lists the other nodes that refuse records. The slice is read-only.
	Full() []uint64
	// Reachable says whether another node is connected.
	Reachable(node uint64) bool
}

// restartBytes is the room that a replica needs to restart after the store has
// refused one of raft's own writes.
const restartBytes = 256 << 10

// priorityOf is the priority of a batch, or of the data of a raft entry. Entries
// without records begin terms, change members and trim the log; control batches
// end transactions, without which read_committed consumers cannot go on.
func (p *part) priorityOf(data []byte) persistence.Priority {
	switch {
	case len(data) < record.HeaderSize:
		return persistence.PriorityCritical
	case record.Batch(data).Control():
		return max(p.Priority, persistence.PriorityProgress)
	}
	return p.Priority
}

// accept proposes the batches for which there is room, and refuses the others.
func (a *Actor) accept(list []*pending) {
	for len(list) > 0 {
		priority, bytes, n := a.priorityOf(list[0].Batch), 0, 0
		for ; n < len(list) && a.priorityOf(list[n].Batch) == priority; n++ {
			bytes += len(list[n].Batch)
		}
		a.acceptAs(priority, list[:n], bytes)
		list = list[n:]
	}
}

func (a *Actor) acceptAs(priority persistence.Priority, list []*pending, bytes int) {
	err := a.admit(priority, bytes)
	if err == nil && priority == persistence.PriorityRecords && a.quorumIsFull() {
		err = fmt.Errorf("%w on a majority of the replicas; see sluice cluster health", persistence.ErrNoSpace)
	}
	if err == nil {
		a.core.accept(list)
		return
	}
	if errors.Is(err, persistence.ErrNoSpace) {
		err = fmt.Errorf("%w: %w", ErrNoSpace, err)
		if !a.core.leads && a.core.lead != 0 {
			err = ErrNotLeader // the leader may have room
		}
	}
	for i, p := range list {
		list[i] = nil
		a.refuse(p, err)
	}
}

// admit asks the store for room. A replica whose raft write was refused restarts
// once there is room again, because its state is ahead of its log.
func (a *Actor) admit(priority persistence.Priority, bytes int) error {
	if a.full == nil {
		return a.Store.AdmitAs(priority, bytes)
	}
	if a.Store.AdmitAs(persistence.PriorityCritical, restartBytes) == nil {
		a.system.Root.Send(a.pid.Load(), supervise.Restart{})
	}
	return a.full
}

// fullPeers are the other nodes that refuse records.
func (a *Actor) fullPeers() []uint64 {
	if a.Disks == nil || a.core == nil {
		return nil
	}
	return a.Disks.Full()
}

// quorumIsFull says that this leader can commit only with a follower whose disk
// is full. It then takes no records, which bounds what that follower has to
// store from its reserve.
func (a *Actor) quorumIsFull() bool {
	if len(a.fullPeers()) == 0 || !a.core.leads {
		return false
	}
	s := a.status.Load()
	return a.lacksRoom(s.Voters) || a.lacksRoom(s.Outgoing)
}

// lacksRoom says that voters have no majority without a peer whose disk is full.
func (a *Actor) lacksRoom(voters []uint64) bool {
	full := a.fullPeers()
	usable, anyFull := 0, false
	for _, v := range voters {
		switch {
		case slices.Contains(full, v):
			anyFull = true
		case v == a.Node || a.Disks.Reachable(v):
			usable++
		}
	}
	return anyFull && usable <= len(voters)/2
}

// moveNeedsSpace says that the partition takes records now and would refuse them
// with these voters. The move then waits, so that producers carry on.
func (a *Actor) moveNeedsSpace(voters []uint64) bool {
	return a.Priority == persistence.PriorityRecords && len(a.fullPeers()) > 0 && a.lacksRoom(voters) && !a.quorumIsFull()
}
