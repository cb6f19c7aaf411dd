package partitionlog

import (
	"errors"
	"fmt"
	"time"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// Unlimited switches a bound of Retention off.
const Unlimited = -1

// Retention is how much of a log is kept (retention.bytes, retention.ms).
type Retention struct {
	Bytes int64         // at least so many, of whole batches; Unlimited
	Age   time.Duration // of the newest record of a batch; Unlimited
}

// Retain says where a log should begin, at most at hw: what lies before is
// older than retention allows, or more than it allows. The age counts from the
// time in the batch, be it the client's or that of the append, for batches
// without one from when they were added. As in Kafka a batch goes only when all
// before it go, so one from the future keeps all that follow it. now is in ms
// since the epoch.
//
// The partition asks every few seconds, outside of its actor (it reads entries
// where a bound falls within a line), submits the answer as a Trim together with
// what raft must know of it, and then trims State and Index.
func (x *Index) Retain(l Reader, r Retention, hw record.Offset, now int64) (record.Offset, error) {
	return x.retain(l, expiry{Retention: r}, hw, now)
}

// RetainLocal is Retain for what moves to a tier and is not deleted. A batch with a time in the
// future ages from when it was added, or it would keep all that follow it on the disk.
func (x *Index) RetainLocal(l Reader, r Retention, hw record.Offset, now int64) (record.Offset, error) {
	return x.retain(l, expiry{Retention: r, local: true}, hw, now)
}

// expiry is a Retention as Retain or RetainLocal applies it.
type expiry struct {
	Retention
	local bool
}

func (e expiry) expired(maxTime, added, now int64) bool {
	if e.local {
		maxTime = min(maxTime, added)
	}
	return e.Retention.expired(maxTime, added, now)
}

func (x *Index) retain(l Reader, r expiry, hw record.Offset, now int64) (record.Offset, error) {
	if err := x.exact(l); err != nil {
		return l.Start(), err
	}
	start := l.Start()
	excess := x.Size() - r.Bytes
	if r.Bytes < 0 {
		excess = 0
	}
	for _, at := range x.snapshot() {
		if at.next <= start {
			continue
		}
		old := r.expired(at.maxTime, at.added, now) && r.expired(-1, at.added, now) // some may have no time
		if at.next <= hw && (old || at.bytes <= excess) {
			start = at.next
			excess -= at.bytes
			continue
		}
		rest, whole := at, start <= at.base
		err := l.Entries(max(start, at.base), func(e persistence.Entry) bool {
			gone := r.expired(e.MaxTime, at.added, now) || int64(e.Bytes) <= excess
			if e.Last >= min(at.next, hw) || !gone {
				x.mu.Lock()
				x.oldest = oldest{start, int64(e.Bytes), e.MaxTime}
				if whole && rest != at {
					x.split.whole, x.split.rest = at, rest
				}
				x.mu.Unlock()
				return false
			}
			start = e.Last + 1
			excess -= int64(e.Bytes)
			rest.base, rest.count, rest.bytes = start, max(rest.count-1, 0), max(rest.bytes-int64(e.Bytes), 0)
			return true
		})
		if err != nil || start < at.next {
			return start, err
		}
	}
	return start, nil
}

// oldest is the first batch of a log that starts at start.
type oldest struct {
	start          record.Offset
	bytes, maxTime int64
}

// Due says, without reading, whether Retain could move the start of the log.
func (x *Index) Due(r Retention, start record.Offset, now int64) bool {
	return x.due(expiry{Retention: r}, start, now)
}

// DueLocal is Due for RetainLocal.
func (x *Index) DueLocal(r Retention, start record.Offset, now int64) bool {
	return x.due(expiry{Retention: r, local: true}, start, now)
}

func (x *Index) due(r expiry, start record.Offset, now int64) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	o := x.oldest
	if len(x.lines) == 0 || o.bytes == 0 || o.start != start || x.rough {
		return true
	}
	return r.expired(o.maxTime, x.lines[0].added, now) || r.Bytes >= 0 && o.bytes <= x.bytes-r.Bytes
}

func (r Retention) expired(maxTime, added, now int64) bool {
	if r.Age < 0 {
		return false
	}
	if maxTime < 0 {
		maxTime = added
	}
	return now-maxTime > r.Age.Milliseconds()
}

// ErrOffsetOutOfRange answers a wish to delete what is not committed.
var ErrOffsetOutOfRange = errors.New("the offset is above the high watermark")

// HighWatermark, as the offset to delete up to, means all there is.
const HighWatermark record.Offset = -1

// DeleteTo says where the log begins when a client wants everything below to
// deleted. The start never goes back.
func DeleteTo(to, start, hw record.Offset) (record.Offset, error) {
	switch {
	case to == HighWatermark:
		to = hw
	case to < 0 || to > hw:
		return start, fmt.Errorf("%w: offset %d, high watermark %d", ErrOffsetOutOfRange, to, hw)
	}
	return max(to, start), nil
}
