package persistence

import (
	"time"

	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/persistence/internal/backup"
	"github.com/sluicehq/sluice/persistence/internal/badgerdb"
	"github.com/sluicehq/sluice/persistence/internal/batchio"
	"github.com/sluicehq/sluice/persistence/internal/check"
	"github.com/sluicehq/sluice/persistence/internal/compaction"
	"github.com/sluicehq/sluice/persistence/internal/datadir"
	"github.com/sluicehq/sluice/persistence/internal/durability"
	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/internal/index"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/repair"
	"github.com/sluicehq/sluice/persistence/internal/restore"
	"github.com/sluicehq/sluice/persistence/internal/space"
)

// The part of the API that is declared below internal, beside the code that owns it.

type (
	// KV is a key and its value.
	KV = layout.KV
	// Entry is what the store knows of one batch without reading it.
	Entry = layout.Entry
	// EntryID names a raft entry.
	EntryID = layout.EntryID
	// Policy says when a write is acknowledged.
	Policy = layout.Policy
	// Doubt is one thing that was promised and is not there, or not whole.
	Doubt = health.Doubt
	// ErrDamaged says that the disk has not kept what was written, and which ranges may be lost.
	ErrDamaged = health.ErrDamaged
	// Priority says how much of the last Options.MinFree bytes of the volume a write may use.
	Priority = space.Priority
	// DiskStatus is the state of the volume that a store is on.
	DiskStatus = space.DiskStatus
	// Scratch is disk space that a compaction borrows.
	Scratch = space.Scratch
	// BadgerStats are the sizes of Badger's files.
	BadgerStats = badgerdb.Stats
	// FileBatch is a verified batch that a read has left in its segment file.
	FileBatch = batchio.FileBatch
	// FileBatches collects what reads have left in files.
	FileBatches = batchio.FileBatches
	// Rewrite is a running compaction.
	Rewrite = compaction.Rewrite
	// Report is what Check found, or Repair left.
	Report = check.Report
	// DiskReport is one directory of a Report.
	DiskReport = check.DiskReport
	// AgentState is what a store holds of one agent.
	AgentState = check.AgentState
	// Snapshot is a consistent, read-only view of a running store.
	Snapshot = backup.Snapshot
	// SnapshotInfo describes a snapshot. BeginRestore needs it back.
	SnapshotInfo = backup.SnapshotInfo
	// Restore builds a store from the contents of a Snapshot.
	Restore = restore.Restore
	// Restored describes the last restore of a store.
	Restored = restore.Restored
)

// Errors to test for with errors.Is.
var (
	ErrInUse        = datadir.ErrInUse        // another process has the store open
	ErrClosed       = health.ErrClosed        // the store was closed
	ErrStopped      = health.ErrStopped       // the store refuses writes after a disk error
	ErrDeleted      = health.ErrDeleted       // the log was deleted
	ErrNoSpace      = space.ErrNoSpace        // the volume is nearly full
	ErrTrimmed      = batchio.ErrTrimmed      // the offset is below the log's start
	ErrTruncated    = index.ErrTruncated      // the batch was truncated during the read
	ErrRewriting    = compaction.ErrRewriting // the log is being compacted already
	ErrSnapshotOpen = backup.ErrSnapshotOpen  // another snapshot is open
)

// The priorities of writes, from the first that a full disk refuses to the last.
const (
	PriorityRecords     = space.PriorityRecords     // new records
	PriorityMaintenance = space.PriorityMaintenance // bulk writes that lead to free space
	PriorityProgress    = space.PriorityProgress    // committed offsets and transaction state
	PriorityCritical    = space.PriorityCritical    // metadata, raft state, trims and deletions
)

// Families of keys of a raft log, besides its entries.
const (
	KeyHardState = keys.HardState // raft's term, vote and commit
	KeyConfState = keys.ConfState // raft's members
	KeyMark      = keys.Mark      // the entry before the first one kept
	KeySnapshot  = keys.Snapshot  // of a partition: its producers, transactions and epochs
	KeyTimes     = keys.Times     // of a partition: its index of times
	KeyRepair    = keys.Repair    // a RepairLoss
	KeyUnchecked = keys.Unchecked // follows KeyConfState, in the key of a log that the tier must check
)

// UncleanUnknownMembers is why a log is unclean that was repaired without the list of its replicas.
const UncleanUnknownMembers = repair.UnknownMembers

// RepairLoss is what a repaired log may lack although the tier's store has it.
type RepairLoss = repair.Loss

// DecodeRepairLoss reads the value of KeyRepair, which is empty for a log that was never repaired.
func DecodeRepairLoss(value []byte) (RepairLoss, error) { return repair.DecodeLoss(value) }

// RewriteOverhead is what a rewritten batch is taken to need for its frame and its index row.
const RewriteOverhead = compaction.RewriteOverhead

// Always acknowledges what is on disk.
var Always = layout.Always

// Interval acknowledges what the operating system has taken, and brings it to
// disk at most d later.
func Interval(d time.Duration) Policy { return layout.Interval(d) }

// ParsePolicy reads "always", "interval:D" or "os" (interval:1s).
func ParsePolicy(s string) (Policy, error) { return layout.ParsePolicy(s) }

// StoppedCleanly reports whether the store in dir was closed with all its records on disk.
func StoppedCleanly(dir string) bool {
	w, err := durability.Read(dir)
	return err == nil && (w.Clean || w.Flushed)
}

// WrappedKeys returns the data keys of the store in dir, which may be open: nothing if it
// is not encrypted, else each intact copy, newest first. The copies differ only during a
// rotation.
func WrappedKeys(dir string) ([]encryption.Wrapped, error) { return datadir.WrappedKeys(dir) }

// MaybeStoreCheck is called first thing in main. In the child process that an
// Open after an unclean stop starts it opens and closes Badger, and ends the
// process: some damage crashes Badger in a goroutine of its own, which nobody
// could recover from. In every other process it only notes that this works.
func MaybeStoreCheck() { badgerdb.MaybeStoreCheck() }

// NodeKey is where a node keeps what it must know before it has met any other.
func NodeKey(what string) []byte { return keys.Node(what) }

// CheckpointKey is where a source's checkpoint for one stream (a file, a
// partition) in one channel is kept. With an empty stream it is the prefix of
// all of them.
func CheckpointKey(agent, source, channel, stream string) []byte {
	return keys.Checkpoint(agent, source, channel, stream)
}

// SinkKey is where a sink keeps name (an intent, a file's length). With an
// empty name it is the prefix of all of them.
func SinkKey(agent, sink, what string) []byte { return keys.Sink(agent, sink, what) }

// ChannelKey is where a channel keeps its cursor and the settled ranges above
// it. With an empty what it is the prefix of all of them.
func ChannelKey(agent, channel, what string) []byte { return keys.Channel(agent, channel, what) }

// RepairedKey is set by a repair that may have lost whole logs, and deleted by whoever knows
// which logs the store should have, after RecreateLogs.
func RepairedKey() []byte { return keys.Repaired() }

// UncheckedTransactionsKey is set by every repair, which may have lost a transaction's marker or
// its coordinator's record of it. The node deletes it once no transaction hangs.
func UncheckedTransactionsKey() []byte { return keys.UncheckedTransactions() }

// CopiedKey is set by a restore, and deleted by whoever has checked the store against its cluster.
func CopiedKey() []byte { return keys.Copied() }

type (
	// TempMap is a temporary sorted map on disk, beside any Store.
	TempMap = badgerdb.TempMap
	// TempMapReader reads one.
	TempMapReader = badgerdb.TempMapReader
)

// TempMapReserveBytes must be free on the volume before each TempMap.Put.
const TempMapReserveBytes = badgerdb.TempMapReserveBytes

// NewTempMap returns an empty TempMap in dir, which it replaces.
func NewTempMap(dir string, encrypted bool) (*TempMap, error) {
	return badgerdb.NewTempMap(dir, encrypted)
}
