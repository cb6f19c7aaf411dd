package controller

import (
	"slices"
	"time"

	"github.com/sluicehq/sluice/persistence/record"
)

// stalledAfter is how long a move may copy nothing before it stops counting against the
// scheduler's limits. It spans several measurements of the disks.
const stalledAfter = 3 * measuredFor

// moveID tells a move from all others, also from earlier ones of its partition.
type moveID struct {
	topic TopicID
	index int32
	at    record.Offset
}

// copied is how much the new replicas of a move have, and since when.
type copied struct {
	bytes int64
	since time.Time
}

// progress tells the moves that use the network from those that are stuck. A stuck move
// stays in the metadata, and counts again when it goes on. progress holds only moves that
// were under way at the last prune.
type progress map[moveID]copied

// advances reports whether the move of p is copying, or may be about to.
func (pr progress) advances(image *Image, t *Topic, p *Partition, in Input, now time.Time) bool {
	if p.Target == nil || !in.hasLeader(t, p) {
		return false
	}
	added := slices.DeleteFunc(slices.Clone(p.Target), func(node int32) bool { return slices.Contains(p.Replicas, node) })
	if image.up(added) < len(added) || slices.ContainsFunc(added, in.isFull) {
		return false
	}
	if in.usage == nil {
		return true // disks are not measured
	}
	var bytes int64
	for _, node := range added {
		// A replica that has caught up grows with the producers, whatever becomes of the move.
		if has := in.usage[node].Replicas[t.ID][p.Index]; has.Filling {
			bytes += has.Bytes
		}
	}
	id := moveID{t.ID, p.Index, p.TargetAt}
	if was, known := pr[id]; !known || was.bytes != bytes {
		pr[id] = copied{bytes, now}
	}
	return now.Sub(pr[id].since) < stalledAfter
}

// prune forgets the moves that have ended.
func (pr progress) prune(image *Image) {
	for id := range pr {
		t, ok := image.byID[id.topic]
		if !ok || int(id.index) >= len(t.Partitions) {
			delete(pr, id)
		} else if p := &t.Partitions[id.index]; p.Target == nil || p.TargetAt != id.at {
			delete(pr, id)
		}
	}
}

func (in Input) hasLeader(t *Topic, p *Partition) bool {
	return in.led == nil || in.led(t.Name, p.Index)
}

// measured is in with the scheduler's view of the disks; false: that is being taken.
func (in Input) measured() (_ Input, ok bool) {
	if in.recentUsage == nil {
		return in, true
	}
	in.usage, ok = in.recentUsage()
	return in, ok
}
