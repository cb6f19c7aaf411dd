package upload

import (
	"context"
	"fmt"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/tier/metadata"
	"github.com/sluicehq/sluice/runtime/internal/tier/retry"
)

// backupKey tells a partition's backups apart. A log with another key may have other records at
// the same offsets, and so is uploaded again.
type backupKey struct {
	in         tierstore.IncarnationID
	generation string
	created    record.Offset
	tiered     bool
}

// backupRange is the state of a backup after its last step.
type backupRange struct {
	key        backupKey
	backup     *tierstore.Backup // nil until it is open
	replacing  bool
	start, end record.Offset
}

func (b backupRange) open() bool { return b.backup != nil }

func backupKeyOf(v *metadata.View, ref partition.Ref) backupKey {
	key := backupKey{in: v.State.Current().ID, generation: v.Lineage.Current().ID, tiered: ref.Tier().Enabled()}
	if t, ok := v.TopicByID(ref.TopicID()); ok && int(ref.ID().Index) < len(t.Partitions) {
		key.created = t.Partitions[ref.ID().Index].Created
	}
	return key
}

// identity is that of tierstore.Tier.OpenBackup.
func (k backupKey) identity() string {
	return fmt.Sprintf("%s %d %t", k.generation, k.created, k.tiered)
}

// backedUp describes the backup that v asks for.
func (j *job) backedUp(v *metadata.View) backupRange {
	key := backupKeyOf(v, j.ref)
	if b := j.backupRange.Load(); b != nil && b.key == key {
		return *b
	}
	return backupRange{key: key}
}

// backupBacklog is called with mu held.
func (j *job) backupBacklog(v *metadata.View, way route) (_ backlog, unopened bool) {
	d, tierEnd := j.demanded.Load(), record.Offset(0)
	if j.log.Enabled() {
		tierEnd = j.log.Next()
	}
	// At a stop, it takes what an open transaction or the copy lag keeps from the tier.
	heldBack := d.Final && way.tier && d.To > tierEnd && (way.delayed || tierEnd >= j.ref.LastStable())
	if !way.backup && !heldBack || j.log.Lost() {
		j.backupRange.Store(nil) // others may delete it now
		j.backups.Reset()
		j.backupLag = lagTracker{}
		return backlog{}, false
	}
	b, end := j.backedUp(v), j.ref.HighWatermark()
	if !way.backup {
		end = min(end, d.To)
	}
	stored := max(b.end, tierEnd)
	unopened = !b.open() && stored < end
	if !b.open() { // only the later records are known to wait
		stored = max(stored, j.firstEnd)
	}
	j.backupLag.observe(stored, end, time.Now(), j.arrivedAt)
	return backlog{
		records:   stored < end || b.replacing,
		urgent:    !b.open() || b.replacing || stored < d.To || stored < end && j.log.BytesFrom(stored) > j.objectBytes(),
		since:     j.backupLag.since,
		trim:      j.backupKeeps(b) > b.start,
		mayUpload: j.backups.Due(), mayMaintain: b.open() && !b.replacing,
	}, unopened
}

// backupKeeps is where a backup may begin.
func (j *job) backupKeeps(b backupRange) record.Offset {
	return min(max(j.demanded.Load().Keep, j.log.Head().End), b.end)
}

// backupLog ends a backup's step once the job is suspended. A sweep that went on would delete what
// a stopping node uploads by itself.
type backupLog struct {
	partition.TierLog
	job *job
}

func (l backupLog) Confirm(ctx context.Context) (tierstore.Leader, error) {
	if l.job.suspended(l.job.env.Cluster.View()) {
		return tierstore.Leader{}, retry.ErrPaused
	}
	return l.TierLog.Confirm(ctx)
}

// tryBackup runs a step on the backup.
func (j *job) tryBackup(r *retry.Step, step func(backupRange) error) {
	b := j.backedUp(j.env.Cluster.View())
	err := step(b)
	if b.open() {
		j.refreshBackupRange(b.backup)
	}
	if err != nil {
		j.needSweep(&j.schedule.backup)
	}
	j.conclude(r, b.key.in, err)
}

func rangeOf(key backupKey, backup *tierstore.Backup) *backupRange {
	return &backupRange{key: key, backup: backup, replacing: backup.Replacing(), start: backup.Head().Start, end: backup.Head().End}
}

// refreshBackupRange does nothing if the job has let go of the backup.
func (j *job) refreshBackupRange(backup *tierstore.Backup) {
	j.backingUp.Lock()
	defer j.backingUp.Unlock()
	if was := j.backupRange.Load(); was != nil && was.backup == backup {
		j.backupRange.CompareAndSwap(was, rangeOf(was.key, backup))
	}
}

func (j *job) openBackup(b backupRange) error {
	j.backingUp.Lock()
	defer j.backingUp.Unlock()
	if j.backedUp(j.env.Cluster.View()).open() { // by the other worker
		return nil
	}
	if j.lastOpened != nil {
		j.lastOpened.Close()
	}
	j.backupRange.Store(nil)
	backup, err := j.env.Tier.OpenBackup(j.ctx, j.log.Partition(), b.key.identity(), backupLog{j.log, j})
	if err == nil {
		j.lastOpened = backup
		j.backupRange.Store(rangeOf(b.key, backup))
	}
	return err
}

func (j *job) uploadBackup(b backupRange) error {
	if !b.open() { // new records do not wait for the backups of idle partitions
		return j.openBackup(b)
	}
	j.backingUp.Lock()
	defer j.backingUp.Unlock()
	if b.backup != j.lastOpened {
		return tierstore.ErrReplaced
	}
	limit := j.objectBytes()
	return j.withBuffer(min(j.log.Size(), limit), func(buf []byte) error { // it may start over
		replaced, err := b.backup.Upload(j.ctx, limit, buf)
		if err != nil {
			return err
		}
		j.update(func() {
			j.schedule.backup.uploaded(time.Now())
			if replaced {
				j.schedule.backup.sweepNow(time.Now())
			}
		})
		return nil
	})
}

func (j *job) trimBackup(b backupRange) error {
	if keep := j.backupKeeps(b); keep > b.start {
		return b.backup.Trim(j.ctx, &j.backingUp, keep)
	}
	return nil
}

func (j *job) sweepBackup(b backupRange) error {
	if !b.open() {
		return nil
	}
	began := time.Now()
	found, err := b.backup.Sweep(j.ctx, &j.backingUp)
	j.noteSweep(&j.schedule.backup, began, found, err)
	return err
}

// dropBackup deletes a backup that the tier has overtaken.
func (j *job) dropBackup() error {
	j.backingUp.Lock()
	defer j.backingUp.Unlock()
	if j.backupRange.Load() != nil || routeOf(j.ref, j.env.Cluster.View().BackedUp()).backup {
		return nil
	}
	return j.env.Tier.DropBackup(j.ctx, j.log.Partition(), j.log.Next())
}
