package tiering

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/tiered"
	"github.com/sluicehq/sluice/persistence/record"
)

// job is the tiering of one partition for one leader epoch. Its plain fields belong to work while that runs, else to pass.
type job struct {
	u       *uploader
	ref     partition.Ref
	log     partition.TierLog
	epoch   int32
	ctx     context.Context
	cancel  context.CancelFunc
	running atomic.Bool

	uploads, upkeep, backups retry
	demanded                 atomic.Pointer[demand] // never nil
	pendingSince             atomic.Pointer[time.Time]
	missing                  atomic.Pointer[string]
	backupRange              atomic.Pointer[backupRange]

	schedule schedule
	start    record.Offset // of the tier, at the last trim
	oldest   tiered.Extent
	backup   *tiered.Backup // that of backupRange
	// lastUpload has the manifest that the next upload extends, or is nil.
	lastUpload *tiered.Writer
	// unrefilled is what refillLost could not read.
	unrefilled string
}

// current reports that the job's leader epoch lasts, and cancels the job if not.
func (j *job) current() bool {
	if !j.ref.Leading() || j.ref.LeaderEpoch() != j.epoch {
		j.cancel()
	}
	return j.ctx.Err() == nil
}

// poll starts work if a step is due, and reports whether there is any now or soon.
func (j *job) poll() (busy bool) {
	if !j.running.Load() && j.next() != nil {
		j.running.Store(true)
		j.u.run.Start(j.work)
	}
	return j.running.Load() || j.pendingSince.Load() != nil
}

func (j *job) work() {
	defer j.running.Store(false)
	for j.u.run.Proceed() && j.u.slots.Acquire(j.ctx, 1) == nil {
		step := j.next()
		if step != nil {
			step()
		}
		if j.u.slots.Release(1); step == nil {
			return
		}
	}
}

// next returns the step that is due, or nil.
func (j *job) next() func() {
	if j.log.Head().Refilling {
		v := j.u.view()
		if j.suspended(v) || !j.upkeep.due() {
			return nil
		}
		return func() { j.tryRefill(v) }
	}
	step := j.schedule.step(j.situation(), time.Now())
	if since := cmp.Or(j.schedule.tier.pendingSince, j.schedule.backup.pendingSince); since.IsZero() {
		j.pendingSince.Store(nil)
	} else {
		j.pendingSince.Store(new(since))
	}
	switch step {
	case switchOff:
		return func() { j.try(&j.upkeep, j.switchOff) }
	case maintainTier:
		return func() { j.try(&j.upkeep, j.maintain) }
	case uploadTier:
		return j.uploadIfAllowed
	case uploadBackup:
		return func() { j.tryBackup(j.uploadBackup) }
	case maintainBackup:
		return func() { j.tryBackup(j.maintainBackup) }
	}
	return nil
}

func (j *job) suspended(v *view) bool {
	return v.paused() || j.u.halted.Load() || v.order != nil && v.restoring(j.ref.TopicID())
}

func (j *job) situation() (is situation) {
	v, head := j.u.view(), j.log.Head()
	if j.suspended(v) {
		j.uploads.reset()
		j.upkeep.reset()
		j.backups.reset()
		return is
	}
	in := uint64(v.state.current().ID)
	is = situation{
		writable: in != 0 && in == j.u.writable.Load(), verified: in == j.u.verified.Load(), owned: len(v.owned), wait: j.wait(),
		hasTier: head.Lineage != 0, switchedOff: !j.log.Enabled() && head.Manifest != (tiered.FileID{}),
	}
	way := routeOf(j.ref, v.BackedUp())
	is.tier = j.tierBacklog(way, j.ref.LastStable())
	is.backup = j.backupBacklog(v, way)
	if !is.tier.records {
		j.uploads.reset()
	}
	return is
}

func (j *job) wait() time.Duration {
	if !j.log.Enabled() { // a backup frees no disk
		return uploadWait(j.ref.ID().Topic, j.u.Interval, 0, false)
	}
	return uploadWait(j.ref.ID().Topic, j.u.Interval, j.ref.Config().SegmentAge, j.u.diskFull.Load())
}

func (j *job) objectBytes() int64 {
	return max(min(j.ref.Config().SegmentBytes, tiered.MaxObjectBytes, j.u.UploadBytes), minObjectBytes)
}

// withBuffer lends the memory for an object of so many bytes.
func (j *job) withBuffer(size int64, build func([]byte) error) error {
	if err := j.u.memory.Acquire(j.ctx, size); err != nil {
		return err
	}
	defer j.u.memory.Release(size)
	buf := record.GetBuffer(int(size + size/16))
	defer record.PutBuffer(buf)
	return build(buf)
}

// demand is called with the uploader's lock held.
func (j *job) demand(d demand) {
	was := j.demanded.Load()
	if d.To <= was.To {
		d.To, d.Final = was.To, d.Final || was.Final
	}
	d.Keep = max(d.Keep, was.Keep)
	j.demanded.Store(&d)
}

// report adds what only the job knows.
func (j *job) report(v *view, r *leaderReport) {
	if b := j.backedUp(v); b.open {
		r.Stored, r.BackupStart = max(r.Stored, b.end), b.start
	}
	if err := cmp.Or(j.uploads.err(), j.backups.err()); err != nil {
		r.Failure = err.Error()
	} else if j.u.verified.Load() != uint64(v.state.current().ID) {
		r.Failure = "its leader has not found the cluster in the store"
	}
}

// conclude acts on the result of a step in an incarnation.
func (j *job) conclude(r *retry, in tiered.IncarnationID, err error) {
	switch {
	case errors.Is(err, partition.ErrNotLeader), errors.Is(err, partition.ErrInterrupted):
		j.cancel()
	case errors.Is(err, tiered.ErrForked):
		j.u.Log.Error("the store has records that the partition's log has lost; the cluster stops deleting what is there", "partition", j.ref.ID(), "source", in)
		err = errors.Join(err, j.u.fork(j.ctx, in, recordsOf(j.ref.ID().Topic, in)))
	}
	r.note(j.ctx, err, j.u.Log, j.ref.ID().String())
}
