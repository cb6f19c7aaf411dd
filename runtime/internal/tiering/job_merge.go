package tiering

import (
	"time"

	"github.com/sluicehq/sluice/internal/tiered"
)

// tierChanges is called with mu held.
func (j *job) tierChanges() tierChanges {
	return tierChanges{smallUploads: j.smallUploads, start: j.trimmed.start}
}

// merge does one merge, so that the backlogs of a node's partitions take turns.
func (j *job) merge() error {
	var was tierChanges
	j.update(func() { was = j.tierChanges() })
	retention := j.ref.Config().Retention
	more, err := j.merger.Step(j.withWriter, tiered.MergeLimitsFor(j.objectBytes(), retention.Bytes, retention.Age))
	j.damage.Store(j.merger.Damage)
	if err == nil && !more {
		j.update(func() { j.schedule.merges.finished(was, j.merger.Damage != nil, time.Now()) })
	}
	return err
}

// describeMergeDamage names one of the objects that merges could not read. It is called with mu held.
func (u *uploader) describeMergeDamage(s *TierStatus) {
	var first *tiered.Damage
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
		s.warn("a merge cannot read tiered offsets %d to %d of %s: %v (partitions: %d; docs/kafka/tiered-storage.md#when-the-store-fails)", first.First, first.End-1, name, first.Err, partitions)
	}
}
