package replica

import (
	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/internal/encoding/wirebuf"
	"github.com/sluicehq/sluice/persistence"
)

// OpenMachine is Open with raft's machine also for the only member.
func OpenMachine(c Config) (*Member, error) {
	c.machine = true
	return Open(c)
}

// Machine says whether the member has raft's machine.
func (m *Member) Machine() bool { return m.node.RawNode != nil }

// What the simulation needs of the inside.

// Bug is a fault that a test plants.
type Bug = bug

// The faults.
const (
	NoBug          = none
	AckEarly       = ackEarly
	VoteForgotten  = voteForgotten
	CommitEarly    = commitEarly
	StaleMatch     = staleMatch
	UncleanVotes   = uncleanVotes
	UncleanListens = uncleanListens
	CureEarly      = cureEarly
	StaleHellos    = staleHellos
	CopyBelieved   = copyBelieved
	ChangeTwice    = changeTwice
	OffsetsAgain   = offsetsAgain
	TermLazily     = termLazily
)

// Plantable says whether this build has the faults.
const Plantable = plantable

// OpenWith is Open with a fault.
func OpenWith(c Config, b Bug) (*Member, error) {
	c.bug = b
	return Open(c)
}

// Kinds of messages that only an exchange makes.
const (
	MsgReachable = msgReachable
	MsgTick      = msgTick
	MsgStale     = msgStale
	MsgHello     = msgHello
	MsgWelcome   = msgWelcome
	MsgQuiet     = msgQuiet
	MsgWake      = msgWake
)

// AppendMessage and ReadMessage are the format of messages in frames.
var (
	AppendMessage = func(b []byte, g Group, m *raftpb.Message) []byte {
		frame := wirebuf.Vector{Own: b}
		appendMessage(&frame, g, m, true)
		return frame.Flatten()
	}
	ReadMessage = readMessage
)

// UncleanKey is the key under which a member notes that it is unclean.
func (m *Member) UncleanKey() []byte { return persistence.UncleanKey(m.conf.Log) }

// Campaign has the member try to lead. Turn has to be called next.
func (m *Member) Campaign() {
	if m.node.RawNode != nil && !m.handshake.unclean && m.sparse.storing == nil {
		m.quiet.wake()
		_ = m.node.Campaign()
	}
}
