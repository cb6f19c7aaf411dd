package partition

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// discarded is why the empty log is unclean that replaces one with the mark persistence.KeyUnchecked.
const discarded = "repaired: it is refilled from the tier"

// A repair of the store leaves gaps in a partition's only replica, and the backup in the tier may have
// their records. Consumers would skip them, so a log with the repair's mark serves nobody until its
// leader has asked the tier. A Raft log takes no batches in its middle: the leader adds its newer
// records to the backup, discards the log, and refills it as after tierstate.Heads.BeginRefill.
//
// The mark passes to the empty log, and goes only when the backup has nothing that the log lacks. So
// any of these steps can be repeated after a crash.

func repairMarkKey(log *persistence.Log) []byte {
	return log.StateKey(persistence.KeyConfState, persistence.KeyUnchecked)
}

// MarkRepaired returns the write that has the log of an only replica compared with its backup.
func MarkRepaired(log *persistence.Log) *persistence.Write {
	return &persistence.Write{Sets: []persistence.KV{{Key: repairMarkKey(log), Value: []byte{1}}}}
}

// MarkedRepaired reports whether log still has the mark of MarkRepaired.
func MarkedRepaired(log *persistence.Log) (bool, error) {
	_, marked, err := log.Get(repairMarkKey(log))
	return marked, err
}

// loadRepairMark runs before the replica is opened.
func (a *Actor) loadRepairMark(log *persistence.Log) error {
	marked, err := MarkedRepaired(log)
	if err != nil {
		return err
	}
	a.tier.RepairMarked.Store(marked)
	a.tier.RepairHeld.Store(marked && a.InStore != nil && a.InStore() && a.only())
	why, err := log.Unclean()
	if why != discarded {
		return err
	}
	return a.Store.Do(replica.Unmark(log)) // there is no other replica to wait for
}

// RepairedLog is a replica that may have a repair's mark. Unlike a TierLog, it can be read while it serves nobody.
type RepairedLog struct{ TierLog }

// Repaired returns the replica's RepairedLog.
func (l TierLog) Repaired() RepairedLog { return RepairedLog{l} }

// Marked reports that the tier may have what a repair has dropped from the log.
func (l RepairedLog) Marked() bool { return l.ref.p.Tier != nil && l.ref.p.tier.RepairMarked.Load() }

// CheckDue reports that the partition waits for nothing but Unmark or Discard.
func (l RepairedLog) CheckDue() bool {
	return l.ref.p.tier.AwaitsBackupCheck() && !l.ref.p.tier.AwaitsHead()
}

// Read implements tierstore.Log.
func (l RepairedLog) Read(from, to record.Offset, limit int, buf []byte) ([]byte, error) {
	return l.ref.readCommitted(from, to, limit, buf, nil, true)
}

// Has implements tierstore.BackupLog.
func (l RepairedLog) Has(id tierstore.BatchID) (bool, error) {
	if id.End <= l.Next() {
		return true, nil
	}
	return id.In(l.Read, l.ref.HighWatermark(), l.ref.Config().Compact || l.ref.p.log.Load().Rewritten() > 0)
}

// Unmark lets the partition serve what it has.
func (l RepairedLog) Unmark() error {
	p := l.ref.p
	if err := p.Store.Do(&persistence.Write{Deletes: [][]byte{repairMarkKey(p.log.Load())}}); err != nil {
		return err
	}
	p.tier.RepairMarked.Store(false)
	p.tier.RepairHeld.Store(false)
	return nil
}

// ErrNotAlone refuses to discard a log that other replicas are copying.
var ErrNotAlone = errors.New("the partition has got other replicas")

// Discard restarts the replica with an empty log. The tier must have all its records, which end at end.
func (l RepairedLog) Discard(ctx context.Context, end record.Offset) error {
	p := l.ref.p
	start := binary.BigEndian.AppendUint64(nil, uint64(l.ref.LogStart()))
	if err := p.Store.Do(&persistence.Write{Sets: []persistence.KV{{Key: repairMarkKey(p.log.Load()), Value: start}}}); err != nil {
		return err
	}
	_, err := askActor(ctx, l.ref, func(a *Actor, done func(struct{}, error)) {
		switch {
		case !a.core.view.Leading || a.core.view.Next != end || !a.tier.AwaitsBackupCheck():
			done(struct{}{}, fmt.Errorf("%s: %w", a.ID, ErrNotLeader))
		case !a.core.member.Alone():
			done(struct{}{}, ErrNotAlone)
		default:
			a.restartEmpty(discarded)
			done(struct{}{}, nil)
		}
	})
	return err
}

// DiscardedStart is where the log began that Discard has replaced, or 0. The backup may begin earlier.
func (l RepairedLog) DiscardedStart() (record.Offset, error) {
	log := l.ref.p.log.Load()
	value, _, err := log.Get(repairMarkKey(log))
	if len(value) != 8 {
		return 0, err
	}
	return record.Offset(binary.BigEndian.Uint64(value)), nil
}
