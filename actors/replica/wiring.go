package replica

import (
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"

	"go.etcd.io/raft/v3"

	"github.com/sluicehq/sluice/persistence/raftstate"
	"github.com/sluicehq/sluice/persistence/record"
)

// env is what every component may use. One that needs another one has a field for it.
type env struct {
	conf   Config
	state  *raftstate.State
	rand   *rand.Rand // seeded by Config.Seed, so that a simulation repeats
	node   raftNode
	out    turnOutput
	failed error // once it is set, every Turn returns it, and the owner must open the member again
}

// newMember connects the components. Each uses only those above it.
func newMember(c Config, state *raftstate.State) *Member {
	if c.Records == nil {
		c.Records = func([]byte) (int, int64) { return 0, 0 }
	}
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	if c.Unused == nil {
		c.Unused = func() record.Offset { return 0 }
	}
	if c.Unreadable == nil {
		c.Unreadable = func(error) {}
	}
	seed := c.Seed
	for seed == 0 {
		seed = rand.Uint64()
	}
	m := &Member{env: env{conf: c, state: state, node: raftNode{id: c.ID}, out: turnOutput{from: c.ID}}}
	m.rand = rand.New(rand.NewPCG(seed, c.ID))
	e := &m.env
	m.writer = writer{env: e}
	m.membership = membership{env: e, writer: &m.writer}
	m.handshake = handshake{env: e, writer: &m.writer, membership: &m.membership}
	m.loss = lossRecovery{env: e, handshake: &m.handshake}
	m.leaders = leaderCheck{env: e}
	m.quiet = quiescence{env: e, writer: &m.writer, peers: &m.peers, handshake: &m.handshake}
	m.stall = stall{env: e}
	m.fitness = fitness{env: e, peers: &m.peers, quiescence: &m.quiet, stall: &m.stall}
	m.storage = storage{State: state, env: e, membership: &m.membership}
	m.sparse = sparseReceiver{env: e}
	return m
}

// Open restores a member from its log.
func Open(c Config) (*Member, error) {
	state, err := raftstate.Open(c.Log, c.ID, c.Founders)
	if err != nil {
		return nil, err
	}
	if c.Unclean {
		state.Doubt()
	}
	m := newMember(c, state)
	if err := m.membership.load(); err != nil {
		return nil, fmt.Errorf("replica of %s: %w", c.Log.Name(), err)
	}
	hard, _, _ := state.InitialState()
	m.node.term = hard.GetTerm()
	first, _ := state.FirstIndex()
	last, _ := state.LastIndex()
	if c.Applied != All {
		state.Committed(c.Applied)
	}
	applied := max(min(c.Applied, state.Commit()), first-1)
	if c.Applied == All && state.Commit() < last && m.membership.alone {
		return nil, fmt.Errorf("replica of %s: the log ends at %d and is committed to %d", c.Log.Name(), last, state.Commit())
	}
	m.node.applied, m.node.newest, m.writer.begunTerm = applied, last, c.Log.LastEntry().Term
	recreated, err := m.handshake.greet()
	if err != nil {
		return nil, fmt.Errorf("replica of %s: %w", c.Log.Name(), err)
	}
	m.loss.recreated = recreated || m.handshake.unclean && last == 0
	// The members of a log that is filled again are those of its beginning until it gets to where others came.
	m.leaders.ownLog = soleVoter(confOf(state), c.ID) && !recreated && (last > 0 || !m.handshake.unclean)
	if m.membership.alone && !c.machine && !m.handshake.unclean && len(m.membership.lost) == 0 {
		if ok, err := m.begin(applied); ok || err != nil {
			return m, err
		}
	}
	return m, m.build(&m.storage, applied)
}

// build creates the RawNode.
func (m *Member) build(storage raft.Storage, applied uint64) (err error) {
	m.node.RawNode, err = raft.NewRawNode(&raft.Config{
		ID: m.conf.ID, Storage: storage, Applied: applied, AsyncStorageWrites: true,
		ElectionTick: electionTicks, HeartbeatTick: heartbeatTick,
		MaxSizePerMsg: messageBytes, MaxCommittedSizePerReady: math.MaxUint64,
		MaxInflightMsgs: flightMax, MaxInflightBytes: flightBytes,
		CheckQuorum: true, PreVote: true, DisableProposalForwarding: true, StepDownOnRemoval: true,
		Logger: logger{m.conf.Logger.With("log", m.conf.Log.Name())},
	})
	if err != nil {
		return fmt.Errorf("replica of %s: %w", m.conf.Log.Name(), err)
	}
	return nil
}
