package tiering

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/service"
	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/internal/tiered"
	"github.com/sluicehq/sluice/persistence/record"
)

const (
	// parallelPartitions is how many partitions of a node work on the store at once.
	parallelPartitions = 16
	minObjectBytes     = 1 << 20
	// copyLagCheck is how often a partition that remote.copy.lag.* holds back is looked at.
	copyLagCheck = 2 * time.Second
	// The more partitions a node has, the less often it looks at those that had no work.
	scanPausePerPartition, scanPauseMax = 500 * time.Microsecond, 5 * time.Second
)

// lateWrites is how long after a failure, an election or a deletion a request may still reach the store.
var lateWrites = period.Wait(time.Minute, 15*time.Second)

// uploader finds the partitions that have work in the store. Finding none costs no request, and wakes no Raft group.
type uploader struct {
	*env
	run           *service.Run
	slots, memory *semaphore.Weighted
	diskFull      atomic.Bool
	// busy are the jobs that had work at the last scan. These two belong to pass.
	busy   []*job
	scanAt time.Time

	mu   sync.Mutex
	jobs map[partition.Ref]*job
}

func newUploader(e *env, run *service.Run) *uploader {
	return &uploader{env: e, run: run, slots: semaphore.NewWeighted(parallelPartitions), memory: semaphore.NewWeighted(e.UploadBytes), jobs: map[partition.Ref]*job{}}
}

func (u *uploader) pass() {
	u.diskFull.Store(u.Disk.Writable() != nil)
	if !time.Now().Before(u.scanAt) {
		u.scan()
		return
	}
	for _, j := range u.busy {
		if j.current() {
			j.poll()
		}
	}
}

// scan looks at every partition.
func (u *uploader) scan() {
	u.mu.Lock()
	defer u.mu.Unlock()
	for ref, j := range u.jobs {
		if !j.current() && !j.running.Load() { // a partition never has two writers
			j.uploads.reset()
			j.upkeep.reset()
			delete(u.jobs, ref)
		}
	}
	u.busy = nil
	var pause time.Duration
	u.Broker().Partitions(func(ref partition.Ref) {
		pause += scanPausePerPartition
		if !ref.Leading() || !ref.Tier().Enabled() && ref.Tier().Head().Lineage == 0 {
			return
		}
		j := u.jobs[ref]
		if j == nil {
			j = &job{u: u, ref: ref, log: ref.Tier(), epoch: ref.LeaderEpoch()}
			j.ctx, j.cancel = context.WithCancel(u.run.Ctx)
			j.uploads.work = u.run.Work("uploading " + ref.ID().String())
			j.upkeep.work = u.run.Work("maintaining the objects of " + ref.ID().String())
			u.jobs[ref] = j
		}
		if j.poll() {
			u.busy = append(u.busy, j)
		}
	})
	u.scanAt = time.Now().Add(min(pause, scanPauseMax))
}

// describe adds to s; of many partitions with a problem, it names one.
func (u *uploader) describe(s *TierStatus) {
	u.mu.Lock()
	defer u.mu.Unlock()
	var missing, offline int
	var loss, waiting string
	for ref, j := range u.jobs {
		if since := j.pendingSince.Load(); since != nil {
			s.LagSeconds = max(s.LagSeconds, time.Since(*since).Seconds())
		}
		if cmp.Or(j.uploads.err(), j.upkeep.err()) != nil {
			s.Failing++
		}
		if j.log.Lost() {
			offline, waiting = offline+1, max(waiting, ref.ID().String())
		}
		if text := j.missing.Load(); text != nil {
			missing, loss = missing+1, max(loss, ref.ID().String()+": "+*text)
		}
	}
	if offline > 0 {
		s.Unreadable = true
		s.warn("%s has lost its log, and is offline until the store answers (partitions: %d)", waiting, offline)
	}
	if missing > 0 {
		s.Unreadable = true
		s.warn("the tier has lost records (partitions: %d); %s (docs/kafka/tiered-storage.md#when-the-store-fails)", missing, loss)
	}
}

// job is the tiering of one partition for one leader epoch. Its plain fields belong to work while that runs, else to pass.
type job struct {
	u       *uploader
	ref     partition.Ref
	log     partition.TierLog
	epoch   int32
	ctx     context.Context
	cancel  context.CancelFunc
	running atomic.Bool

	uploads, upkeep retry
	pendingSince    atomic.Pointer[time.Time]
	missing         atomic.Pointer[string]

	start  record.Offset // of the tier, at the last trim
	oldest tiered.Extent
	// sweepAt is zero if no sweep is needed. Another follows one that comes before settledAt.
	sweepAt, settledAt time.Time
	owned              int // incarnations, when that was last decided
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
	uploadDue, incarnations := j.uploadDue(), j.u.tier.Settings().Incarnations
	if len(incarnations) == 0 || uint64(incarnations[0].ID) != j.u.writable.Load() {
		return nil
	}
	owned := 0
	for _, in := range incarnations {
		if in.Owned {
			owned++
		}
	}
	if owned != j.owned { // a new leader, or a take-over
		if j.owned = owned; j.log.Head().Lineage != 0 {
			j.needSweep()
		}
	}
	switch {
	case j.upkeep.due() && !j.log.Enabled() && j.log.Head().Manifest != (tiered.FileID{}):
		return func() { j.try(&j.upkeep, j.switchOff) }
	case uint64(incarnations[0].ID) != j.u.verified.Load():
	case j.upkeep.due() && (j.log.Lost() || j.trimDue() || j.sweepDue()):
		return func() { j.try(&j.upkeep, j.maintain) }
	case j.uploads.due() && uploadDue && j.log.Uploads().Open():
		return j.uploadIfAllowed
	}
	return nil
}

func (j *job) needSweep() { j.sweepAt, j.settledAt = time.Now(), time.Now().Add(lateWrites) }

func (j *job) sweepDue() bool { return !j.sweepAt.IsZero() && !time.Now().Before(j.sweepAt) }

func (j *job) trimDue() bool {
	h := j.log.Head()
	return h.Bytes > 0 && (h.Start > j.start || j.oldest.Bytes == 0 || j.log.Retention(time.Now()).Expires(j.oldest, h.Bytes))
}

func (j *job) objectBytes() int64 {
	return max(min(j.ref.Config().SegmentBytes, tiered.MaxObjectBytes, j.u.UploadBytes), minObjectBytes)
}

func (j *job) uploadDue() bool {
	if !j.log.Enabled() || j.log.Next() >= j.ref.LastStable() || j.ref.Config().Tiering.CopyDisabled {
		j.pendingSince.Store(nil)
		j.uploads.reset()
		return false
	}
	if j.pendingSince.Load() == nil {
		j.pendingSince.Store(new(time.Now()))
	}
	return j.worthAnObject(j.ref.LastStable())
}

// worthAnObject reports whether the records below to fill an object, or must not wait for that.
func (j *job) worthAnObject(to record.Offset) bool {
	wait := j.u.Interval
	if age := j.ref.Config().SegmentAge; age > 0 {
		wait = min(wait, max(age, time.Second))
	}
	if j.u.diskFull.Load() {
		wait = time.Second
	}
	return time.Since(*j.pendingSince.Load()) >= wait || j.log.PendingBytes(to) > j.objectBytes()
}

// try runs a step with a new Writer.
func (j *job) try(r *retry, step func(*tiered.Writer) error) {
	current := j.u.tier.Settings().Incarnations[0].ID
	w, err := j.writer()
	if err == nil {
		err = step(w)
	}
	if err != nil {
		j.needSweep()
	}
	switch {
	case errors.Is(err, partition.ErrNotLeader), errors.Is(err, partition.ErrInterrupted):
		j.cancel()
	case errors.Is(err, tiered.ErrForked):
		j.u.Log.Error("the tier has records that the partition's log has lost; the cluster stops deleting what is in the tier", "partition", j.ref.ID())
		_, failed := j.u.incarnate(j.ctx, current)
		err = errors.Join(err, failed)
	}
	r.note(j.ctx, err, j.u.Log, j.ref.ID().String())
}

// writer returns a Writer, after a partition that has lost its log has got back its tier.
func (j *job) writer() (*tiered.Writer, error) {
	if j.log.Lost() {
		found, err := j.u.tier.Resume(j.ctx, j.log.Partition(), j.log)
		if err != nil {
			return nil, err
		}
		if j.needSweep(); found.Bytes > 0 {
			j.u.Log.Warn("the partition continues from the tier; records that were not uploaded are lost", "partition", j.ref.ID(),
				"first", found.First, "last", found.End-1, "next", j.log.Next())
		}
	}
	return j.u.tier.Writer(j.ctx, j.log.Partition(), j.log)
}

func (j *job) uploadIfAllowed() {
	to, err := j.log.Uploadable(time.Now())
	switch {
	case err != nil:
		j.uploads.note(j.ctx, err, j.u.Log, j.ref.ID().String())
	case to <= j.log.Next():
		j.pendingSince.Store(nil)
		fallthrough
	case !j.worthAnObject(to):
		j.uploads.at = time.Now().Add(copyLagCheck)
	default:
		j.try(&j.uploads, func(w *tiered.Writer) error { return j.upload(w, to) })
	}
}

func (j *job) upload(w *tiered.Writer, to record.Offset) error {
	limit := j.objectBytes()
	size := min(j.log.PendingBytes(to), limit)
	if err := j.u.memory.Acquire(j.ctx, size); err != nil {
		return err
	}
	defer j.u.memory.Release(size)
	j.log.Uploads().Begin()
	defer j.log.Uploads().End()
	buf := record.GetBuffer(int(size + size/16))
	defer record.PutBuffer(buf)
	if err := w.Upload(to, limit, buf); err != nil {
		return err
	}
	period.TierUpload.FiredIf(size < limit)
	j.pendingSince.Store(nil)
	if j.sweepAt.IsZero() {
		j.sweepAt = time.Now().Add(period.TierSweep.Duration()) // an idle partition is not swept
	}
	return nil
}

func (j *job) maintain(w *tiered.Writer) (err error) {
	start := w.Head().Start
	if j.oldest, err = w.Trim(j.log.Retention(time.Now())); err != nil {
		return err
	}
	// Not the Head's start now: records may have been deleted meanwhile.
	if j.start = max(start, j.oldest.First); !j.sweepDue() && j.missing.Load() == nil {
		return nil
	}
	began := time.Now()
	found, err := w.Sweep()
	if err != nil {
		return err
	}
	period.TierSweep.FiredIf(j.sweepAt.After(j.settledAt))
	if j.sweepAt = (time.Time{}); began.Before(j.settledAt) {
		j.sweepAt = j.settledAt
	}
	if len(found.Missing) > 0 { // they may be put back
		j.sweepAt = time.Now().Add(lateWrites)
	}
	if text := found.String(); text == "" {
		j.missing.Store(nil)
	} else if j.missing.Swap(&text) == nil {
		j.u.Log.Error("the tier has lost records", "partition", j.ref.ID(), "problem", text)
	}
	return nil
}

// switchOff deletes the tier of a topic without remote.storage.enable.
func (j *job) switchOff(w *tiered.Writer) error {
	// This node may not have heard yet that it was switched on.
	if err := j.u.controller().CatchUp(j.ctx); err != nil {
		return err
	}
	if t, ok := j.u.controller().Image().TopicByID(j.ref.TopicID()); !ok || t.Tiered() {
		return partition.ErrInterrupted
	}
	j.needSweep()
	j.oldest = tiered.Extent{}
	return w.Clear()
}
