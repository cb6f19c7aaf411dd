package replica

import (
	"fmt"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
)

// Propose hands entries to the group, in their order: all of them or none.
//
// While the member is alone the slices are used as they are and must not change
// until their entries come out as committed. In a group of several raft takes a
// copy, since a follower that is behind may need it longer than whoever proposed:
// they may be used again at once. Turn has to be called next.
func (m *Member) Propose(data ...[]byte) error {
	if !m.Leading() || m.solo != nil && m.solo.stale {
		return ErrNotLeader
	}
	if m.solo != nil {
		m.solo.queue = append(m.solo.queue, data...)
		return nil
	}
	size := 0
	for _, b := range data {
		size += len(b)
	}
	if m.node.uncommitted > 0 && m.node.uncommitted+size > uncommittedMax {
		return fmt.Errorf("propose to %s: %w", m.conf.Log.Name(), ErrBusy)
	}
	m.quiet.wake()
	// A message to a follower is made of each part at once.
	for len(data) > 0 {
		n, bytes := 0, 0
		for n < len(data) && (n == 0 || bytes+len(data[n]) <= messageBytes) {
			bytes += len(data[n])
			n++
		}
		if err := m.node.propose(data[:n]); err != nil { // it refuses the first part, or none
			return fmt.Errorf("propose to %s: %w: %w", m.conf.Log.Name(), ErrNotLeader, err)
		}
		data = data[n:]
	}
	m.node.uncommitted += size
	return nil
}

// ProposeMembers proposes a change of the group's members. Turn has to be called
// next.
func (m *Member) ProposeMembers(c *raftpb.ConfChangeV2) error {
	if !m.Leading() {
		return ErrNotLeader
	}
	if m.solo != nil {
		m.solo.change(c)
		return nil
	}
	m.quiet.wake()
	if err := m.node.ProposeConfChange(c); err != nil {
		return fmt.Errorf("propose to %s: %w: %w", m.conf.Log.Name(), ErrNotLeader, err)
	}
	return nil
}

// RaiseTerm has the leader stand for election in a term above term; Raft allows any term to be
// skipped. It may do nothing, so the caller asks again. Turn has to be called next.
func (m *Member) RaiseTerm(term uint64) error {
	switch s := m.solo; {
	case !m.Leading() || m.node.term >= term:
	case s == nil:
		// As after a transfer, followers vote although they have just heard a leader.
		m.quiet.wake()
		return m.node.Step(&raftpb.Message{Type: raftpb.MsgTimeoutNow.Enum(), From: &m.conf.ID, To: &m.conf.ID, Term: &term})
	case m.Idle() && !s.wanted() && len(s.queue)+len(s.committed)+len(s.reads) == 0:
		m.node.term = term
		_, err := m.begin(s.last)
		return err
	}
	return nil
}

// Transfer hands leadership to another voter once that has every entry; until
// then, or until it has taken too long, nothing can be proposed. Turn has to be
// called next.
func (m *Member) Transfer(to uint64) {
	if m.node.RawNode != nil && m.Leading() {
		m.quiet.wake()
		m.node.TransferLeader(to)
	}
}

// urge tells who is to take over once more. Raft tells it once and takes no proposal for
// ten ticks, though that is in vain where it does not know yet that it has become a voter.
func (m *Member) urge() {
	to := m.node.BasicStatus().LeadTransferee
	if to == raft.None {
		return
	}
	m.node.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		if id == to && p.Match == m.node.newest {
			m.out.say(&raftpb.Message{Type: raftpb.MsgTimeoutNow.Enum(), To: &id, Term: &m.node.term})
		}
	})
}

// Resign ends the leadership in favour of the voter that is furthest, if one is
// near. Turn has to be called next.
func (m *Member) Resign() {
	if m.node.RawNode == nil || !m.Leading() {
		return
	}
	best, match := uint64(raft.None), uint64(0)
	for _, p := range m.Status().Progress {
		if p.ID != m.conf.ID && !p.Learner && p.Active && !m.peers.down[p.ID] && p.Match > match {
			best, match = p.ID, p.Match
		}
	}
	m.quiet.wake()
	if best != raft.None && match+messagesBehind >= endOf(m.state).Index {
		m.node.TransferLeader(best)
		return
	}
	m.node.stepDown()
}

// messagesBehind is how many entries behind a member may be to be handed over to.
const messagesBehind = 1024
