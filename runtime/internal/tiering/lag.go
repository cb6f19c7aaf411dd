package tiering

import (
	"time"

	"github.com/sluicehq/sluice/persistence/record"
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

func describeLag(status *TierStatus, partition string, lag, interval time.Duration) {
	status.LagSeconds = lag.Seconds()
	if lag > 2*interval+lagMargin {
		status.warn("records of %s have waited %s for their upload; check the store's speed and the copy limit, and look for an open transaction", partition, lag.Round(time.Second))
	}
}
