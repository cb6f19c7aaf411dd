package upload

import (
	"cmp"
	"math"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/runtime/internal/tier/retry"
)

// route says how a partition's records get into the store.
type route struct {
	// tier: they are uploaded to its tier, and with delayed only after remote.copy.lag.*.
	tier, delayed bool
	// backup: its backup takes all that the tier has not.
	backup bool
}

func routeOf(ref partition.Ref, backedUp bool) route {
	r := route{tier: ref.Tier().Enabled() && !ref.Config().Tiering.CopyDisabled}
	r.delayed = r.tier && ref.Tier().Delayed()
	r.backup = backedUp && (!r.tier || r.delayed)
	return r
}

// exempt reports that a restore point does not wait for the partition.
func (r route) exempt(final bool) bool { return !r.backup && (!r.tier || r.delayed && !final) }

// action is a step of a job.
type action int

const (
	noAction action = iota
	refillLog
	checkBackup
	continueLog
	uploadTier
	uploadBackup
	openBackup
	switchOff
	trimTier
	trimBackup
	sweepTier
	sweepBackup
	mergeTier
)

// backlog is the work for a partition's tier, or for its backup.
type backlog struct {
	// records says that there are some to upload, and urgent that they fill an object or are demanded.
	records, urgent bool
	// since is when the oldest of them arrived.
	since time.Time
	// trim says that objects have expired.
	trim bool
	// mayUpload is false during a backoff, and mayMaintain while there is nothing to trim or sweep.
	mayUpload, mayMaintain bool
}

// situation is what a job decides on.
type situation struct {
	// writable and verified are as in guard.Guard.
	writable, verified bool
	orphans            orphanCauses
	// refilling and lost say that the log must get its records from the store.
	refilling, lost bool
	// repaired says that it is lost only until it has been compared with its backup.
	repaired bool
	// branched is metadata.View.Branched: the cluster goes on without having caught up with its store.
	branched bool
	// switchedOff says that the tier is to be deleted.
	switchedOff bool
	// backupUnopened says that the partition needs a backup, and has not looked for it yet.
	backupUnopened bool
	// mayUpkeep and maySweep are false during a backoff.
	mayUpkeep, maySweep bool
	// mayMerge is also false while the tier is empty.
	mayMerge bool
	changes  tierChanges
	// wait is how long records wait that are not urgent.
	wait         time.Duration
	tier, backup backlog
}

// ready reports that the log and the store can be used as usual.
func (is situation) ready() bool { return is.writable && is.verified && !is.lost }

// orphanCauses changes when any partition may have got files that only a sweep deletes.
type orphanCauses struct {
	owned int // the incarnations that the cluster may delete in
	drops int // see tierstore.Tier.DeleteDrops
}

// listPageFiles is how many files one request lists.
const listPageFiles = 1000

// timers are those of a partition's tier, or of its backup.
//
// The pauses between sweeps grow with the number of files, so their requests a day do not.
type timers struct {
	// pendingSince is zero unless records wait for their upload.
	pendingSince time.Time
	uploadedAt   time.Time
	// sweepAt is zero if no sweep is needed. Another follows one that comes before settledAt.
	sweepAt, settledAt time.Time
	// neededAt is the last call of needSweep, and sweptAt when the last sweep began.
	neededAt, sweptAt time.Time
	// fullPages is how many that one has listed.
	fullPages int
}

// notePending starts and stops pendingSince. What waited for an earlier leader does not wait again.
func (t *timers) notePending(b backlog, now time.Time) {
	switch {
	case !b.records:
		t.pendingSince = time.Time{}
	case t.uploadedAt.IsZero():
		t.pendingSince = cmp.Or(b.since, t.pendingSince, now)
	default:
		t.pendingSince = cmp.Or(t.pendingSince, now)
	}
}

func (t *timers) uploadDue(b backlog, wait time.Duration, now time.Time) bool {
	t.notePending(b, now)
	return b.records && b.mayUpload && (b.urgent || now.Sub(t.pendingSince) >= wait)
}

func (t *timers) uploaded(now time.Time) {
	t.pendingSince, t.uploadedAt = time.Time{}, now
	t.sweepAt = cmp.Or(t.sweepAt, now.Add(time.Duration(t.fullPages+1)*period.TierSweep.Duration())) // an idle partition is not swept
}

func (t *timers) needSweep(now time.Time) {
	t.sweepAt, t.neededAt, t.settledAt = now, now, now.Add(retry.LateWrites)
}

// sweepNow asks for one sweep without a pause.
func (t *timers) sweepNow(now time.Time) { t.sweepAt, t.neededAt, t.fullPages = now, now, 0 }

func (t *timers) sweepDue(now time.Time) bool {
	pauseEnd := t.sweptAt.Add(time.Duration(t.fullPages) * retry.LateWrites)
	return !t.sweepAt.IsZero() && !now.Before(t.sweepAt) && !now.Before(pauseEnd)
}

// swept notes a sweep. It looks again for objects that were missing, as they may be put back.
func (t *timers) swept(began time.Time, found tierstore.Findings) {
	t.sweptAt, t.fullPages = began, found.Files/listPageFiles
	switch {
	case t.neededAt.After(began): // it may have missed that
	case len(found.Missing) > 0 || found.Truncated:
		t.sweepAt = began.Add(retry.LateWrites)
	case began.Before(t.settledAt):
		t.sweepAt = t.settledAt
	default:
		t.sweepAt = time.Time{}
	}
}

// schedule decides what a job does next. It has a method for each worker.
type schedule struct {
	tier, backup timers
	merges       mergeSchedule
	orphans      orphanCauses // of the last situation
}

func (s *schedule) upload(is situation, now time.Time) action {
	tierDue, backupDue := s.tier.uploadDue(is.tier, is.wait, now), s.backup.uploadDue(is.backup, is.wait, now)
	switch {
	case is.refilling && is.mayUpkeep:
		return refillLog
	case is.repaired && is.writable && is.verified && is.mayUpkeep:
		return checkBackup
	case is.lost && !is.repaired && (is.writable && is.verified || is.branched) && is.mayUpkeep:
		return continueLog
	case !is.ready():
		return noAction
	case tierDue:
		return uploadTier
	case backupDue:
		return uploadBackup
	}
	return noAction
}

func (*schedule) open(is situation, _ time.Time) action {
	if is.ready() && is.backupUnopened && is.backup.mayUpload {
		return openBackup
	}
	return noAction
}

func (*schedule) upkeep(is situation, _ time.Time) action {
	switch {
	case !is.writable || !is.mayUpkeep:
		return noAction
	case is.switchedOff:
		return switchOff
	case !is.ready():
		return noAction
	case is.tier.mayMaintain && is.tier.trim:
		return trimTier
	case is.backup.mayMaintain && is.backup.trim:
		return trimBackup
	}
	return noAction
}

func (s *schedule) sweep(is situation, now time.Time) action {
	if is.writable && is.orphans != s.orphans { // also for a new leader
		s.orphans = is.orphans
		s.backup.needSweep(now)
		if is.tier.mayMaintain {
			s.tier.needSweep(now)
		}
	}
	switch {
	case !is.ready() || !is.maySweep || is.switchedOff:
		return noAction
	case is.tier.mayMaintain && s.tier.sweepDue(now):
		return sweepTier
	case is.backup.mayMaintain && s.backup.sweepDue(now):
		return sweepBackup
	}
	return noAction
}

const (
	// For trimSlackMax after a trim, the next waits until the tier exceeds its retention by
	// 1/trimSlackShare. Otherwise each object would cost a second manifest when it expires.
	trimSlackShare = 100
	trimSlackMax   = time.Hour
)

// withSlack returns the retention that makes a trim due.
func withSlack(r tierstore.Retention, trimmedAt, now time.Time) tierstore.Retention {
	if now.Sub(trimmedAt) >= trimSlackMax {
		return r
	}
	r.Before -= (now.UnixMilli() - r.Before) / trimSlackShare
	if r.Bytes > 0 {
		r.Bytes += min(r.Bytes/trimSlackShare, math.MaxInt64-r.Bytes)
	}
	return r
}

// uploadWait is how long records wait that do not fill an object.
func uploadWait(topic string, interval, segmentAge time.Duration, diskFull bool) time.Duration {
	switch {
	case inventory.RoleOf(topic) == inventory.Schemas: // records that are uploaded at once may need them
		return 0
	case diskFull:
		return time.Second
	case segmentAge > 0:
		return min(interval, max(segmentAge, time.Second))
	}
	return interval
}
