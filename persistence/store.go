package persistence

import (
	"cmp"
	"fmt"
	"path/filepath"
	"time"
)

// Store is a node's store. Its methods may be called by anyone at any time.
//
// It only connects its components and forwards to them; doc.go says what each does.
type Store struct {
	opt       *Options
	dir       *dataDir
	kv        *kvStore
	health    *health
	space     *space
	catalogue *catalogue
	queue     *writeQueue
	committer *committer
	witness   *witness
	tender    *tender
	snapshots *snapshotter

	openedAt uint64  // the last transaction before this opening
	doubts   []Doubt // of this start
}

// Open opens the store in dir, or makes one there. What an unclean stop has
// left is brought in order first; damage is refused with *ErrDamaged.
func Open(dir string, o Options) (*Store, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, fmt.Errorf("open store: %w", err)
	}
	s := newStore(dir, o)
	if err := s.open(nil); err != nil {
		return nil, fmt.Errorf("open store %s: %w", dir, err)
	}
	return s, nil
}

// newStore connects the components. Nothing runs and no file is open until open.
func newStore(path string, o Options) *Store {
	o = o.withDefaults()
	opt, dir, h := &o, newDataDir(path, &o), &health{fatal: o.Fatal}
	kv := &kvStore{dir: dir, health: h}
	logs := &catalogue{logs: map[string]*Log{}, gids: map[uint32]*Log{}, raft: map[uint32]bool{}, nextGID: 1}
	gate := &space{dir: path, log: o.Log, min: o.MinFree, health: h, stat: statfs, holds: logs.holds}
	wit := newWitness(opt, dir, h)
	com := newCommitter(opt, dir, kv, h, wit, gate)
	queue := newWriteQueue(opt, h, gate, com, wit)
	tend := newTender(opt, dir, kv, queue, h, gate)
	logs.logEnv = &logEnv{opt: opt, dir: dir, kv: kv, health: h, space: gate, queue: queue, tender: tend}
	logs.witness = wit
	pack := newPacker(logs, tend.quit)
	com.packer, tend.packer, tend.purger.packing = pack, pack, pack.behind.Load

	// What a component needs from one that is built on it, it gets as a function.
	gate.pending = func() int64 { return kv.badgerNeeds() + logs.inFlight() }
	com.byGID, com.committed, com.finish = logs.byGID, tend.purger.committed, queue.finish
	queue.crowded = tend.purger.crowded.Load
	queue.pacer.behind = func() { notify(pack.drainer.behind) }
	kv.logger = badgerLog{log: o.Log, health: h}
	wit.progress = func() testimony {
		return testimony{nextGID: logs.unusedGID(), ends: queue.lazyEnds(), sequence: com.sequence.Load(), high: queue.high.Load()}
	}

	return &Store{
		opt: opt, dir: dir, kv: kv, health: h, space: gate, catalogue: logs, queue: queue, committer: com, witness: wit, tender: tend,
		snapshots: &snapshotter{log: o.Log, dir: dir, kv: kv, space: gate, catalogue: logs, queue: queue, committer: com, tender: tend},
	}
}

func (s *Store) newLoader() *loader {
	return &loader{dir: s.dir, kv: s.kv, catalogue: s.catalogue, committer: s.committer, tender: s.tender}
}

// open runs recovery; r is nil except in Repair.
func (s *Store) open(r *repair) error {
	rc := &recovery{
		opt: s.opt, dir: s.dir, kv: s.kv, health: s.health, space: s.space, catalogue: s.catalogue, queue: s.queue,
		committer: s.committer, witness: s.witness, tender: s.tender, loader: s.newLoader(), repair: r,
	}
	rc.loader.repairing, rc.loader.starting = r != nil, true
	err := rc.open()
	s.openedAt, s.doubts = rc.openedAt, rc.doubts
	return err
}

// Close writes what waits and stops.
func (s *Store) Close() error {
	s.snapshots.close()
	s.tender.purger.beforeStop()
	s.tender.stop()
	if !s.queue.close() {
		return nil
	}
	s.committer.stop()
	failed := s.health.failure()

	err := s.shut(failed)
	if failed != nil {
		return failed
	}
	return err
}

// shut closes the files. Only a store that wrote everything it was given, and
// found everything it looked for, may say that its stop was clean.
func (s *Store) shut(failed error) error {
	err := s.tender.purger.await()
	s.health.live.Store(false)
	damage := s.tender.purger.verify()
	if err == nil {
		err = s.kv.roomToClose(s.space) // without room the write-ahead log stays, as after a kill
	}
	if err == nil {
		err = s.kv.close()
	}
	clean := err == nil && failed == nil && !s.health.doubted.Load()
	if clean {
		err = s.dir.writeSums(s.catalogue.sortedLogs())
	}
	if e := s.witness.stop(clean && err == nil); err == nil {
		err = e
	}
	s.dir.closeSegments()
	s.dir.lock.Close()
	return cmp.Or(err, damage)
}

// Submit hands w over. Base is set in every append when it returns, and
// offsets continue from there: the next append begins behind it, whether or
// not this one has reached the disk. Submit does not block; what waits is
// bounded by the credits of its callers.
func (s *Store) Submit(w *Write) { s.queue.Submit(w) }

// Try is Submit for callers that must know at once whether w is taken: when it
// is refused, the reason is returned, nothing is queued and Done is not called.
func (s *Store) Try(w *Write) error { return s.queue.Try(w) }

// Do submits w and returns when it is on disk, or why it is not. Actors that others
// wait for submit; opening and tending may wait.
func (s *Store) Do(w *Write) error { return s.queue.Do(w) }

// FlushPolicy is the policy of logs that name none.
func (s *Store) FlushPolicy() Policy { return s.opt.Flush }

// Get returns the value of key.
func (s *Store) Get(key []byte) (value []byte, ok bool, err error) {
	return getFlushed(s.queue, s.kv, key)
}

// Scan calls fn for every key that begins with prefix, in order. The slices
// are valid until fn returns; its error ends the scan.
func (s *Store) Scan(prefix []byte, fn func(key, value []byte) error) error {
	return scanFlushed(s.queue, s.kv, prefix, fn)
}

// OpenLog finds the log called name, or creates it. Its options may differ
// from those it had before.
func (s *Store) OpenLog(name string, o LogOptions) (*Log, error) { return s.catalogue.OpenLog(name, o) }

// RenewLog begins the raft log called name anew with nothing in it, since what is
// in it is damaged and others have it: what its member has promised stays, term
// and vote, and, if members says so, who the members are; and the new log is marked
// unclean, with why. All of that is one transaction. Writes to the old log are refused
// from now on.
func (s *Store) RenewLog(name string, o LogOptions, members bool, why string) (*Log, error) {
	return s.catalogue.RenewLog(name, o, members, why)
}

// DeleteLog deletes the log called name: at once for everyone who asks, its
// space follows. Writes to it are refused from now on.
func (s *Store) DeleteLog(name string) error { return s.catalogue.DeleteLog(name) }

// Logs are the names of all logs, in no order.
func (s *Store) Logs() []string { return s.catalogue.Logs() }

// RaftLogs are the logs of raft groups, in the order in which they were made.
func (s *Store) RaftLogs() []*Log { return s.catalogue.RaftLogs() }

// Unclean are the logs that were marked by this start or an earlier one, and by
// nobody found clean since.
func (s *Store) Unclean() (all []Unclean, err error) { return s.catalogue.Unclean() }

// DoubtAll marks the logs of all groups of several: the store is found to be
// less than it was. Logs that are not marked yet are so when it returns.
func (s *Store) DoubtAll(why string) error { return s.catalogue.DoubtAll(why) }

// Doubts are the ranges that may have been acknowledged under a lazy policy
// and were not on disk when the machine stopped before this start. No record
// of them is there, and none will ever be: the logs go on behind them.
func (s *Store) Doubts() []Doubt { return s.doubts }

// Damage returns damage to Badger's tables, which no replica can heal and the next Open refuses; or nil.
func (s *Store) Damage() error { return s.health.tableDamage() }

// Writable answers why writes are refused now, or nil.
func (s *Store) Writable() error { return s.space.writable() }

// Admit takes room for size bytes of payloads that will be submitted as
// Admitted, or says why there is none. Whoever cannot take back what it submits
// asks first.
func (s *Store) Admit(size int) error { return s.AdmitAs(PriorityRecords, size) }

// AdmitAs is Admit for a write of priority p.
func (s *Store) AdmitAs(p Priority, size int) error { return s.space.admitAs(p, size) }

// Disk measures the volume now.
func (s *Store) Disk() (DiskStatus, error) { return s.space.disk() }

// Figures are read from the volume; a file that goes away meanwhile counts for
// nothing.
func (s *Store) Figures() (Figures, error) {
	f, err := s.dir.Figures()
	f.Packing = PackingFigures{SharedBytes: s.dir.shared.Segments.Bytes(), WaitingLogs: s.tender.packer.waiting(), Batches: s.tender.packer.packed.Load()}
	f.Packing.PacedSeconds = time.Duration(s.queue.pacer.pacedFor.Load()).Seconds()
	return s.space.withVisibleFree(f), err
}

// ID is the name of the store: 32 hexadecimal digits, drawn when its directory
// was made, and kept with it.
func (s *Store) ID() string { return s.dir.id }

// Sequence is the number of the newest transaction. It only grows; every opening
// adds to it.
func (s *Store) Sequence() uint64 { return s.committer.sequence.Load() }

// OpenedAt is the number of the newest transaction when the store was opened.
func (s *Store) OpenedAt() uint64 { return s.openedAt }

// Stale says whether the store is an older copy of itself that was put back:
// heard is the highest number of a transaction that anyone has heard of it,
// before it was opened. What was acknowledged since that copy was made is not in
// it; see DoubtAll.
func (s *Store) Stale(heard uint64) bool { return heard > s.openedAt }

// Snapshot captures everything that was acknowledged before the call, under every flush
// policy. Writes, retention and compaction go on while it is read. Closing the store ends
// the snapshot with ErrClosed.
func (s *Store) Snapshot() (*Snapshot, error) { return s.snapshots.Snapshot() }

// Restored returns what is known of the store's last restore.
func (s *Store) Restored() (r Restored, err error) { return s.kv.Restored() }

// AdoptLogs completes the restore of a cluster member. names are the raft logs that the
// cluster expects on this node. Those created after the snapshot are made here as stale
// replicas: as new ones they would vote, and could elect a leader without the data.
func (s *Store) AdoptLogs(names []string) error { return s.catalogue.AdoptLogs(names) }

// RecreateLogs completes the repair of a cluster member; see RepairedKey. Of the named raft
// logs, those that are missing or empty become unclean replicas whose loss is accepted.
func (s *Store) RecreateLogs(names []string) error { return s.catalogue.RecreateLogs(names) }
