package persistence

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/persistence/internal/check"
	"github.com/sluicehq/sluice/persistence/internal/reclaim"
	"github.com/sluicehq/sluice/persistence/internal/recovery"
	"github.com/sluicehq/sluice/persistence/internal/repair"
	"github.com/sluicehq/sluice/persistence/internal/restore"
)

// Check reads everything in the store in dir, every batch and its checksum,
// and changes nothing. The store must not be open.
func Check(dir string, o Options) (Report, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return Report{}, fmt.Errorf("check: %w", err)
	}
	if _, err := os.Stat(dir); err != nil {
		return Report{}, fmt.Errorf("check: %w; name a node's data directory", err)
	}
	o.Offline = true
	r, err := check.Run(func() *recovery.Loader { return newStore(dir, o).newLoader() })
	if err != nil {
		return r, fmt.Errorf("check %s: %w", dir, err)
	}
	return r, nil
}

// Repair goes on from a store that Open refuses. It keeps every batch that
// can be read, from Badger and from the segments, gives up the rest by name,
// and lets every log continue behind all offsets that were ever handed out.
// Without accept it changes nothing and answers what would be lost.
func Repair(dir string, accept bool, o Options) (Report, error) {
	r, err := Check(dir, o)
	if err != nil || len(r.Doubts) == 0 {
		return r, err
	}
	if !accept {
		return r, &ErrDamaged{Dir: dir, Doubts: r.Doubts}
	}
	dir, err = filepath.Abs(dir)
	if err != nil {
		return r, fmt.Errorf("repair: %w", err)
	}
	o.Offline = true
	s := newStore(dir, o)
	env := repair.Env{Loader: s.newLoader(), Queue: s.queue, Purger: s.purger, ResumeAfter: s.queue.resumeAfter, KeepReplicated: o.KeepReplicated, LostDisks: o.LostDisks}
	if r, err = repair.Run(env, r, s.open); err != nil {
		return r, fmt.Errorf("repair %s: %w", dir, err)
	}
	return r, s.Close()
}

// ReadAgentState reads a copy of the Badger in dir, and no events. It changes nothing and takes
// no lock, so it keeps no process from opening the store; it may fail if one does.
func ReadAgentState(dir, agent string, o Options) (*AgentState, error) {
	return check.ReadAgentState(newStore(dir, o).newLoader(), agent)
}

// RestoreOptions are the settings of a restore.
type RestoreOptions struct {
	Options
	// Extra are the files and folders beside the store's own that File may create.
	Extra []string
	// KeepOffsets continues every log where the snapshot ends, although those offsets may
	// have been assigned since. It is refused for a snapshot of a cluster member.
	KeepOffsets bool
	// Gaps, if set, returns how many offsets some logs of the new store skip, by their names. The
	// others get a gap that allows for any rate. It is not called with KeepOffsets.
	Gaps func(*Store) map[string]int64
	// Source is the Cipher of the store that the snapshot is of, if that is encrypted.
	// Options.Keys decides whether the new store is.
	Source *encryption.Cipher
}

// BeginRestore starts a restore into dir, which must be missing, empty, or hold only what
// an interrupted restore left. The same holds for o.Disks, over which the Raft logs are spread.
func BeginRestore(dir string, info SnapshotInfo, o RestoreOptions) (*Restore, error) {
	// Nothing else has written here, so there is no crash or reboot to recover from.
	o.SkipChild, o.BootID = true, "restore"
	o.Offline = false // it takes new disks into use
	return restore.Begin(dir, info, restore.Env{Options: o.withDefaults().forDir(), Extra: o.Extra, KeepOffsets: o.KeepOffsets, Source: o.Source, Open: o.openRestored})
}

func (o RestoreOptions) openRestored(dir string) (*restore.Store, error) {
	o.Offline, o.MinFree = true, 1
	s := newStore(dir, o.Options)
	s.dir.Restoring = true
	if err := s.open(nil); err != nil {
		return nil, err
	}
	reclaimed := mapLogs(s.catalogue, func(l *Log) *reclaim.Log { return l.reclaim })
	r := &restore.Store{Logs: s.catalogue.Indexes(), Queue: s.queue, Close: s.Close, Roll: func() error { return s.tender.RollRestored(reclaimed) }}
	if o.Gaps != nil {
		r.Gaps = func() map[string]int64 { return o.Gaps(s) }
	}
	return r, nil
}
