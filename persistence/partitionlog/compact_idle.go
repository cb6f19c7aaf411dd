package partitionlog

import (
	"encoding/binary"
	"math"
	"time"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// Plan finds work only when records are appended. An idle log needs passes too: its
// tombstones expire, and max.compaction.lag.ms holds for what its last batch supersedes.

// keyBacklog is the family of the key that holds a log's Backlog.
const keyBacklog = 'd'

// Backlog is what the last pass has left to a later one.
type Backlog struct {
	// Horizon is when the next tombstone or marker may go, in ms since the epoch.
	Horizon int64
	// Learned is the offset below which all keys have superseded earlier ones.
	Learned record.Offset
}

// LoadBacklog reads what Pass.Finish has stored. Without that it is unknown, and the
// zero Backlog makes one pass due.
func LoadBacklog(l *persistence.Log) (Backlog, error) {
	v, _, err := l.Get(l.StateKey(keyBacklog))
	if err != nil || len(v) != 16 {
		return Backlog{}, err
	}
	return Backlog{int64(binary.BigEndian.Uint64(v)), record.Offset(binary.BigEndian.Uint64(v[8:]))}, nil
}

func (b Backlog) set(l *persistence.Log) persistence.KV {
	v := binary.BigEndian.AppendUint64(nil, uint64(b.Horizon))
	return persistence.KV{Key: l.StateKey(keyBacklog), Value: binary.BigEndian.AppendUint64(v, uint64(b.Learned))}
}

func noBacklog(learned record.Offset) Backlog { return Backlog{math.MaxInt64, learned} }

// note takes a batch that a pass keeps into account.
func (b *Backlog) note(kept record.Batch, c *Cleaner) {
	if horizon, ok := c.horizonOf(kept); ok && horizon >= c.now && kept.Count() > 0 {
		b.Horizon = min(b.Horizon, horizon)
	}
}

// PlanWith is Plan, and also finds the passes that are due without new records.
func (c Compaction) PlanWith(b Backlog, l Reader, x *Index, dirty, stable, end record.Offset, now int64) (Range, bool, error) {
	start := l.Start()
	if expired := dirty > start && b.Horizon < now; !expired && c.rulesOut(l, x, dirty, now) {
		return Range{From: start, Dirty: max(dirty, start), To: max(dirty, start)}, false, nil
	}
	r, ok, err := c.Plan(l, x, dirty, stable, end, now)
	// After a restart the last stable offset may lie below what earlier passes reached.
	if err != nil || r.To <= r.From || r.To > stable {
		return r, false, err
	}
	if !ok && dirty > r.From && b.Horizon < now {
		// A pass that had to keep what has expired would be due again at once.
		err := l.Entries(dirty-1, func(e persistence.Entry) bool {
			ok = !c.keepsDeletes(e)
			return false
		})
		if err != nil {
			return r, false, err
		}
	}
	if c.MaxLag < 0 || stable < end {
		return r, ok, nil
	}
	err = l.Entries(r.To, func(e persistence.Entry) bool {
		if e.Last+1 == end && e.MaxTime >= 0 && now-e.MaxTime > max(c.MaxLag, c.MinLag).Milliseconds() {
			r.LearnTo, ok = end, ok || b.Learned < end
		}
		return false
	})
	return r, ok, err
}

// Deadline is when the first dirty batch of r exceeds MaxLag; zero: never.
func (c Compaction) Deadline(l Reader, x *Index, r Range) (deadline time.Time, err error) {
	if c.MaxLag < 0 {
		return deadline, nil
	}
	err = l.Entries(r.Dirty, func(e persistence.Entry) bool {
		if e.MaxTime < 0 {
			e.MaxTime = x.StoredAt(e.Base)
		}
		deadline = time.UnixMilli(e.MaxTime).Add(c.MaxLag)
		return false
	})
	return deadline, err
}

// rulesOut reports whether the index and the first dirty batch show that Plan would find nothing.
// That spares the periodic check a walk over all dirty batches.
func (c Compaction) rulesOut(l Reader, x *Index, dirty record.Offset, now int64) bool {
	first := int64(-1)
	err := l.Entries(dirty, func(e persistence.Entry) bool {
		first = e.MaxTime
		return false
	})
	if err != nil || first < 0 {
		return false
	}
	bytes, newest := x.above(dirty)
	within := func(limit time.Duration) bool { return limit < 0 || max(newest, now)-first <= limit.Milliseconds() }
	allActive := bytes < c.SegmentBytes && within(c.SegmentAge)
	return within(c.MaxLag) && (allActive || float64(bytes) < c.DirtyRatio*float64(x.Size()))
}
