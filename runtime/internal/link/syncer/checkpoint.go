package syncer

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/runtime/internal/consistent"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/session"
)

const (
	// checkpointsMax bounds those that wait for their records.
	checkpointsMax = 16
	// checkpointAgeMax is how far the group offsets of a healthy link may be behind.
	checkpointAgeMax = 30 * time.Second
)

// Checkpoint is a consistent cut of the source. Its Starts are those whose trims wait, and its Ends
// leave out the topics that hold positions, which are copied only as far as Positions.
type Checkpoint struct {
	consistent.Cut[partition.ID]
	at     time.Time // before the first request
	since  time.Time // see Checkpoints.since
	Groups map[string]*cluster.Group
	// allGroups says that no group is missing. A checkpoint may be applied passes after it was read.
	allGroups bool
	// whole says that allGroups holds, and that the metadata of that time is copied.
	whole bool
}

// copyState is what this cluster's leaders have answered.
type copyState struct {
	asked   time.Time
	Reports map[partition.ID]session.ReplicaReport
}

// Checkpoints decides when a checkpoint applies. Invariant: point <= applied.at <= each pending at.
type Checkpoints struct {
	Pending []*Checkpoint // the oldest first
	Applied *Checkpoint
	// awaited is applied or older. It becomes the point once its positions are copied.
	awaited *Checkpoint
	point   time.Time

	incarnation uint64 // of the source; 0 if it tells none
	// since is from when on the source cannot have been replaced; zero while it does not answer.
	since time.Time
}

// sawSource takes an answer of the source. After a restart the same offsets may hold other records.
func (q *Checkpoints) sawSource(now time.Time, incarnation uint64) {
	if incarnation != q.incarnation && incarnation != 0 {
		q.incarnation = incarnation
		q.Pending = nil
		q.awaited = nil
		q.since = now
	}
	if q.since.IsZero() {
		q.since = now
	}
}

func (q *Checkpoints) lostSource() { q.since = time.Time{} }

// add queues c. Earlier checkpoints stop waiting for partitions that are no longer copied.
func (q *Checkpoints) add(c *Checkpoint) {
	for _, earlier := range append(slices.Clip(q.Pending), cmp.Or(q.awaited, c)) {
		earlier.KeepThoseOf(&c.Cut)
	}
	q.Pending = append(q.Pending, c)
	if len(q.Pending) <= checkpointsMax {
		return
	}
	// The oldest stays, or a link that always lags would never reach one.
	span := func(i int) time.Duration { return q.Pending[i+1].at.Sub(q.Pending[i-1].at) }
	densest := 1
	for i := 2; i < checkpointsMax; i++ {
		if span(i) < span(densest) {
			densest = i
		}
	}
	q.Pending = slices.Delete(q.Pending, densest, densest+1)
}

// Supersede replaces the pending group offsets of topics with newer ones, whose records are here.
func (q *Checkpoints) Supersede(topics func(string) bool, newer map[string]*cluster.Group) {
	for _, c := range q.Pending {
		for name, g := range c.Groups {
			maps.DeleteFunc(g.Commits, func(id partition.ID, _ cluster.Commit) bool { return topics(id.Topic) })
			if newer[name] != nil {
				maps.Copy(g.Commits, newer[name].Commits)
			}
		}
	}
}

// step moves the point, and returns the newest checkpoint that can be applied, or nil.
func (q *Checkpoints) step(copied copyState) *Checkpoint {
	q.movePoint(copied)
	for _, c := range slices.Backward(q.Pending) {
		if c.waitsFor(copied) == nil {
			return c
		}
	}
	return nil
}

// done notes that c, which step has returned, is applied.
func (q *Checkpoints) done(c *Checkpoint, copied copyState) {
	q.Pending = slices.Delete(q.Pending, 0, slices.Index(q.Pending, c)+1)
	q.Applied = c
	q.movePoint(copied)
}

func (q *Checkpoints) movePoint(copied copyState) {
	if q.awaited != nil && copied.reaches(q.awaited.Positions) {
		q.point = q.awaited.at
		q.awaited = nil
	}
	switch c := q.Applied; {
	case c == nil || !c.whole || c.at.Before(q.since):
	case copied.reaches(c.Positions):
		q.point = c.at
		q.awaited = nil
	case q.awaited == nil:
		q.awaited = c
	}
}

func (s copyState) reaches(ends cluster.Offsets) bool {
	for id, end := range ends {
		if s.Reports[id].End < end {
			return false
		}
	}
	return true
}

// waitsFor says why c cannot be applied yet, or nil.
func (c *Checkpoint) waitsFor(copied copyState) error {
	for id := range c.Ends {
		r, led := copied.Reports[id]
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
func (c *Checkpoint) uncompared(copied copyState) error {
	for _, ends := range []cluster.Offsets{c.Ends, c.Positions} {
		for id := range ends {
			r := copied.Reports[id]
			compared := r.Progress.Checked && !copied.asked.Add(-r.Progress.CheckedAgo).Before(c.since)
			if r.Progress.Diverged || r.End > r.Start && !compared {
				return fmt.Errorf("%s is not known to match the source", id)
			}
		}
	}
	return nil
}

// stalled is the problem of a link whose source answers, and whose group offsets are too old.
func (q *Checkpoints) stalled(copied copyState) error {
	last := q.since
	if q.Applied != nil && q.Applied.at.After(last) {
		last = q.Applied.at
	}
	if q.since.IsZero() || copied.asked.Sub(last) <= checkpointAgeMax {
		return nil
	}
	why := errors.New("the source does not tell all end offsets")
	if n := len(q.Pending); n > 0 {
		why = cmp.Or(q.Pending[n-1].waitsFor(copied), errors.New("they cannot be stored here"))
	}
	return fmt.Errorf("group offsets and log starts are %v behind the source: %w", copied.asked.Sub(last).Round(time.Second), why)
}

// releases returns what the leaders have yet to do for c.
func (c *Checkpoint) releases(copied copyState) (list []session.Release) {
	for id, start := range c.Starts {
		if start > copied.Reports[id].Start {
			list = append(list, session.Release{ID: id, Start: start})
		}
	}
	for id, end := range c.Positions {
		if end > copied.Reports[id].End {
			list = append(list, session.Release{ID: id, End: end})
		}
	}
	return list
}
