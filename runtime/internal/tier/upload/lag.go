package upload

import (
	"time"

	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/tier/tierapi"
)

// lagTracker knows since when the oldest record of a partition has waited for its upload. The log
// can only estimate that, partly from clients' timestamps, so the tracker bounds it by what it has seen.
type lagTracker struct {
	// since is when the record at oldest arrived; zero if none waits.
	since  time.Time
	oldest record.Offset
	// The log ended at seenEnd at seenAt. That time becomes notBefore once all below is stored.
	seenEnd           record.Offset
	seenAt, notBefore time.Time
}

// observe notes that the records in [stored, end) wait. It calls arrivedAt once for each oldest record.
func (t *lagTracker) observe(stored, end record.Offset, now time.Time, arrivedAt func(record.Offset) time.Time) {
	if stored < t.oldest { // the store has less than was assumed
		*t = lagTracker{}
	}
	if stored >= t.seenEnd {
		t.notBefore, t.seenEnd, t.seenAt = t.seenAt, end, now
	}
	switch {
	case stored >= end:
		t.since = time.Time{}
	case stored != t.oldest || t.since.IsZero():
		age := now.Sub(latest(arrivedAt(stored), t.notBefore))
		t.since = now.Add(-max(age, 0)) // on the monotonic clock
	}
	t.oldest = stored
}

func (t *lagTracker) age(now time.Time) time.Duration {
	if t.since.IsZero() {
		return 0
	}
	return now.Sub(t.since)
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// observeTierLag is called with mu held. It needs neither the store nor a slot.
func (j *job) observeTierLag(way route, now time.Time) {
	next, committed := j.log.Next(), j.ref.HighWatermark()
	switch {
	case !way.tier || j.log.Lost():
		j.tierLag = lagTracker{}
	case next >= committed && committed < j.firstEnd: // the log cannot date the older records yet
		j.tierLag = lagTracker{}
	case way.delayed:
		if next < committed && now.Sub(j.uploadableAt) >= copyLagCheck {
			j.uploadable, _ = j.log.Uploadable(now) // the upload reports the error
			j.uploadableAt = now
		}
		j.tierLag.observe(next, j.uploadable, now, j.copyLagEndedAt)
	default: // also the records behind an open transaction
		j.tierLag.observe(next, max(committed, j.firstEnd), now, j.arrivedAt)
	}
}

// arrivedAt is when an offset began to wait. None did before the cluster had its store.
func (j *job) arrivedAt(o record.Offset) time.Time {
	in := j.env.Cluster.View().State.Current()
	if in.ID == 0 {
		return time.Now()
	}
	return latest(j.log.ArrivedAt(o), time.UnixMicro(in.Since))
}

// copyLagEndedAt is arrivedAt for records that remote.copy.lag.* has held back on purpose.
func (j *job) copyLagEndedAt(o record.Offset) time.Time {
	if delay := j.log.CopyLagAge(); delay >= 0 {
		return j.arrivedAt(o).Add(delay)
	}
	return latest(j.arrivedAt(o), j.began)
}

// lag is the age of the oldest record that waits for the tier or the backup.
func (j *job) lag() time.Duration {
	j.mu.Lock()
	defer j.mu.Unlock()
	if !j.ref.Leading() {
		return 0
	}
	now := time.Now()
	return max(j.tierLag.age(now), j.backupLag.age(now))
}

// lagMargin is by how much the lag may exceed two intervals before health warns.
const lagMargin = time.Minute

func describeLag(status *tierapi.TierStatus, partition string, lag, interval time.Duration) {
	status.LagSeconds = lag.Seconds()
	if lag > 2*interval+lagMargin {
		tierapi.Warn(status, "records of %s have waited %s for their upload; check the tier's speed and the copy limit, and look for an open transaction", partition, lag.Round(time.Second))
	}
}
