package replica

import (
	"encoding/binary"
	"fmt"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/sluicehq/sluice/persistence"
)

// answer delivers what raft waits for; for other members it goes out.
func (m *Member) answer(responses []*raftpb.Message) {
	for _, r := range responses {
		if r.GetTo() == m.conf.ID {
			m.node.Step(r)
		} else {
			m.lend(r)
			m.advertiseSparse(r)
			m.out.Messages = append(m.out.Messages, r)
		}
	}
}

// Turn collects everything that is to be done now. The owner calls it after
// every input, submits and sends, applies what is committed, and then calls
// Applied.
func (m *Member) Turn() (*Output, error) {
	m.renew()
	if m.node != nil {
		m.hellos()
	}
	if m.solo != nil {
		if err := m.solo.turn(m); err != nil {
			return nil, err
		}
	}
	m.collect()
	m.advanceSparse()
	if m.failed != nil {
		return nil, m.failed
	}
	if m.alone && m.node != nil && !m.conf.machine {
		m.rejoin()
	}
	m.given = true
	return &m.out, nil
}

// renew begins another output, once the owner has had the last one.
func (m *Member) renew() {
	if m.given {
		out := &m.out
		clear(out.Writes)
		out.Writes, out.Committed, out.Reads, out.Installed, out.Loss = out.Writes[:0], out.Committed[:0], out.Reads[:0], nil, nil
		m.given = false
	}
}

// collect does what raft's machine wants.
func (m *Member) collect() {
	if m.node == nil || m.failed != nil {
		return
	}
	m.renew()
	if m.failed = m.ready(); m.failed == nil && m.alone && m.lead == raft.None && m.mayStand() {
		m.failed = m.elect() // it is about to begin, or has applied what made it the only one
	}
}

// mayStand says whether the member, alone by what its log says, may be elected. What
// an unclean one campaigns with is written first: until then it does not begin again.
func (m *Member) mayStand() bool {
	return !m.greeting.unclean || m.greeting.best == m.conf.ID && m.Idle()
}

func (m *Member) ready() error {
	for m.node.HasReady() {
		m.sparse.applying = true
		rd := m.node.Ready()
		m.sparse.applying = false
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
	if !raft.IsEmptyHardState(rd.HardState) && rd.HardState.GetTerm() != m.term {
		m.term = rd.HardState.GetTerm()
		m.uncommitted = 0
	}
	if rd.SoftState != nil && rd.SoftState.Lead != m.lead {
		m.lead = rd.SoftState.Lead
		m.led()
	}
	for _, r := range rd.ReadStates {
		m.out.Reads = append(m.out.Reads, Read{Context: r.RequestCtx, Index: r.Index})
		m.still.asked = max(m.still.asked-1, 0)
	}
	if n := len(rd.Entries); n > 0 {
		m.newest = rd.Entries[n-1].GetIndex()
	}
	for _, e := range rd.Entries {
		if e.GetType() != raftpb.EntryNormal {
			m.changeAt = e.GetIndex()
		}
	}
	if len(rd.Entries) > 0 && m.begun == 0 && m.Leading() {
		m.begun = rd.Entries[0].GetIndex()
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
			if !m.defersTo(msg) {
				m.out.Messages = append(m.out.Messages, msg)
			}
		}
	}
	if m.skip > 0 && m.begun > 0 {
		return m.pass()
	}
	return nil
}

// led takes note of another leader, or of none.
func (m *Member) led() {
	m.begun, m.uncommitted, m.changeAt = 0, 0, 0
	m.fitness.pause = 0
	m.endStall()
	clear(m.stuck)
	m.sparse.peers = nil
	if m.lead != raft.None {
		m.still.campaign = 0
		m.skip = 0 // whoever leads now has seen to it
	}
	if m.Leading() {
		m.leads()
	}
}

// commit gives committed entries out.
func (m *Member) commit(msg *raftpb.Message) error {
	for _, e := range msg.GetEntries() {
		m.out.Committed = append(m.out.Committed, e)
		m.applied = e.GetIndex()
		m.uncommitted = max(m.uncommitted-len(e.GetData()), 0)
		if err := m.changeMembers(e); err != nil {
			return err
		}
	}
	m.answer(msg.GetResponses())
	m.cure()
	m.bury()
	return nil
}

// changeMembers applies e if it changes the members of the group. What comes out
// again after a restart has been applied already.
func (m *Member) changeMembers(e *raftpb.Entry) error {
	change, err := changeOf(e)
	if err != nil {
		return fmt.Errorf("%s: entry %d: %w", m.conf.Log.Name(), e.GetIndex(), err)
	}
	if change == nil || e.GetIndex() <= m.confIndex && !m.planted(changeTwice) {
		return nil
	}
	w := m.newWrite()
	if err := m.state.SetConf(&w.Write, m.applyMembers(change)); err != nil {
		return err
	}
	m.setConfIndex(w, e.GetIndex())
	if len(m.givenUp) > 0 {
		m.rest(w, change)
	}
	m.alone = m.state.Alone()
	// Those that are none any more forget the group once they are told.
	w.Strict, w.members = true, true
	m.changing++
	m.submit(w)
	return nil
}

// MembersStored says whether it is on disk who the members are: who has left may
// be told then.
func (m *Member) MembersStored() bool { return m.changing == 0 }

// changeOf is the change of members that e holds; nil: none.
func changeOf(e *raftpb.Entry) (raftpb.ConfChangeI, error) {
	switch e.GetType() {
	case raftpb.EntryConfChange:
		c := &raftpb.ConfChange{}
		return c, proto.Unmarshal(e.GetData(), c)
	case raftpb.EntryConfChangeV2:
		c := &raftpb.ConfChangeV2{}
		return c, proto.Unmarshal(e.GetData(), c)
	}
	return nil, nil
}

// The index of the change that made the members what they are lies beside them.

func (m *Member) confIndexKey() []byte { return m.conf.Log.StateKey(persistence.KeyConfState, 'i') }

func (m *Member) loadConfIndex() error {
	v, ok, err := m.conf.Log.Get(m.confIndexKey())
	if err == nil && ok && len(v) == 8 {
		m.confIndex = binary.BigEndian.Uint64(v)
	}
	return err
}

func (m *Member) setConfIndex(w *Write, index uint64) {
	m.confIndex = index
	w.Sets = append(w.Sets, persistence.KV{Key: m.confIndexKey(), Value: binary.BigEndian.AppendUint64(nil, index)})
}
