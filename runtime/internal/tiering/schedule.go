package tiering

import (
	"cmp"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/inventory"
	"github.com/sluicehq/sluice/internal/period"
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
	switchOff
	maintainTier
	uploadTier
	uploadBackup
	maintainBackup
)

// backlog is the work for a partition's tier, or for its backup.
type backlog struct {
	// records says that there are some to upload, and urgent that they fill an object or are demanded.
	records, urgent bool
	// upkeep says that objects have expired, or that the log must continue from the store.
	upkeep bool
	// mayUpload and mayMaintain are false during a backoff.
	mayUpload, mayMaintain bool
}

// situation is what a job decides on.
type situation struct {
	// writable and verified are as in env.
	writable, verified bool
	// owned counts the incarnations that the cluster may delete in.
	owned int
	// hasTier says that the partition was ever tiered, and switchedOff that its tier is to be deleted.
	hasTier, switchedOff bool
	// wait is how long records wait that are not urgent.
	wait         time.Duration
	tier, backup backlog
}

// timers are those of a partition's tier, or of its backup.
type timers struct {
	// pendingSince is zero unless records wait for their upload.
	pendingSince time.Time
	// sweepAt is zero if no sweep is needed. Another follows one that comes before settledAt.
	sweepAt, settledAt time.Time
}

// uploadDue also starts and stops pendingSince.
func (t *timers) uploadDue(b backlog, wait time.Duration, now time.Time) bool {
	if !b.records {
		t.pendingSince = time.Time{}
		return false
	}
	t.pendingSince = cmp.Or(t.pendingSince, now)
	return b.mayUpload && (b.urgent || now.Sub(t.pendingSince) >= wait)
}

func (t *timers) uploaded(now time.Time) {
	t.pendingSince = time.Time{}
	t.sweepAt = cmp.Or(t.sweepAt, now.Add(period.TierSweep.Duration())) // an idle partition is not swept
}

func (t *timers) needSweep(now time.Time) { t.sweepAt, t.settledAt = now, now.Add(lateWrites) }

func (t *timers) sweepDue(now time.Time) bool { return !t.sweepAt.IsZero() && !now.Before(t.sweepAt) }

// swept notes a sweep. It looks again for objects that were missing, as they may be put back.
func (t *timers) swept(began time.Time, missing bool) {
	switch {
	case missing:
		t.sweepAt = began.Add(lateWrites)
	case began.Before(t.settledAt):
		t.sweepAt = t.settledAt
	default:
		t.sweepAt = time.Time{}
	}
}

// schedule decides what a job does next.
type schedule struct {
	tier, backup timers
	owned        int // of the last situation
}

func (s *schedule) step(is situation, now time.Time) action {
	tierDue, backupDue := s.tier.uploadDue(is.tier, is.wait, now), s.backup.uploadDue(is.backup, is.wait, now)
	if !is.writable {
		return noAction
	}
	if is.owned != s.owned { // a new leader, or a take-over
		s.owned = is.owned
		s.backup.needSweep(now)
		if is.hasTier {
			s.tier.needSweep(now)
		}
	}
	switch {
	case is.switchedOff && is.tier.mayMaintain:
		return switchOff
	case !is.verified:
		return noAction
	case is.tier.mayMaintain && (is.tier.upkeep || s.tier.sweepDue(now)):
		return maintainTier
	case tierDue:
		return uploadTier
	case backupDue:
		return uploadBackup
	case is.backup.mayMaintain && (is.backup.upkeep || s.backup.sweepDue(now)):
		return maintainBackup
	}
	return noAction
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
