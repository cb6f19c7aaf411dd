// Package rewind is what "sluice source rewind" asks of a kind of source, and what that answers.
//
// A rewind rewrites the positions of a stopped source, so a running source has no code for it.
// Each file or partition moves atomically and never forward: an interrupted rewind can be repeated.
package rewind

import (
	"context"
	"strconv"
)

// Planner is a source that can be rewound. It is made with its checkpoints, and never run.
type Planner interface {
	// PlanRewind changes nothing.
	PlanRewind(context.Context, Request) (Plan, error)
}

// Plan is a rewind that has not happened yet.
type Plan struct {
	// Moves has each selected file or partition, also those that stay where they are.
	Moves []Move
	// Prepare, unless nil, changes what lies outside the store. It runs before Checkpoints are stored.
	Prepare func(context.Context) error
	// Checkpoints replace those of their streams in all channels.
	Checkpoints []Checkpoint
}

// Checkpoint is the new position of a stream, as the source would emit it.
type Checkpoint struct {
	Stream string
	Pos    uint64
	Data   []byte
	Gone   bool
}

// Move is the effect of a rewind on one file, partition, journal or table.
type Move struct {
	Name   string `json:"name"`
	From   string `json:"from"`
	To     string `json:"to"`
	Amount int64  `json:"amount"` // that is read again, or Unknown
	Unit   string `json:"unit"`   // in the plural
}

// Unknown is the Amount of a Move that cannot be counted.
const Unknown = -1

// Back returns where a stream continues whose channels are between lowest and highest, and
// whether that is a move. No channel goes forward, since it would miss events.
func Back(target, lowest, highest int64) (to int64, moved bool) {
	if target >= highest {
		return highest, false
	}
	return min(target, lowest), true
}

// Between is the Move between two numeric positions.
func Between(name string, from, to int64, unit string) Move {
	return Move{Name: name, From: strconv.FormatInt(from, 10), To: strconv.FormatInt(to, 10), Amount: from - to, Unit: unit}
}
