package persistence

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"runtime"
	"time"

	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/persistence/internal/backup"
	"github.com/sluicehq/sluice/persistence/internal/badgerdb"
	"github.com/sluicehq/sluice/persistence/internal/datadir"
	"github.com/sluicehq/sluice/persistence/internal/durability"
	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/internal/index"
	"github.com/sluicehq/sluice/persistence/internal/mover"
	"github.com/sluicehq/sluice/persistence/internal/packer"
	"github.com/sluicehq/sluice/persistence/internal/purge"
	"github.com/sluicehq/sluice/persistence/internal/reclaim"
	"github.com/sluicehq/sluice/persistence/internal/repair"
	"github.com/sluicehq/sluice/persistence/internal/restore"
	"github.com/sluicehq/sluice/persistence/internal/space"
)

// Store is a node's store. Its methods may be called by anyone at any time.
//
// It only connects its parts and forwards to them; doc.go says what each does.
type Store struct {
	opt       *Options
	dir       *datadir.Dir
	kv        *badgerdb.DB
	health    *health.State
	space     *space.Gate
	catalogue *catalogue
	queue     *writeQueue
	witness   *durability.Writer
	purger    *purge.Purger
	packer    *packer.Packer
	tender    *reclaim.Reclaimer
	mover     *mover.Mover
	snapshots *backup.Snapshotter
	indexEnv  index.Env

	stopBackground  context.CancelFunc // stops the purger, the packer, the tender and the mover
	stopReadmitting func()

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

// open runs recovery; r is nil except in Repair.
func (s *Store) open(r *repair.Repair) error {
	rc := &opening{Store: s, loader: s.newLoader(), repair: r}
	rc.loader.Repairing, rc.loader.Starting = r != nil, true
	return rc.run()
}

// Close writes what waits and stops.
func (s *Store) Close() error {
	s.snapshots.Close()
	s.purger.BeforeStop()
	s.stopReadmitting()
	s.stopBackground()
	s.mover.Wait()
	s.tender.Wait()
	s.packer.Wait()
	if !s.queue.close() {
		return nil
	}
	s.queue.committer.stop()
	failed := s.health.Failure()

	err := s.shut(failed)
	if failed != nil {
		return failed
	}
	return err
}

// shut closes the files. Only a store that wrote everything it was given, and
// found everything it looked for, may say that its stop was clean.
func (s *Store) shut(failed error) error {
	err := s.purger.Await()
	s.health.Live.Store(false)
	damage := s.purger.Verify()
	if err == nil {
		err = s.kv.RoomToClose(s.space) // without room the write-ahead log stays, as after a kill
	}
	if err == nil {
		err = s.kv.Close()
	}
	clean := err == nil && failed == nil && !s.health.SawDamage.Load()
	if clean && cmp.Or(mapLogs(s.catalogue, (*Log).Offline)...) != nil { // the next start must examine those
		clean, err = false, s.witness.NoteFlushed()
	}
	if clean {
		err = s.dir.WriteSums(mapLogs(s.catalogue, func(l *Log) datadir.Ended {
			return datadir.Ended{GID: l.index.GID, Next: l.Next(), Name: l.index.Name}
		}))
	}
	if e := s.witness.Stop(clean && err == nil); err == nil {
		err = e
	}
	s.dir.CloseSegments()
	s.dir.Disks.Close()
	s.dir.Unlock()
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
func (s *Store) Get(key []byte) (value []byte, ok bool, err error) { return s.queue.get(key) }

// Scan calls fn for every key that begins with prefix, in order. The slices
// are valid until fn returns; its error ends the scan.
func (s *Store) Scan(prefix []byte, fn func(key, value []byte) error) error {
	if err := s.queue.FlushState(prefix); err != nil {
		return err
	}
	return s.kv.Scan(prefix, prefix, fn)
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

// DoubtAll marks the logs of all groups of several: the store is found to be
// less than it was. Logs that are not marked yet are so when it returns.
func (s *Store) DoubtAll(why string) error { return s.catalogue.DoubtAll(why) }

// Doubts are the ranges that may have been acknowledged under a lazy policy
// and were not on disk when the machine stopped before this start. No record
// of them is there, and none will ever be: the logs go on behind them.
func (s *Store) Doubts() []Doubt { return s.doubts }

// Damage returns damage to Badger's tables, which no replica can heal and the next Open refuses; or nil.
func (s *Store) Damage() error { return s.health.TableDamage() }

// Writable answers why writes are refused now, or nil.
func (s *Store) Writable() error { return s.space.Writable() }

// Admit takes room for size bytes of payloads that will be submitted as
// Admitted, or says why there is none. Whoever cannot take back what it submits
// asks first.
func (s *Store) Admit(size int) error { return s.AdmitAs(PriorityRecords, size) }

// AdmitAs is Admit for a write of priority p.
func (s *Store) AdmitAs(p Priority, size int) error { return s.space.AdmitAs(p, size) }

// Disk measures the main volume now. The store is full only when that is; see Disks for the others.
func (s *Store) Disk() (DiskStatus, error) { return s.space.Disk() }

// ID is the name of the store: 32 hexadecimal digits, drawn when its directory
// was made, and kept with it.
func (s *Store) ID() string { return s.dir.ID }

// Sequence is the number of the newest transaction. It only grows; every opening
// adds to it.
func (s *Store) Sequence() uint64 { return s.kv.Sequence() }

// OpenedAt is the number of the newest transaction when the store was opened. If anyone has heard
// of a higher one before that, the store is an older copy of itself that was put back.
func (s *Store) OpenedAt() uint64 { return s.openedAt }

// Snapshot captures everything that was acknowledged before the call, under every flush
// policy. Writes, retention and compaction go on while it is read. Closing the store ends
// the snapshot with ErrClosed.
func (s *Store) Snapshot() (*Snapshot, error) { return s.snapshots.Snapshot() }

// Restored returns what is known of the store's last restore.
func (s *Store) Restored() (r Restored, err error) { return restore.Last(s.kv) }

// AdoptLogs completes the restore of a cluster member. names are the raft logs that the
// cluster expects on this node. Those created after the snapshot are made here as stale
// replicas: as new ones they would vote, and could elect a leader without the data.
func (s *Store) AdoptLogs(names []string) error {
	return restore.AdoptLogs(s.kv, s.queue, func() ([]*index.Log, error) { return s.catalogue.emptyLogs(names) })
}

// RecreateLogs completes the repair of a cluster member; see RepairedKey. Of the named raft
// logs, those that are missing or empty become unclean replicas whose loss is accepted.
func (s *Store) RecreateLogs(names []string) error { return s.catalogue.RecreateLogs(names) }

// SampleLatency returns the longest that a write with its fsync has taken since the last call,
// or is taking now. With probe it starts a small one, so that the next call has something to
// report of an idle disk. It never waits for the disk, and is for a single caller.
func (s *Store) SampleLatency(probe bool) time.Duration {
	if probe {
		s.witness.Touch()
	}
	return s.health.Latency.Sample()
}

// SimulateFullDisk makes the store see a volume that is full up to the middle of its reserve,
// or the real one again. Records are refused as on a full disk; nothing is written to fill it.
func (s *Store) SimulateFullDisk(full bool) { s.space.SimulateFull(full) }

// Scratch returns an empty claim on the store's volume.
func (s *Store) Scratch() *Scratch { return s.space.Scratch() }

// FreeBytes returns the free space of the volume that holds path.
func FreeBytes(path string) (int64, error) {
	_, free, err := space.Statfs(path)
	return free, err
}

// Cipher returns what encrypts the store, for other files of its directory. It is nil
// if the store is not encrypted.
func (s *Store) Cipher() *encryption.Cipher { return s.dir.Cipher }

// RotateKey makes an encrypted store depend on the active key of keys alone, as Open
// does. Do not call it during or after Close.
func (s *Store) RotateKey(keys *encryption.Keyring) error {
	if s.dir.Cipher == nil {
		return encryption.KeyErrorf("the store is not encrypted")
	}
	return s.dir.Rotate(keys)
}

// FindLog returns the log called name, or nil. It creates none.
func (s *Store) FindLog(name string) *Log { return s.catalogue.byName(name) }

// VerifiedBytes is how much zero-copy reads have had to checksum.
func (s *Store) VerifiedBytes() int64 { return s.dir.Files.Verified() }

// EnableZeroCopy lets ReadZeroCopy leave batches in their files, on Linux and without
// encryption.
func (s *Store) EnableZeroCopy() {
	if err := s.dir.Files.EnableZeroCopy(); err != nil && runtime.GOOS == "linux" {
		s.opt.Log.Warn("zero-copy fetch is off, which costs CPU; under systemd add SystemCallFilter=mincore to the unit", "err", err)
	}
}
