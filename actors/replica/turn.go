package replica

import (
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// Output is what a turn yields. It is valid until the next one.
type Output struct {
	Writes    []*Write          // to submit, in this order
	Messages  []*raftpb.Message // to other members
	Committed []*raftpb.Entry   // in order; a batch has its offset in its header; a blank one may stand for many
	Reads     []Read
	// Installed replaces what the owner knows; Committed goes on behind it.
	Installed *Snapshot
	// Loss: the member was elected although too few were clean.
	Loss *Loss
}

// turnOutput is the Output that is being collected. Only its messages outlast a turn, until Sent.
type turnOutput struct {
	Output
	from  uint64 // the member
	given bool   // Output is the owner's
}

// renew begins another output, once the owner has had the last one.
func (o *turnOutput) renew() {
	if o.given {
		clear(o.Writes)
		o.Writes, o.Committed, o.Reads, o.Installed, o.Loss = o.Writes[:0], o.Committed[:0], o.Reads[:0], nil, nil
		o.given = false
	}
}

// say sends a message that is not raft's. What it points to may change later.
func (o *turnOutput) say(msg *raftpb.Message) {
	to, term := msg.GetTo(), msg.GetTerm()
	msg.From, msg.To, msg.Term = &o.from, &to, &term
	o.Messages = append(o.Messages, msg)
}

// answer delivers what raft waits for; for other members it goes out.
func (m *Member) answer(responses []*raftpb.Message) {
	for _, r := range responses {
		if r.GetTo() == m.conf.ID {
			m.node.Step(r)
		} else {
			m.handshake.lend(r)
			m.sparse.advertise(r)
			m.out.Messages = append(m.out.Messages, r)
		}
	}
}

// Turn collects everything that is to be done now. The owner calls it after
// every input, submits and sends, applies what is committed, and then calls
// Applied.
func (m *Member) Turn() (*Output, error) {
	m.out.renew()
	if m.node.RawNode != nil {
		m.handshake.hellos()
	}
	if m.solo != nil {
		if err := m.solo.turn(); err != nil {
			return nil, err
		}
		if m.solo.wanted() && m.Idle() {
			if err := m.hand(); err != nil {
				return nil, err
			}
		}
	}
	m.collect()
	m.advanceSparse()
	if m.failed != nil {
		return nil, m.failed
	}
	if m.membership.alone && m.node.RawNode != nil && !m.conf.machine {
		m.rejoin()
	}
	m.out.given = true
	return &m.out.Output, nil
}

// collect does what raft's machine wants.
func (m *Member) collect() {
	if m.node.RawNode == nil || m.failed != nil {
		return
	}
	m.out.renew()
	m.failed = m.ready()
	if m.failed == nil && m.membership.alone && m.node.lead == raft.None && m.mayStand() {
		m.failed = m.elect() // it is about to begin, or has applied what made it the only one
	}
}

// mayStand says whether the member, alone by what its log says, may be elected. What
// an unclean one campaigns with is written first: until then it does not begin again.
func (m *Member) mayStand() bool {
	return !m.handshake.unclean || m.handshake.best == m.conf.ID && m.Idle()
}

func (m *Member) ready() error {
	for m.node.HasReady() {
		m.storage.applying = true
		rd := m.node.Ready()
		m.storage.applying = false
		if m.failed != nil { // see storage.Entries
			break
		}
		if err := m.take(rd); err != nil {
			return err
		}
	}
	return m.failed
}

// Sent forgets the messages of the last turn.
func (m *Member) Sent() {
	clear(m.out.Messages)
	m.out.Messages = m.out.Messages[:0]
}

// Applied lets go of the entries up to index: the bytes of the last turn's
// committed ones belong to their owners again.
func (m *Member) Applied(index uint64) {
	m.state.Applied(index)
	if m.solo != nil {
		m.solo.applied(index)
	}
	clear(m.out.Committed)
	m.out.Committed = m.out.Committed[:0]
}

func (m *Member) take(rd raft.Ready) error {
	if !raft.IsEmptyHardState(rd.HardState) && rd.HardState.GetTerm() != m.node.term {
		m.node.term = rd.HardState.GetTerm()
		m.node.uncommitted = 0
	}
	if rd.SoftState != nil && rd.SoftState.Lead != m.node.lead {
		m.node.lead = rd.SoftState.Lead
		m.led()
	}
	for _, r := range rd.ReadStates {
		m.out.Reads = append(m.out.Reads, Read{Context: r.RequestCtx, Index: r.Index})
		m.quiet.answered()
	}
	if n := len(rd.Entries); n > 0 {
		m.node.newest = rd.Entries[n-1].GetIndex()
	}
	for _, e := range rd.Entries {
		if e.GetType() != raftpb.EntryNormal {
			m.node.changeAt = e.GetIndex()
		}
	}
	if len(rd.Entries) > 0 && m.node.begun == 0 && m.Leading() {
		m.node.begun = rd.Entries[0].GetIndex()
	}
	for _, msg := range rd.Messages {
		switch msg.GetTo() {
		case raft.LocalAppendThread:
			if err := m.write(msg); err != nil {
				return err
			}
		case raft.LocalApplyThread:
			if err := m.commit(msg); err != nil {
				return err
			}
		default:
			if !m.fitness.defersTo(msg) {
				m.out.Messages = append(m.out.Messages, msg)
			}
		}
	}
	if m.loss.skip > 0 && m.node.begun > 0 {
		return m.loss.pass()
	}
	return nil
}

// led takes note of another leader, or of none.
func (m *Member) led() {
	m.node.begun, m.node.uncommitted, m.node.changeAt = 0, 0, 0
	m.fitness.pause = 0
	m.stall.led()
	m.storage.led()
	if m.node.lead != raft.None {
		m.quiet.campaign = 0
		m.loss.skip = 0 // whoever leads now has seen to it
	}
	if m.Leading() {
		m.loss.elected() // by what the handshake has heard, which that forgets next
		m.handshake.elected()
	}
}

// commit gives committed entries out.
func (m *Member) commit(msg *raftpb.Message) error {
	for _, e := range msg.GetEntries() {
		m.out.Committed = append(m.out.Committed, e)
		m.node.applied = e.GetIndex()
		m.node.uncommitted = max(m.node.uncommitted-len(e.GetData()), 0)
		if err := m.membership.changeMembers(e); err != nil {
			return err
		}
	}
	m.answer(msg.GetResponses())
	m.handshake.cure()
	m.handshake.unmark(m.loss.skip)
	m.membership.proposeRemoval(m.handshake.unclean)
	return nil
}
