package fetcher

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/consistent"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
)

const (
	// recheckAfter is the pause in fetching after which the source may have restarted unnoticed.
	recheckAfter = 10 * time.Second
	backoffMax   = 3 * time.Second
)

// errDiverged stops a partition: committed records cannot be taken back.
var errDiverged = errors.New("the source was truncated, recreated or restored, or this log was restored; " + mirror.Recopy)

// cursor makes a follower's decisions. It does no I/O, and reads no clock.
type cursor struct {
	// The log here when the fetch was sent. Invariant: start <= stable <= next.
	start, stable, next record.Offset
	// last is a batch at the log's end, while it has to be compared with the source's.
	last        record.Batch
	checked     time.Time // when the source last continued this log; zero after an error
	checkedAt   cluster.Route
	sourceStart int64 // to fetch from, after the source has refused a lower offset
	diverged    bool
	failing     time.Time // since when; zero after a success
	retryAt     time.Time
	caughtUp    time.Time
	flagged     bool // as unverified, since it last caught up
}

// followRules are the settings of one partition.
type followRules struct {
	link       linkmeta.Link
	mirror     mirror.Topic
	index      int32
	first      int64 // where the source's leading gap ends; only for refused
	limit      int64 // no offset from here on is copied yet
	compacted  bool
	tombstones time.Duration // how long the source keeps them
}

// fetched is the answer to a fetch at offset from a log that holds [start, end).
type fetched struct {
	offset, start, end int64
	batches            []record.Batch
}

// appendStep is what to do with an answer, in this order.
type appendStep struct {
	again      bool // do nothing but fetch again
	explain    bool // the source lacks the last batch: go on only if checkMissing allows it
	flag       bool // ask for a verify
	batches    []record.Batch
	end, start record.Offset // the log reaches at least to end, and is trimmed to start
	caughtUp   bool
	limited    bool // the source has more than may be copied yet
}

func (c *cursor) mustCompare(now time.Time, to cluster.Route) bool {
	return to != c.checkedAt || now.Sub(c.checked) > recheckAfter
}

func (c *cursor) fetchOffset() int64 {
	from := c.next
	if c.last != nil {
		from = max(c.last.BaseOffset(), c.start)
	}
	return max(int64(from), c.sourceStart)
}

// needsRecords reports whether a log that ends at end needs room in a response. One that has caught
// up does too while its last batch is not compared, or a busy partition could always take that room.
func (c *cursor) needsRecords(end record.Offset, sourceEnd int64) bool {
	return sourceEnd > int64(end) || c.last != nil && sourceEnd > c.fetchOffset()
}

// failed backs off, and reports whether err is a problem for the user.
func (c *cursor) failed(now time.Time, err error) bool {
	c.checked = time.Time{}
	c.retryAt = now.Add(cluster.PollEvery)
	if errors.Is(err, partition.ErrNotLeader) || errors.Is(err, partition.ErrFencedLeaderEpoch) || errors.Is(err, context.Canceled) {
		return false
	}
	if c.failing.IsZero() {
		c.failing = now
	}
	c.diverged = c.diverged || errors.Is(err, errDiverged)
	c.retryAt = c.retryAt.Add(min(now.Sub(c.failing)/4, backoffMax))
	return true
}

func (c *cursor) answered(now time.Time, rules followRules, got fetched) (step appendStep, err error) {
	switch {
	case got.start >= 0 && got.start < c.sourceStart:
		c.sourceStart = 0 // a new leader has more
		return appendStep{again: true}, nil
	case c.last != nil && len(got.batches) == 0 && got.end > got.offset: // the response had no room for it
		return appendStep{again: true}, nil
	case c.last != nil:
		if step.explain, err = c.compare(rules, got); err != nil {
			return step, err
		}
	case c.diverged: // and the source has deleted the batch that showed it
		return step, errDiverged
	}
	step.end = c.next
	if got.end == got.offset && got.end <= rules.limit { // an empty log keeps its offsets too
		step.end = record.Offset(got.end)
	}
	for _, b := range got.batches {
		if b.LastOffset() >= c.next && int64(b.BaseOffset()) < rules.limit {
			step.batches = append(step.batches, b)
			step.end = b.LastOffset() + 1
		}
	}
	step.caughtUp = int64(step.end) >= got.end
	step.limited = !step.caughtUp && max(int64(step.end), got.offset) >= rules.limit
	step.flag = c.mayHaveMissedDeletes(now, rules, step.batches)
	switch topic := rules.mirror.Topic; {
	case c.next > c.start && mirror.TrimWaits(rules.link, topic):
	case consistent.HoldsPositions(topic) && got.start >= int64(step.end) && !step.caughtUp: // the snapshot at the start is not here yet
	default:
		step.start = record.Offset(got.start)
	}
	return step, nil
}

// appended notes that step is done.
func (c *cursor) appended(now time.Time, from cluster.Route, step appendStep) {
	c.checked = now
	c.checkedAt = from
	c.last = nil
	c.diverged = false
	c.failing = time.Time{}
	c.flagged = (c.flagged || step.flag) && !step.caughtUp
	if step.caughtUp {
		c.caughtUp = now
	}
	if step.limited {
		c.retryAt = now.Add(cluster.PollEvery)
	}
}

// mayHaveMissedDeletes reports whether the source may have dropped tombstones or markers that
// belong to records which are here.
func (c *cursor) mayHaveMissedDeletes(now time.Time, rules followRules, batches []record.Batch) bool {
	behind := now.Sub(mirror.Later(time.UnixMilli(rules.mirror.Created), c.caughtUp))
	return rules.compacted && !c.flagged && c.next > c.start && behind >= rules.tombstones && cluster.Thinned(c.next, batches)
}

// compare checks that the source has the last batch, or else that it may have compacted it.
func (c *cursor) compare(rules followRules, got fetched) (missing bool, err error) {
	if got.end < int64(c.next) {
		return false, c.shorter(got.end)
	}
	// A restored source need not have the marker of an earlier gap.
	gapMarker := c.last.Control() && c.last.ProducerID() < 0
	missing = !c.last.Blank() && !gapMarker && c.last.LeaderEpoch() >= 0
	for _, b := range got.batches {
		if b.BaseOffset() >= c.next || cluster.IsGap(b) {
			continue
		}
		same, different, extra, err := cluster.Overlap(c.last, b)
		if err != nil {
			return false, err
		}
		// Each replica of the source compacts on its own, so a new leader may have more.
		if different > 0 || extra > 0 && !rules.compacted {
			return false, fmt.Errorf("the source has other records at offset %d: %w", b.BaseOffset(), errDiverged)
		}
		missing = missing && same == 0
	}
	// A restored sluice has an offset gap in place of what it lost.
	if missing && !cluster.IsGap(c.last) && !rules.compacted && rules.mirror.Origin != "" {
		return false, c.onlyHere()
	}
	return missing, nil
}

// checkMissing decides on a last batch that the source lacks. Its leader epoch ends at epochEnd there.
func (c *cursor) checkMissing(d mirror.Staleness, epochEnd int64) error {
	switch end := int64(c.last.LastOffset()) + 1; {
	case d.Restored(c.lastWritten()): // the source had the batch, but perhaps not its epoch
		return nil
	case d.Records && !cluster.IsGap(c.last):
		return c.onlyHere()
	case epochEnd < end:
		return fmt.Errorf("leader epoch %d ends at offset %d at the source, and at %d here: %w", c.last.LeaderEpoch(), epochEnd, end, errDiverged)
	}
	return nil
}

func (c *cursor) lastWritten() time.Time { return time.UnixMilli(c.last.MaxTimestamp()) }

func (c *cursor) onlyHere() error {
	return fmt.Errorf("the last records, up to offset %d, are only here: %w", c.last.LastOffset(), errDiverged)
}

func (c *cursor) shorter(sourceEnd int64) error {
	return fmt.Errorf("the source ends at offset %d, and the copy at %d: %w", sourceEnd, c.next, errDiverged)
}

// skipStep is what to do before the follower goes on at the source's log start.
type skipStep struct {
	gap   string // to record
	clear bool
}

// refused decides on a source that holds [start, end), and has refused the offset.
func (c *cursor) refused(rules followRules, d mirror.Staleness, start, end int64) (step skipStep, err error) {
	topic := rules.mirror.Topic
	missed := max(int64(c.next), mirror.OffsetAt(rules.mirror.Starts, rules.index))
	if missed == 0 {
		missed = rules.first
	}
	switch {
	case end < int64(c.next):
		return step, c.shorter(end)
	case start <= int64(c.next):
		return step, nil
	case d.Records && c.last != nil && !cluster.IsGap(c.last) && !d.Restored(c.lastWritten()):
		return step, c.onlyHere()
	case c.diverged:
		return step, errDiverged
	case start > missed && !consistent.PurgedByOwner(topic):
		step.gap = fmt.Sprintf("the source deleted offsets %d to %d before they were copied", missed, start-1)
		if !rules.link.SkipGaps && c.next > 0 { // an empty log has nothing to lose by going on
			return step, errors.New(step.gap + "; go on without them with sluice link update " + rules.link.Name + " --skip-gaps")
		}
	}
	// An open transaction cannot stay: its marker may have been in the gap.
	stays := c.stable == c.next && (consistent.HoldsPositions(topic) || mirror.TrimWaits(rules.link, topic))
	step.clear = c.next > 0 && !stays
	return step, nil
}
