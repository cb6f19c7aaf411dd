package upload

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/tier/metadata"
	"github.com/sluicehq/sluice/runtime/internal/tier/peer"
	"github.com/sluicehq/sluice/runtime/internal/tier/retry"
)

// job is the tiering of one partition for one leader epoch. Its workers run at the same time.
//
// Locks are taken in this order: maintenance, writing or backingUp, mu. Only mu is never held during a request.
type job struct {
	env    *jobEnv
	ref    partition.Ref
	log    partition.TierLog
	epoch  int32
	ctx    context.Context
	cancel context.CancelFunc
	// firstEnd is the end of the log when the job began.
	firstEnd record.Offset
	began    time.Time
	running  [workerCount]atomic.Bool

	uploads, upkeep, sweeps, merges, backups retry.Step
	demanded                                 atomic.Pointer[peer.Demand] // never nil
	missing                                  atomic.Pointer[string]
	damage                                   atomic.Pointer[tierstore.Damage] // that of merger
	backupRange                              atomic.Pointer[backupRange]

	// maintenance keeps upkeep, sweeps and merges apart; see tierstore.Exclusive. It guards merger.
	maintenance sync.Mutex
	merger      tierstore.Merger
	// writing is held while a tierstore.Writer is in use, and backingUp while the backup is.
	writing, backingUp sync.Mutex
	// lastUpload has the manifest that the next upload extends, or is nil. checked is
	// tierstore.Writer.Checked of an earlier step. writing guards both.
	lastUpload *tierstore.Writer
	checked    bool
	// lastOpened is the only backup that may be changed. backingUp guards it.
	lastOpened *tierstore.Backup
	// unrefilled is what restore.Leader.RefillLost could not read. It belongs to the upload worker.
	unrefilled string

	mu           sync.Mutex // guards the rest
	schedule     schedule
	trimmed      trimResult
	smallUploads int64
	// uploadable is what the copy lag allowed at uploadableAt.
	uploadable         record.Offset
	uploadableAt       time.Time
	tierLag, backupLag lagTracker
}

func newJob(env *jobEnv, ref partition.Ref) *job {
	j := &job{env: env, ref: ref, log: ref.Tier(), epoch: ref.LeaderEpoch(), firstEnd: ref.LogEnd(), began: time.Now()}
	j.ctx, j.cancel = context.WithCancel(env.run.Ctx)
	j.demanded.Store(&peer.Demand{})
	j.uploads.Work = env.run.Work("uploading " + ref.ID().String())
	j.upkeep.Work = env.run.Work("maintaining the objects of " + ref.ID().String())
	j.sweeps.Work = env.run.Work("checking the objects of " + ref.ID().String())
	j.merges.Work = env.run.Work("merging the objects of " + ref.ID().String())
	j.backups.Work = env.run.Work("backing up " + ref.ID().String())
	return j
}

// update runs change under mu.
func (j *job) update(change func()) {
	j.mu.Lock()
	defer j.mu.Unlock()
	change()
}

func (j *job) resetFailures() {
	for _, r := range [...]*retry.Step{&j.uploads, &j.upkeep, &j.sweeps, &j.merges, &j.backups} {
		r.Reset()
	}
}

// current reports that the job's leader epoch lasts, and cancels the job if not.
func (j *job) current() bool {
	if !j.ref.Leading() || j.ref.LeaderEpoch() != j.epoch {
		j.cancel()
	}
	return j.ctx.Err() == nil
}

// perform runs a step.
func (j *job) perform(step action) {
	switch step {
	case refillLog:
		j.tryRefill(j.env.Cluster.View())
	case checkBackup:
		j.tryCheckBackup(j.env.Cluster.View())
	case continueLog:
		j.try(&j.upkeep, j.continueLog)
	case uploadTier:
		j.uploadIfAllowed()
	case uploadBackup:
		j.tryBackup(&j.backups, j.uploadBackup)
	case openBackup:
		j.tryBackup(&j.backups, j.openBackup)
	case switchOff:
		j.try(&j.upkeep, j.switchOff)
	case trimTier:
		j.try(&j.upkeep, j.trim)
	case trimBackup:
		j.tryBackup(&j.upkeep, j.trimBackup)
	case sweepTier:
		j.try(&j.sweeps, j.sweep)
	case mergeTier:
		j.try(&j.merges, j.merge)
	case sweepBackup:
		j.tryBackup(&j.sweeps, j.sweepBackup)
	}
}

func (j *job) suspended(v *metadata.View) bool {
	return v.Paused() || j.env.halted.Load() || v.Order != nil && v.Restoring(j.ref.TopicID())
}

// situation is called with mu held. It also brings the lag up to date.
func (j *job) situation() (is situation) {
	v, head := j.env.Cluster.View(), j.log.Head()
	if j.suspended(v) {
		j.resetFailures()
		j.tierLag, j.backupLag = lagTracker{}, lagTracker{}
		return is
	}
	if head.Refilling {
		return situation{refilling: true, mayUpkeep: j.upkeep.Due()}
	}
	is = situation{
		writable: v.State.Current().ID != 0 && j.env.Guard.Writable(v), verified: j.env.Guard.Verified(v), wait: j.wait(),
		orphans: orphanCauses{owned: len(v.Owned), drops: j.env.Tier.DeleteDrops()},
		lost:    j.log.Lost(), branched: v.Branched(), switchedOff: !j.log.Enabled() && head.Manifest != (tierstore.FileID{}),
		repaired: j.log.Repaired().CheckDue(), mayUpkeep: j.upkeep.Due(), maySweep: j.sweeps.Due(),
		mayMerge: !head.Empty() && j.merges.Due(), changes: j.tierChanges(),
	}
	way := routeOf(j.ref, v.BackedUp())
	is.tier = j.tierBacklog(way, j.ref.LastStable())
	is.backup, is.backupUnopened = j.backupBacklog(v, way)
	if !is.tier.records {
		j.uploads.Reset()
	}
	return is
}

func (j *job) wait() time.Duration {
	if !j.log.Enabled() { // a backup frees no disk
		return uploadWait(j.ref.ID().Topic, j.env.Interval, 0, false)
	}
	return uploadWait(j.ref.ID().Topic, j.env.Interval, j.ref.Config().SegmentAge, j.env.diskFull.Load())
}

func (j *job) objectBytes() int64 {
	return max(min(j.ref.Config().SegmentBytes, tierstore.MaxObjectBytes, j.env.UploadBytes), tierstore.MinObjectBytes)
}

// withBuffer lends the memory for an object of so many bytes.
func (j *job) withBuffer(size int64, build func([]byte) error) error {
	if err := j.env.memory.Acquire(j.ctx, size); err != nil {
		return err
	}
	defer j.env.memory.Release(size)
	buf := record.GetBuffer(int(size + size/16))
	defer record.PutBuffer(buf)
	return build(buf)
}

// demand is called with the uploader's lock held.
func (j *job) demand(d peer.Demand) {
	was := j.demanded.Load()
	if d.To <= was.To {
		d.To, d.Final = was.To, d.Final || was.Final
	}
	d.Keep = max(d.Keep, was.Keep)
	j.demanded.Store(&d)
}

// report adds what only the job knows.
func (j *job) report(v *metadata.View, r *peer.LeaderReport) {
	if b := j.backedUp(v); b.open() {
		r.Stored, r.BackupStart = max(r.Stored, b.end), b.start
	}
	if err := cmp.Or(j.uploads.Err(), j.backups.Err()); err != nil {
		r.Failure = err.Error()
	} else if !j.env.Guard.Verified(v) {
		r.Failure = "its leader has not found the cluster in the tier"
	}
}

// conclude acts on the result of a step in an incarnation.
func (j *job) conclude(r *retry.Step, in tierstore.IncarnationID, err error) {
	switch {
	case errors.Is(err, partition.ErrNotLeader), errors.Is(err, partition.ErrInterrupted):
		j.cancel()
	case errors.Is(err, tierstore.ErrReplaced): // the step stays due
		err = nil
	case errors.Is(err, tierstore.ErrForked):
		err = errors.Join(err, j.fork(in))
	}
	r.Note(j.ctx, err, j.env.Log, j.ref.ID().String())
}

// fork keeps the records of an incarnation that the log cannot take.
func (j *job) fork(in tierstore.IncarnationID) error {
	j.env.Log.Error("the tier has records that the partition's log has lost; the cluster stops deleting what is there", "partition", j.ref.ID(), "source", in)
	return j.env.Guard.Fork(j.ctx, in, metadata.RecordsOf(j.ref.ID().Topic, in))
}
