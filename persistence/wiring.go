package persistence

import (
	"context"

	"github.com/sluicehq/sluice/persistence/internal/backup"
	"github.com/sluicehq/sluice/persistence/internal/badgerdb"
	"github.com/sluicehq/sluice/persistence/internal/compaction"
	"github.com/sluicehq/sluice/persistence/internal/datadir"
	"github.com/sluicehq/sluice/persistence/internal/durability"
	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/internal/index"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/mover"
	"github.com/sluicehq/sluice/persistence/internal/packer"
	"github.com/sluicehq/sluice/persistence/internal/purge"
	"github.com/sluicehq/sluice/persistence/internal/reclaim"
	"github.com/sluicehq/sluice/persistence/internal/recovery"
	"github.com/sluicehq/sluice/persistence/internal/segscan"
	"github.com/sluicehq/sluice/persistence/internal/sharedlog"
	"github.com/sluicehq/sluice/persistence/internal/space"
)

// newStore connects the components. What one needs of another that is built on it, it gets as a function.
// Nothing runs and no file is open until open.
func newStore(path string, o Options) *Store {
	o = o.withDefaults()
	ctx, stop := context.WithCancel(context.Background())
	s := &Store{opt: &o, dir: datadir.New(path, o.forDir()), health: health.New(o.Fatal), stopBackground: stop, stopReadmitting: func() {}}
	s.dir.ScanLogs = func() []Doubt { return segscan.PossibleLosses(s.dir) }
	s.kv = badgerdb.New(s.dir, s.health)
	s.space = space.New(space.Env{
		Dir: path, Log: o.Log, Health: s.health, Stat: space.Statfs,
		Pending: func() int64 { return s.kv.SpaceNeeded() + s.catalogue.inFlight() },
		Holds:   func() string { return s.catalogue.holds() },
	}, o.MinFree)
	s.witness = durability.New(s.dir, s.health, func() durability.Checkpoint {
		return durability.Checkpoint{NextGID: s.catalogue.unusedGID(), Ends: s.queue.intervalEnds(), Sequence: s.kv.Sequence(), High: s.queue.high.Load()}
	})
	s.queue = newWriteQueue(&writeEnv{
		opt: s.opt, dir: s.dir, kv: s.kv, health: s.health, admit: s.space.AdmitAs, advanced: s.witness.Touch,
		byGID:     func(gid uint32) *Log { return s.catalogue.byGID(gid) },
		crowded:   func() bool { return s.purger.Crowded.Load() },
		committed: func(bytes int) { s.purger.Committed(bytes) },
		backlog:   func() sharedlog.Backlog { return s.packer.Evictor.Backlog() },
		shared:    func() { s.packer.Evictor.Written() },
		paced:     func() { s.packer.Evictor.Hurry() },
	})
	s.purger = purge.New(ctx, purge.Env{
		Dir: s.dir, KV: s.kv, Queue: s.queue, Health: s.health, Space: s.space,
		Packing: func() bool { return s.packer.Behind() },
	})
	s.indexEnv = index.Env{Dir: s.dir, KV: s.kv, Health: s.health, Queue: s.queue, Purger: s.purger}
	s.tender = reclaim.New(ctx, s.dir, s.kv, s.purger)
	s.packer = packer.New(ctx, packer.Env{
		Dir: s.dir, KV: s.kv, Queue: s.queue, Space: s.space, Purger: s.purger, Erase: s.tender.Forget,
		Logs: func() []*packer.Log { return mapLogs(s.catalogue, func(l *Log) *packer.Log { return l.packing }) },
	})
	s.catalogue = &catalogue{
		opt: s.opt, kv: s.kv, queue: s.queue, checkpoint: s.witness, reclaimer: s.tender, attach: s.newLog,
		logs: map[string]*Log{}, gids: map[uint32]*Log{}, raft: map[uint32]bool{}, nextGID: 1,
	}
	s.mover = mover.New(ctx, mover.Env{
		Log: o.Log, Queue: s.queue, Logs: s.catalogue.Indexes, PauseReclaimer: s.tender.Pause,
		Roll: func(l *index.Log) error { return s.queue.rollDurably(l.GID) },
	})
	s.snapshots = &backup.Snapshotter{Env: backup.Env{Dir: s.dir, KV: s.kv, Space: s.space, PauseReclaimer: s.tender.Pause, Freeze: s.catalogue.freeze}}
	return s
}

// newLog connects the parts of a log that is, or will be, on disk.
func (s *Store) newLog(gid uint32, r layout.Registration) (_ *Log, err error) {
	l := &Log{queue: s.queue, space: s.space, appends: appendQueue{flush: r.Flush, state: r.State}}
	l.index, err = index.Open(&s.indexEnv, gid, r, func() (layout.Registration, uint64) { return s.queue.registration(l) })
	if err != nil {
		return nil, err
	}
	l.packing = s.packer.Add(l.index)
	l.compaction = compaction.New(l.index, compaction.Env{
		Threshold: s.opt.Threshold,
		Flush:     func() error { return s.queue.flushLog(l) },
		Replaced:  func(copied *Scratch) { l.reclaim.Replaced(copied) },
	})
	l.reclaim = s.tender.Add(l.index, l.packing, l.compaction, func(done func(error)) { s.queue.roll(l, done) })
	return l, nil
}

func (s *Store) newLoader() *recovery.Loader {
	return &recovery.Loader{Dir: s.dir, KV: s.kv, Catalogue: s.catalogue, Reclaimer: s.tender}
}
