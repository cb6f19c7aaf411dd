package replica

import "go.etcd.io/raft/v3/raftpb"

// RaiseTerm has the leader stand for election in a term above term; Raft allows any term to be
// skipped. It may do nothing, so the caller asks again. Turn has to be called next.
func (m *Member) RaiseTerm(term uint64) error {
	switch s := m.solo; {
	case !m.Leading() || m.term >= term:
	case s == nil:
		// As after a transfer, followers vote although they have just heard a leader.
		m.wake()
		return m.node.Step(&raftpb.Message{Type: raftpb.MsgTimeoutNow.Enum(), From: &m.conf.ID, To: &m.conf.ID, Term: &term})
	case m.Idle() && !s.wanted() && len(s.queue)+len(s.committed)+len(s.reads) == 0:
		m.term = term
		_, err := m.begin(s.last)
		return err
	}
	return nil
}
