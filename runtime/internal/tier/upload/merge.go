package upload

import (
	"cmp"
	"time"

	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/tier/tierapi"
)

// uploadsPerMerge small uploads make a merge due before period.TierMerge is over.
const uploadsPerMerge = 32

// mergeRecheck is how long merges wait after an election, and between reads of a damaged object.
var mergeRecheck = period.Wait(time.Minute, 5*time.Second)

// tierChanges are the changes of a partition's tier that can give a merge work.
type tierChanges struct {
	smallUploads int64 // by this leader
	start        record.Offset
}

// mergeSchedule decides when a leader looks for objects to merge. After its first look, it leaves
// a tier alone that does not change.
type mergeSchedule struct {
	// looked says that a look has ended, and seen is the state at the beginning of the last.
	looked bool
	seen   tierChanges
	// at is the time of the next look; zero if none is needed.
	at time.Time
}

func (s *mergeSchedule) due(is tierChanges, now time.Time) bool {
	switch {
	case !s.looked:
		s.at = cmp.Or(s.at, now.Add(mergeRecheck))
	case is != s.seen:
		s.at = cmp.Or(s.at, now.Add(period.TierMerge.Duration()))
	}
	return is.smallUploads-s.seen.smallUploads >= uploadsPerMerge || !s.at.IsZero() && !now.Before(s.at)
}

// finished notes that nothing was left to merge in the state was.
func (s *mergeSchedule) finished(was tierChanges, damaged bool, now time.Time) {
	*s = mergeSchedule{looked: true, seen: was}
	if damaged {
		s.at = now.Add(mergeRecheck)
	}
}

// merge chooses the step of the merge worker. A trim goes first, or expired objects would be merged.
func (s *schedule) merge(is situation, now time.Time) action {
	if is.ready() && is.mayMerge && !is.switchedOff && s.merges.due(is.changes, now) && !is.tier.trim {
		return mergeTier
	}
	return noAction
}

// tierChanges is called with mu held.
func (j *job) tierChanges() tierChanges {
	return tierChanges{smallUploads: j.smallUploads, start: j.trimmed.start}
}

// merge does one merge, so that the backlogs of a node's partitions take turns.
func (j *job) merge() error {
	var was tierChanges
	j.update(func() { was = j.tierChanges() })
	retention := j.ref.Config().Retention
	more, err := j.merger.Step(j.withWriter, tierstore.MergeLimitsFor(j.objectBytes(), retention.Bytes, retention.Age))
	j.damage.Store(j.merger.Damage)
	if err == nil && !more {
		j.update(func() { j.schedule.merges.finished(was, j.merger.Damage != nil, time.Now()) })
	}
	return err
}

// describeMergeDamage names one of the objects that merges could not read. It is called with mu held.
func (u *Uploader) describeMergeDamage(s *tierapi.TierStatus) {
	var first *tierstore.Damage
	var name string
	var partitions int
	for ref, j := range u.jobs {
		damage, head := j.damage.Load(), j.log.Head()
		if damage == nil || head.Empty() || damage.End <= head.Start {
			continue
		}
		partitions++
		if id := ref.ID().String(); first == nil || id < name {
			first, name = damage, id
		}
	}
	if first != nil {
		s.Unreadable = true
		tierapi.Warn(s, "a merge cannot read tiered offsets %d to %d of %s: %v (partitions: %d; docs/kafka/tiered-storage.md#when-the-tier-fails)", first.First, first.End-1, name, first.Err, partitions)
	}
}
