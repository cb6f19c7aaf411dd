package tiering

import (
	"fmt"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/tiered"
	"github.com/sluicehq/sluice/persistence/record"
)

// backupKey tells a partition's backups apart. A log with another key may have other records at
// the same offsets, and so is uploaded anew.
type backupKey struct {
	in         tiered.IncarnationID
	generation string
	created    record.Offset
	tiered     bool
}

// backupRange is the offsets that a backup has, if it is open.
type backupRange struct {
	key        backupKey
	open       bool
	start, end record.Offset
}

func (v *view) backupKey(ref partition.Ref) backupKey {
	key := backupKey{in: v.state.current().ID, generation: v.lineage.Current().ID, tiered: ref.Tier().Enabled()}
	if t, ok := v.TopicByID(ref.TopicID()); ok && int(ref.ID().Index) < len(t.Partitions) {
		key.created = t.Partitions[ref.ID().Index].Created
	}
	return key
}

// identity is that of tiered.Tier.OpenBackup.
func (k backupKey) identity() string {
	return fmt.Sprintf("%s %d %t", k.generation, k.created, k.tiered)
}

// backedUp describes the backup that v asks for.
func (j *job) backedUp(v *view) backupRange {
	key := v.backupKey(j.ref)
	if b := j.backupRange.Load(); b != nil && b.key == key {
		return *b
	}
	return backupRange{key: key}
}

func (j *job) backupBacklog(v *view, way route) backlog {
	d, tierEnd := j.demanded.Load(), record.Offset(0)
	if j.log.Enabled() {
		tierEnd = j.log.Next()
	}
	// At a stop, it takes what an open transaction or the copy lag keeps from the tier.
	heldBack := d.Final && way.tier && d.To > tierEnd && (way.delayed || tierEnd >= j.ref.LastStable())
	if !way.backup && !heldBack || j.log.Lost() {
		j.backupRange.Store(nil) // others may delete it now
		j.backups.reset()
		return backlog{}
	}
	b, end := j.backedUp(v), j.ref.HighWatermark()
	if !way.backup {
		end = min(end, d.To)
	}
	stored, replacing := max(b.end, tierEnd), b.open && j.backup.Replacing()
	return backlog{
		records:   stored < end || replacing,
		urgent:    !b.open || replacing || stored < d.To || stored < end && j.log.BytesFrom(stored) > j.objectBytes(),
		upkeep:    j.backupKeeps(b) > b.start,
		mayUpload: j.backups.due(), mayMaintain: j.backups.due() && b.open && !replacing,
	}
}

// backupKeeps is where a backup may begin.
func (j *job) backupKeeps(b backupRange) record.Offset {
	return min(max(j.demanded.Load().Keep, j.log.Head().End), b.end)
}

// tryBackup runs a step, or else opens the backup.
func (j *job) tryBackup(step func(backupRange) error) {
	b := j.backedUp(j.u.view())
	var err error
	if b.open {
		err = step(b)
	} else {
		j.backup, err = j.u.tier.OpenBackup(j.ctx, j.log.Partition(), b.key.identity(), j.log)
	}
	if j.backup == nil {
		j.backupRange.Store(nil)
	} else {
		j.backupRange.Store(&backupRange{b.key, true, j.backup.Head().Start, j.backup.Head().End})
	}
	if err != nil {
		j.schedule.backup.needSweep(time.Now())
	}
	j.conclude(&j.backups, b.key.in, err)
}

func (j *job) uploadBackup(backupRange) error {
	limit := j.objectBytes()
	return j.withBuffer(min(j.log.Size(), limit), func(buf []byte) error { // it may begin anew
		replaced, err := j.backup.Upload(j.ctx, limit, buf)
		if err != nil {
			return err
		}
		j.schedule.backup.uploaded(time.Now())
		if replaced {
			j.schedule.backup.sweepAt = time.Now()
		}
		return nil
	})
}

func (j *job) maintainBackup(b backupRange) error {
	if keep := j.backupKeeps(b); keep > b.start {
		return j.backup.Trim(j.ctx, keep)
	}
	began := time.Now()
	if err := j.backup.Sweep(j.ctx); err != nil {
		return err
	}
	j.schedule.backup.swept(began, false)
	return nil
}

// dropBackup deletes a backup that the tier has overtaken.
func (j *job) dropBackup() error {
	if j.backupRange.Load() != nil || routeOf(j.ref, j.u.view().BackedUp()).backup {
		return nil
	}
	return j.u.tier.DropBackup(j.ctx, j.log.Partition(), j.log.Next())
}
