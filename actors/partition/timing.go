package partition

import (
	"cmp"
	"time"

	"github.com/sluicehq/sluice/internal/period"
)

// Timing are the broker configs that partitions go by. Zero fields take the defaults.
type Timing struct {
	ProducerExpiry time.Duration // producer.id.expiration.ms
	ReplicaLag     time.Duration // replica.lag.time.max.ms
	// CheckEvery is the lowest of log.retention.check.interval.ms, log.cleaner.backoff.ms
	// and producer.id.expiration.check.interval.ms.
	CheckEvery time.Duration
	// RetentionCheck (log.retention.check.interval.ms) is how long batches stay that arrive
	// in an expired segment; 0: until the next check.
	RetentionCheck time.Duration
}

const (
	tickLength = 100 * time.Millisecond // on a node
	// replicaLagMin keeps a healthy follower in the ISR between two status updates.
	replicaLagMin = time.Second
	checkEveryMin = 100 * time.Millisecond
)

// lagTicks is for how long a follower that had everything counts as in sync.
func (t Timing) lagTicks() int {
	if t.ReplicaLag == 0 {
		return syncTicks
	}
	return int(max(t.ReplicaLag, replicaLagMin) / tickLength)
}

// tendEvery is the time until the next check of retention and compaction. Configs can
// only shorten it: disk space must come back within a minute of expiry.
func (p *part) tendEvery() time.Duration {
	if every := p.config.Load().Timing.CheckEvery; every > 0 {
		return min(p.TendEvery, max(every, checkEveryMin))
	}
	return p.TendEvery
}

func (p *part) producerExpiry() time.Duration {
	return period.ProducerExpiry.Of(cmp.Or(p.config.Load().Timing.ProducerExpiry, p.ProducerExpiry))
}

// set reads one broker config; other names are left alone.
func (t *Timing) set(name, text string) error {
	var to *time.Duration
	switch name {
	case "producer.id.expiration.ms":
		to = &t.ProducerExpiry
	case "replica.lag.time.max.ms":
		to = &t.ReplicaLag
	case "log.retention.check.interval.ms", "log.cleaner.backoff.ms", "producer.id.expiration.check.interval.ms":
		to = &t.CheckEvery
	default:
		return nil
	}
	d, err := milliseconds(text)
	if d == Unlimited {
		d = 1 << 62
	}
	if name == "log.retention.check.interval.ms" {
		t.RetentionCheck = period.Retention.Of(d)
	}
	if d = max(d, time.Millisecond); *to == 0 || d < *to {
		*to = d
	}
	return err
}
