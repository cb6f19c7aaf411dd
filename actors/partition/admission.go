package partition

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/actors/replica"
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

// accept proposes the batches for which there is room, and refuses the others. It decides for each run
// of one priority, so that a full disk refuses records but still takes the markers between them.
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
		if !a.core.view.Leads && a.core.view.Lead != 0 {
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
	if len(a.fullPeers()) == 0 || !a.core.view.Leads {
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

// A follower with a full disk refuses records and falls behind. The entry that
// trims the log is then stuck behind records that it cannot store. So the leader
// adds a hint to its appends to such a follower: where the log starts, and
// whether it needs the follower for a quorum.

// fullHint travels in the Context of a MsgApp, which raft does not use:
// u8 version, u8 needed, u64 log start.
type fullHint struct {
	needed bool
	start  record.Offset
}

const (
	fullHintVersion = 1
	fullHintBytes   = 10
	// ackAgainTicks is how long a full follower waits before it repeats an
	// acknowledgement. Each one makes the leader send a whole window of entries.
	ackAgainTicks = 300
)

func (h fullHint) encode() []byte {
	b := []byte{fullHintVersion, 0}
	if h.needed {
		b[1] = 1
	}
	return binary.BigEndian.AppendUint64(b, uint64(h.start))
}

func hintOf(m *raftpb.Message) (h fullHint) {
	b := m.GetContext()
	if m.GetType() != raftpb.MsgApp || len(b) < fullHintBytes || b[0] != fullHintVersion {
		return h
	}
	return fullHint{needed: b[1] == 1, start: record.Offset(binary.BigEndian.Uint64(b[2:]))}
}

// paused says that sending records to a follower is a waste: it has no room, and
// the quorum does not depend on it.
func (a *Actor) paused(node uint64) bool {
	return a.Priority == persistence.PriorityRecords && slices.Contains(a.fullPeers(), node) && !a.quorumIsFull()
}

// addHints adds the hint to the appends that go to full followers.
func (a *Actor) addHints(list []*raftpb.Message) {
	full := a.fullPeers()
	if len(full) == 0 {
		return
	}
	for _, m := range list {
		if m.GetType() == raftpb.MsgApp && slices.Contains(full, m.GetTo()) {
			hint := fullHint{needed: a.quorumIsFull(), start: a.core.view.Start}
			m.Context = append(hint.encode(), m.Context...)
		}
	}
}

// lastAck is the last append that a follower answered without storing any of it.
type lastAck struct {
	term, index uint64
	tick        int
}

// takes says whether m goes on to raft. It removes the entries for which there
// is no room; the leader sends them again.
func (a *Actor) takes(m *raftpb.Message) bool {
	if a.disk.Paused() && replica.FromMember(m) {
		return false
	}
	hint := hintOf(m)
	if hint.start > 0 && a.full == nil && m.GetTerm() == a.core.view.Term {
		a.core.trimApplied(hint.start)
	}
	entries := m.GetEntries()
	if len(entries) == 0 || a.admit(a.Priority, replica.DataBytes(entries)) == nil {
		return true
	}
	if a.full != nil {
		return false
	}
	last := a.core.tail.last
	if hint.needed {
		priority := persistence.PriorityMaintenance // a backlog may be of any size
		if m.GetCommit() <= last {
			priority = persistence.PriorityProgress
		}
		if a.admit(priority, replica.DataBytes(entries)) == nil {
			return true
		}
	}
	n := 0
	for ; n < len(entries); n++ {
		data := entries[n].GetData()
		if priority := a.priorityOf(data); priority <= a.Priority || a.admit(priority, len(data)) != nil {
			break
		}
	}
	m.Entries = entries[:n]
	// Even an empty append is answered: the answer tells the leader where this log
	// ends, and so whether it has to send a snapshot.
	if n > 0 || m.GetIndex() > last {
		return true
	}
	was := a.lastAck
	if was.term == m.GetTerm() && was.index == m.GetIndex() && a.core.view.Ticks-was.tick < ackAgainTicks {
		return false
	}
	a.lastAck = lastAck{m.GetTerm(), m.GetIndex(), a.core.view.Ticks}
	return true
}
