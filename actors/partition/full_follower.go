package partition

import (
	"encoding/binary"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// A follower with a full disk refuses records and falls behind. The entry that
// trims the log is then stuck behind records that it cannot store. So the leader
// adds a hint to its appends to such a follower: where the log starts, and
// whether it needs the follower for a quorum.

// fullHint travels in the Context of a MsgApp, which raft does not use and
// earlier versions ignore: u8 version, u8 needed, u64 log start.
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
			hint := fullHint{needed: a.quorumIsFull(), start: a.core.view.start}
			m.Context = append(hint.encode(), m.Context...)
		}
	}
}

// lastAck is the last append that a follower answered without storing any of it.
type lastAck struct {
	term, index uint64
	tick        int
}

// takes says whether m goes on to raft. It cuts off the entries for which there
// is no room; the leader sends them again.
func (a *Actor) takes(m *raftpb.Message) bool {
	if a.refillPaused() && replica.FromMember(m) {
		return false
	}
	hint := hintOf(m)
	if hint.start > 0 && a.full == nil && m.GetTerm() == a.core.term {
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
	if was.term == m.GetTerm() && was.index == m.GetIndex() && a.core.ticks-was.tick < ackAgainTicks {
		return false
	}
	a.lastAck = lastAck{m.GetTerm(), m.GetIndex(), a.core.ticks}
	return true
}

// trimApplied trims a follower up to the leader's log start, as far as it has
// applied its log. That start is committed, so every later leader has it too.
func (c *core) trimApplied(start record.Offset) {
	to := min(start, c.view.hw)
	if c.leads || c.unclean || to <= c.view.start {
		return
	}
	c.view.start = to
	c.forget(to)
	c.trimTo(to, func(*core, error) {})
}
