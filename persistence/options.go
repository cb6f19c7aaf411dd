package persistence

import (
	"fmt"
	"log/slog"
	"os"
	"syscall"

	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/persistence/internal/badgerdb"
	"github.com/sluicehq/sluice/persistence/internal/datadir"
	"github.com/sluicehq/sluice/persistence/internal/durability"
	"github.com/sluicehq/sluice/persistence/internal/migrate"
	"github.com/sluicehq/sluice/persistence/segment"
)

// Options of a store. The zero value is what production uses.
type Options struct {
	Flush Policy // of logs that name none; zero: Always
	// Threshold is in bytes: larger payloads go into segments, and so do those
	// behind twice as much of the same log that is still on its way. 0: 16 KiB.
	Threshold    int
	SegmentBytes int64 // 0: 128 MiB
	SyncWorkers  int   // segments synced at the same time on one disk; 0: 64
	OpenFiles    int   // segments kept open; 0: a sixteenth of the limit of open files, from 256 to 4,096
	// MinFree is how much of the volume must stay free for writes to be
	// taken. 0: 500 MiB as Flume has it, less on a small volume.
	MinFree int64
	// Disks are up to 128 more directories for the segments of Raft logs. MinFree applies to each.
	// With Offline, none means those of the last start.
	Disks []string
	// MainDiskLogs are the names of Raft logs that stay beside Badger, as all other logs do.
	MainDiskLogs []string
	// Keys encrypt a new store, and are needed to open it again. With keys an existing
	// store without encryption is refused.
	Keys *encryption.Keyring

	Log *slog.Logger
	// Fatal is told the one error that stops the store for good. The default
	// prints it and ends the process with exit code 74: a store that failed to
	// write is never asked to go on.
	Fatal  func(error)
	Faults Faults // nil in production
	// KeepReplicated has Repair leave unreadable batches in a log that has other replicas, for
	// the running node to replace. Otherwise such a log is truncated at the first of them, and the
	// batches behind it may be the last good copies.
	KeepReplicated bool
	// LostDisks are the offline data disks whose records Repair may discard. It refuses to run without any
	// other that a log needs, unless one absent disk is all the damage.
	LostDisks []string
	// Progress is told how many bytes each step of Check and Repair has read, beginning with 0.
	// total is an estimate.
	Progress func(step string, done, total int64)
	// Verified is given each intact batch that Check and Repair verify, until it returns. It may be nil.
	Verified func(log string, batch []byte)
	// Offline is for a command that opens the store of a stopped node. Nothing is packed or purged.
	Offline bool
	// KeepFormat is for an Offline caller that only reads. The store is not migrated, unless its crash
	// recovery has to write what its format does not allow.
	KeepFormat bool
	// Migrations follow the store's own steps. An Open without them leaves them to a later one.
	Migrations []Migration
	// SkipChild opens Badger in this process even after an unclean stop.
	SkipChild bool
	// BootID names the run of the machine; empty: the kernel's.
	BootID string
}

// Migration is a step that converts what a user of the store keeps in it; see persistence/internal/migrate.
type Migration struct {
	Name string
	// Run returns when its changes are durable. It must be idempotent.
	Run func(*Store, MigrationProgress) error
}

// MigrationProgress is told how much of a Migration is done.
type MigrationProgress = migrate.Progress

// Faults is asked before everything that changes the disk, with the names of
// the steps below and in persistence/segment.
type Faults = segment.Faults

// The steps of the store besides those of its segments.
const (
	OpCommit  = badgerdb.OpCommit
	OpWitness = durability.OpCheckpoint
	OpKeys    = datadir.OpKeys // replaces one of the files with the data keys
)

const (
	lazyBytes       = 1 << 20 // of changes per transaction under a lazy policy
	lazySyncBytes   = 64 << 20
	groupWrites     = 4 // direct ones before one sync
	thresholdNormal = 16 << 10
	// recordlessInline is up to which size the data of a raft entry without records
	// is stored in its entry from the start. layout.EntryBytes accounts for it.
	recordlessInline = 128
)

func (o Options) withDefaults() Options {
	if o.Flush == (Policy{}) {
		o.Flush = Always
	}
	if o.Threshold == 0 {
		o.Threshold = thresholdNormal
	}
	if o.SegmentBytes == 0 {
		o.SegmentBytes = 128 << 20
	}
	if o.SyncWorkers == 0 {
		o.SyncWorkers = 64
	}
	if o.OpenFiles == 0 {
		var limit syscall.Rlimit
		_ = syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) // 0 gives the least
		o.OpenFiles = int(min(max(limit.Cur/16, 256), 4096))
	}
	if o.Log == nil {
		o.Log = slog.Default()
	}
	if o.Fatal == nil {
		o.Fatal = func(err error) {
			fmt.Fprintln(os.Stderr, "sluice: the store stopped:", err)
			os.Exit(74)
		}
	}
	return o
}

// LogOptions of one log.
type LogOptions struct {
	Flush Policy // zero: the store's
	// State are key prefixes: the values below them are part of the log. A
	// state frame carries them, and under a lazy policy they reach the disk in
	// order with its batches.
	State [][]byte
	// Raft: the appends are raft entries; see raft.go.
	Raft bool
	// Unclean: a raft log that is made now is marked so from its beginning: what its
	// member has promised once was in another one.
	Unclean bool
}

func (o Options) forDir() datadir.Options {
	return datadir.Options{
		Log: o.Log, Faults: o.Faults, Keys: o.Keys, Progress: o.Progress, Verified: o.Verified, SegmentBytes: o.SegmentBytes,
		OpenFiles: o.OpenFiles, Offline: o.Offline, SkipChild: o.SkipChild, BootID: o.BootID,
		DataDisks: o.Disks, MainDiskLogs: o.MainDiskLogs, MinFree: o.MinFree,
	}
}
