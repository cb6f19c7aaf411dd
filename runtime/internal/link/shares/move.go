package shares

import (
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/kafka/sharestate"
)

// States are those of one group.
type States map[partition.ID]sharestate.State

// Move says how a group goes on in the copies of its partitions.
type Move struct {
	States States
	// Inexact are the partitions in which it may get acknowledged records again.
	Inexact []partition.ID
	// NotBegun are those in which neither cluster has a start offset for it. They are not in States.
	NotBegun []partition.ID
}

// PlanMove decides the move of a group from the source to here, for partitions that end at ends.
func PlanMove(source, here Group, ends map[partition.ID]int64) Move {
	subscribed := map[string]bool{}
	for id := range source {
		subscribed[id.Topic] = true
	}
	move := Move{States: States{}}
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
func (s States) Pending(here Group) (ids []partition.ID) {
	for id, state := range s {
		if ours, known := here[id]; !known || ours.Start <= state.Start && !ours.Equal(state) {
			ids = append(ids, id)
		}
	}
	return ids
}
