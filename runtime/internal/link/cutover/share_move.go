package cutover

import (
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/kafka/sharestate"
)

// shareStates are those of one group.
type shareStates map[partition.ID]sharestate.State

// shareMove says how a group goes on in the copies of its partitions.
type shareMove struct {
	States shareStates
	// Inexact are the partitions in which it may get acknowledged records again.
	Inexact []partition.ID
	// NotBegun are those in which neither cluster has a start offset for it. They are not in States.
	NotBegun []partition.ID
}

// planShareMove decides the move of a group from the source to here, for partitions that end at ends.
func planShareMove(source, here groupProgress, ends map[partition.ID]int64) shareMove {
	subscribed := map[string]bool{}
	for id := range source {
		subscribed[id.Topic] = true
	}
	move := shareMove{States: shareStates{}}
	for id, end := range ends {
		theirs, assigned := source[id]
		ours, known := here[id]
		switch {
		case !subscribed[id.Topic]:
		case !assigned: // added while the group had no members; Kafka begins it at 0
			move.States[id] = sharestate.State{}
		case theirs.Start >= 0:
			state, exact := theirs.Resume(end)
			move.States[id] = state
			if !exact {
				move.Inexact = append(move.Inexact, id)
			}
		case !known || ours.Start < 0:
			move.NotBegun = append(move.NotBegun, id)
		case !theirs.Whole && ours.Start < end: // Kafka also describes a failure of its share coordinator as -1
			move.Inexact = append(move.Inexact, id)
		}
	}
	return move
}

// Pending returns the partitions in which here has another state, and is not further.
func (s shareStates) Pending(here groupProgress) (ids []partition.ID) {
	for id, state := range s {
		if ours, known := here[id]; !known || ours.Start <= state.Start && !ours.Equal(state) {
			ids = append(ids, id)
		}
	}
	return ids
}
