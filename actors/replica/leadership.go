package replica

import (
	"fmt"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
)

// Propose appends one entry for each of data, in order: all of them or none. The partition has
// assigned consecutive offsets and sequences to them, so a partial proposal would leave a hole.
//
// In a group of one the slices are not copied, and must not change until their entries are
// committed. In a larger group raft copies them, since a slow follower may need an entry after the
// producer has been answered, so the caller may reuse them at once. Turn has to be called next.
func (m *Member) Propose(data ...[]byte) error {
	// A sole member whose store is an old copy would assign offsets that the original has used.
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
	// Without a limit, a leader whose followers are slow would hold all proposals in memory. The first one
	// always passes, or a proposal above the limit could never be written.
	if m.node.uncommitted > 0 && m.node.uncommitted+size > uncommittedMax {
		return fmt.Errorf("propose to %s: %w", m.conf.Log.Name(), ErrBusy)
	}
	m.quiet.wake() // a quiescent leader gets no ticks, so it would never repeat a lost append
	// Raft sends appends after each step, so followers get the first entries while the later ones are added.
	for len(data) > 0 {
		n, bytes := 0, 0
		for n < len(data) && (n == 0 || bytes+len(data[n]) <= messageBytes) {
			bytes += len(data[n])
			n++
		}
		if err := m.node.propose(data[:n]); err != nil { // only the first step can fail: nothing changes raft's state in between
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

// urge repeats MsgTimeoutNow to the target of a leadership transfer. Raft sends it once, and a target that
// does not know yet that it is a voter ignores it. Proposals would then be refused for ten ticks in vain.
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

// Resign transfers leadership to the most up-to-date voter if that has nearly caught up, and
// otherwise steps down. Turn has to be called next.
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

// messagesBehind is how many entries the target of a transfer may lack. Proposals are refused while it catches up.
const messagesBehind = 1024
