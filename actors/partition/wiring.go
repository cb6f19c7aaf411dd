package partition

import (
	"cmp"
	"context"
	"log/slog"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/actors/internal/clock"
	"github.com/sluicehq/sluice/actors/internal/producers"
	"github.com/sluicehq/sluice/actors/partition/internal/members"
	"github.com/sluicehq/sluice/actors/partition/internal/mirror"
	"github.com/sluicehq/sluice/actors/partition/internal/reads"
	"github.com/sluicehq/sluice/actors/partition/internal/recovery"
	"github.com/sluicehq/sluice/actors/partition/internal/retention"
	"github.com/sluicehq/sluice/actors/partition/internal/tierstate"
	"github.com/sluicehq/sluice/actors/partition/internal/view"
	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// newPart connects the components that outlive a restart of the actor. What one needs of the actor, it gets
// as a function. Nothing runs and no log is open yet.
func newPart(env Env) *part {
	p := &part{Env: env, clock: clock.New(env.Wall), leave: func() {}}
	ref := Ref{p}
	p.init(env.ID, env.Node, env.Log, &env.Config, env.Founders)
	p.stats, p.tier.Tier = env.Stats, env.Tier
	if env.Leads != nil {
		p.tell = func(at leadership) { env.Leads(ref, at.node, at.epoch) }
	}
	p.producers.UsePool(env.ProducerMemory)
	if env.ISRChanged != nil {
		p.isrChanged = func() { env.ISRChanged(ref) }
	}
	p.inbox.init()
	p.life, p.endLife = context.WithCancel(context.Background())

	recovering := &recovery.Env{
		ID: p.ID, Node: p.Node, Logger: p.Log, Ctx: p.life, Replica: ref,
		BootstrapVoters: p.Founders, Assigned: p.Assigned, WhileAlive: p.whileAlive, Restart: p.restart,
	}
	if p.Exchange != nil {
		recovering.Send = func(m *raftpb.Message) { p.Exchange.Send(p.group(), []*raftpb.Message{m}) }
	}
	p.peers = recovery.Peers{
		Env: recovering, Readable: p.repair.Readable, PeerOffline: p.peerOffline,
		InActor: func(do func(*view.View, func(*persistence.EntryID) bool), fail func(error)) {
			ref.call(call{do: func(a *Actor) { do(&a.core.view, a.core.member.Covers) }, fail: fail})
		},
	}
	p.repair = recovery.Repairer{Env: recovering, Peers: &p.peers, RestartFailed: p.restartFailed}
	p.disk = recovery.Refiller{Env: recovering, Peers: &p.peers, Store: p.Store, Only: p.Only, Flush: func() persistence.Policy { return p.config.Load().Flush }}
	if p.RefillRoom != nil {
		p.disk.Room = replicaRoom{p.RefillRoom, ref}
	}
	return p
}

// replicaRoom implements recovery.Room.
type replicaRoom struct {
	RefillRoom
	ref Ref
}

func (r replicaRoom) Reserve(bytes int64) bool { return r.RefillRoom.Reserve(r.ref, bytes) }
func (r replicaRoom) Release()                 { r.RefillRoom.Release(r.ref) }

// init makes s that of a replica of which nothing is known.
func (s *shared) init(id ID, node uint64, log *slog.Logger, c *Config, voters []uint64) {
	s.id, s.node, s.slog = id, node, log
	s.producers = producers.Table{ID: id, Logger: log, State: partitionlog.New()}
	s.tier.Enabled = func() bool { return s.config.Load().Tiering.Enabled }
	s.tier.Mirror = func() bool { return s.config.Load().Mirror != NotMirror }
	s.config.Store(c)
	s.index.Store(partitionlog.NewIndex())
	s.epoch.Store(-1)
	s.leader.Store(&leadership{epoch: -1})
	s.status.Store(&Status{Epoch: -1, Voters: voters})
}

// newCore connects the parts of one incarnation of the actor. The Raft member can be opened only after
// the state is restored, so they get it later, by connect.
func newCore(s *shared, b *begin) *core {
	c := &core{shared: s, host: b.host, log: b.log, several: b.several, keepEvery: cmp.Or(b.keepBatches, keepBatches)}
	c.view = view.View{ID: s.id, Node: s.node, Logger: s.slog, Now: b.now}
	v, table := &c.view, &s.producers
	c.check = producers.Checker{
		Table: table, Log: b.log, Expiry: b.producerExpiry,
		Compacted: func() bool { return s.config.Load().Compact },
		StoredAt:  func(o record.Offset) int64 { return s.index.Load().StoredAt(o) },

		LastGapEnd: c.lastGapEnd, GapKnownAt: b.now,
	}
	c.confirms = reads.Confirmer{View: v}
	c.trims = retention.Trims{View: v, TrimTo: func(to record.Offset) { c.trimTo(to, (*core).answerTrims) }}
	c.heads = tierstate.Heads{
		View: v, Log: b.log, State: &s.tier, Trims: &c.trims, Producers: table,
		TermOf: func(index uint64) (uint64, error) { return c.member.State().Term(index) },
	}
	c.mirror = mirror.Leader{
		View: v, Producers: table, Mode: s.mirrorMode,
		KeepThen: func(done func(error)) { c.keepThen(func(_ *core, err error) { done(err) }) },
	}
	c.isr = members.Tracker{
		View: v, Status: &s.status, ISRChanged: s.isrChanged, Noted: c.noteUnclean,
		LagTicks:  func() int { return s.config.Load().Timing.lagTicks() },
		MinInSync: func() int { return s.config.Load().MinInSync },
	}
	c.throttle = members.Throttler{View: v, ISR: &c.isr, Throttle: b.throttle}
	c.reassign = members.Reassigner{View: v, ISR: &c.isr, Throttle: &c.throttle, Several: b.several, NeedsSpace: b.needsSpace}
	return c
}

func (c *core) connect(m *replica.Member) {
	c.member = m
	c.confirms.Raft, c.trims.Raft, c.heads.Raft = m, m, m
	c.mirror.Raft, c.isr.Raft, c.reassign.Raft = m, m, m
}
