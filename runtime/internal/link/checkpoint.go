package link

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/runtime/internal/consistent"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
)

const (
	// checkpointsMax bounds those that wait for their records.
	checkpointsMax = 16
	// checkpointAgeMax is how far the group offsets of a healthy link may be behind.
	checkpointAgeMax = 30 * time.Second
)

// checkpoint is a consistent cut of the source. Its Starts are those whose trims wait, and its Ends
// leave out the topics that hold positions, which are copied only as far as Positions.
type checkpoint struct {
	consistent.Cut[partition.ID]
	at     time.Time // before the first request
	since  time.Time // see checkpoints.since
	groups map[string]*group
	// allGroups says that no group is missing. A checkpoint may be applied passes after it was read.
	allGroups bool
	// whole says that allGroups holds, and that the metadata of that time is copied.
	whole bool
}

// copyState is what this cluster's leaders have answered.
type copyState struct {
	asked   time.Time
	reports map[partition.ID]replicaReport
}

// checkpoints decides when a checkpoint applies. Invariant: point <= applied.at <= each pending at.
type checkpoints struct {
	pending []*checkpoint // the oldest first
	applied *checkpoint
	// awaited is applied or older. It becomes the point once its positions are copied.
	awaited *checkpoint
	point   time.Time

	incarnation uint64 // of the source; 0 if it tells none
	// since is from when on the source cannot have been replaced; zero while it does not answer.
	since time.Time
}

// sawSource takes an answer of the source. After a restart the same offsets may hold other records.
func (q *checkpoints) sawSource(now time.Time, incarnation uint64) {
	if incarnation != q.incarnation && incarnation != 0 {
		q.incarnation = incarnation
		q.pending = nil
		q.awaited = nil
		q.since = now
	}
	if q.since.IsZero() {
		q.since = now
	}
}

func (q *checkpoints) lostSource() { q.since = time.Time{} }

// add queues c. Earlier checkpoints stop waiting for partitions that are no longer copied.
func (q *checkpoints) add(c *checkpoint) {
	for _, earlier := range append(slices.Clip(q.pending), cmp.Or(q.awaited, c)) {
		earlier.KeepThoseOf(&c.Cut)
	}
	q.pending = append(q.pending, c)
	if len(q.pending) <= checkpointsMax {
		return
	}
	// The oldest stays, or a link that always lags would never reach one.
	span := func(i int) time.Duration { return q.pending[i+1].at.Sub(q.pending[i-1].at) }
	densest := 1
	for i := 2; i < checkpointsMax; i++ {
		if span(i) < span(densest) {
			densest = i
		}
	}
	q.pending = slices.Delete(q.pending, densest, densest+1)
}

// supersede replaces the pending group offsets of topics with newer ones, whose records are here.
func (q *checkpoints) supersede(topics func(string) bool, newer map[string]*group) {
	for _, c := range q.pending {
		for name, g := range c.groups {
			maps.DeleteFunc(g.commits, func(id partition.ID, _ commit) bool { return topics(id.Topic) })
			if newer[name] != nil {
				maps.Copy(g.commits, newer[name].commits)
			}
		}
	}
}

// step moves the point, and returns the newest checkpoint that can be applied, or nil.
func (q *checkpoints) step(copied copyState) *checkpoint {
	q.movePoint(copied)
	for _, c := range slices.Backward(q.pending) {
		if c.waitsFor(copied) == nil {
			return c
		}
	}
	return nil
}

// done notes that c, which step has returned, is applied.
func (q *checkpoints) done(c *checkpoint, copied copyState) {
	q.pending = slices.Delete(q.pending, 0, slices.Index(q.pending, c)+1)
	q.applied = c
	q.movePoint(copied)
}

func (q *checkpoints) movePoint(copied copyState) {
	if q.awaited != nil && copied.reaches(q.awaited.Positions) {
		q.point = q.awaited.at
		q.awaited = nil
	}
	switch c := q.applied; {
	case c == nil || !c.whole || c.at.Before(q.since):
	case copied.reaches(c.Positions):
		q.point = c.at
		q.awaited = nil
	case q.awaited == nil:
		q.awaited = c
	}
}

func (s copyState) reaches(ends offsets) bool {
	for id, end := range ends {
		if s.reports[id].End < end {
			return false
		}
	}
	return true
}

// waitsFor says why c cannot be applied yet, or nil.
func (c *checkpoint) waitsFor(copied copyState) error {
	for id := range c.Ends {
		r, led := copied.reports[id]
		if !led {
			return fmt.Errorf("%s has no leader here", id)
		}
		if err := c.Missing(id, consistent.Log{Stable: r.Stable, End: r.End}); err != nil {
			return err
		}
	}
	return c.uncompared(copied)
}

// uncompared names a partition whose copy the source of c is not known to continue.
func (c *checkpoint) uncompared(copied copyState) error {
	for _, ends := range []offsets{c.Ends, c.Positions} {
		for id := range ends {
			r := copied.reports[id]
			compared := r.Progress.Checked && !copied.asked.Add(-r.Progress.CheckedAgo).Before(c.since)
			if r.Progress.Diverged || r.End > r.Start && !compared {
				return fmt.Errorf("%s is not known to match the source", id)
			}
		}
	}
	return nil
}

// stalled is the problem of a link whose source answers, and whose group offsets are too old.
func (q *checkpoints) stalled(copied copyState) error {
	last := q.since
	if q.applied != nil && q.applied.at.After(last) {
		last = q.applied.at
	}
	if q.since.IsZero() || copied.asked.Sub(last) <= checkpointAgeMax {
		return nil
	}
	why := errors.New("the source does not tell all end offsets")
	if n := len(q.pending); n > 0 {
		why = cmp.Or(q.pending[n-1].waitsFor(copied), errors.New("they cannot be stored here"))
	}
	return fmt.Errorf("group offsets and log starts are %v behind the source: %w", copied.asked.Sub(last).Round(time.Second), why)
}

// release lets a partition's leader follow a checkpoint.
type release struct {
	ID    partition.ID
	Start int64 // to trim to
	End   int64 // to copy positions up to
}

// releases returns what the leaders have yet to do for c.
func (c *checkpoint) releases(copied copyState) (list []release) {
	for id, start := range c.Starts {
		if start > copied.reports[id].Start {
			list = append(list, release{ID: id, Start: start})
		}
	}
	for id, end := range c.Positions {
		if end > copied.reports[id].End {
			list = append(list, release{ID: id, End: end})
		}
	}
	return list
}

func holdsPositions(topic string) bool { return consistent.HoldsPositions(topic) }

// trimWaits reports whether a topic's log start moves only with a checkpoint.
func trimWaits(l linkmeta.Link, topic string) bool {
	return !holdsPositions(topic) && (l.Standby || consistent.PurgedByOwner(topic))
}
