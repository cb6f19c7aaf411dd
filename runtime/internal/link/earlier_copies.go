package link

import (
	"slices"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/topiccopy"
	"github.com/sluicehq/sluice/runtime/internal/link/copyback"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
)

// What a new copy of a topic tells the readers that have positions in a deleted one. It does no I/O.

// shiftGroupsMax bounds the group offsets of one partition's Shift.
const shiftGroupsMax = 4

// shifts returns how a rollback has moved the offsets of each partition.
func (m mirror) shifts(progress func(partition.ID) copyback.Progress, translated map[copyback.At]int64) (shifts []topiccopy.Shift) {
	groups := map[partition.ID][]int64{}
	for at := range translated {
		groups[at.ID] = append(groups[at.ID], at.Offset)
	}
	for _, id := range partitionsOf(m) {
		p := progress(id)
		s := topiccopy.Shift{Equal: p.Equal, End: p.Local, SourceEnd: p.Source, Late: p.Late.Count, LateFrom: p.Late.From, LateTo: p.Late.To}
		if stable := offsetAt(m.Stable, id.Index); stable < offsetAt(m.Ends, id.Index) { // the source may have committed what a failover aborted here
			s = topiccopy.Unshifted(min(stable, p.Equal))
		}
		known := map[int64]int64{}
		for _, offset := range slices.Backward(slices.Sorted(slices.Values(groups[id]))) {
			if low, high := s.Bounds(offset); low < high && len(known) < shiftGroupsMax {
				known[offset] = translated[copyback.At{ID: id, Offset: offset}]
			}
		}
		s.Groups = known
		shifts = append(shifts, s)
	}
	return topiccopy.Bounded(shifts)
}

// earlierCopies returns Mirror.Earlier for the copy that follows a deleted one.
func earlierCopies(deleted linkmeta.Mirror) []topiccopy.Earlier {
	if len(deleted.Ends) == 0 { // it had only the source's records
		return deleted.Earlier
	}
	last := topiccopy.Earlier{Created: deleted.Created, Shifts: deleted.Shifts}
	if last.Shifts == nil {
		for index := range int32(len(deleted.Ends)) {
			if !(mirror{Mirror: deleted}).recreated(index) {
				last.Shifts = append(last.Shifts, topiccopy.Unshifted(offsetAt(deleted.Stable, index)))
			}
		}
	}
	return topiccopy.Append(deleted.Earlier, last)
}
