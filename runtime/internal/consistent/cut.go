// Package consistent decides when a copy of a running cluster may mark input as consumed. A link's
// checkpoints and the tier's restore points are both such a consistent cut.
//
// The package does no I/O, and reads no clock. docs/internals/recovery.md has the design.
package consistent

import (
	"fmt"
	"maps"
	"strings"

	"github.com/sluicehq/sluice/internal/cluster/inventory"
)

// HoldsPositions reports whether a topic's records say how far consumers are.
func HoldsPositions(topic string) bool { return inventory.RoleOf(topic) == inventory.Positions }

// PurgedByOwner reports whether a topic's only reader deletes what it no longer needs, as Kafka
// Streams and channels do.
func PurgedByOwner(topic string) bool {
	return strings.HasSuffix(topic, "-repartition") || HoldsPositions(topic) || inventory.RoleOf(topic) == inventory.Events
}

// Offsets has one offset for each partition.
type Offsets[P comparable] map[P]int64

// KeepThoseOf removes the partitions that other lacks.
func (o Offsets[P]) KeepThoseOf(other Offsets[P]) {
	maps.DeleteFunc(o, func(p P, _ int64) bool {
		_, stays := other[p]
		return !stays
	})
}

// Consumed is what marks input as consumed, besides the group offsets, which are read with it.
type Consumed[P comparable] struct {
	Starts    Offsets[P] // log starts
	Positions Offsets[P] // log ends of the topics that hold positions
}

// Any reports whether c marks any input.
func (c Consumed[P]) Any() bool {
	for _, offsets := range []Offsets[P]{c.Starts, c.Positions} {
		for _, offset := range offsets {
			if offset > 0 {
				return true
			}
		}
	}
	return false
}

// Cut says how far the source's consumers were at one time, and what they may have written by then.
// Its fields are read from the source in their order, each after the one before is complete.
//
// Invariant: a consumer writes its output before it marks its input as consumed, so the output for
// Consumed lies below Ends. A copy for which Missing is nil in every partition of Ends therefore
// has that output, committed, and may take Consumed and the group offsets.
type Cut[P comparable] struct {
	Consumed[P]
	// Committing says that a transaction may have been committed, and not yet have had all its
	// markers. It is safe to set without asking, at the cost of waiting for ongoing transactions.
	Committing bool
	// Ends are the log ends. The partitions are listed again for them, as a consumer may have
	// created a topic for its output meanwhile.
	Ends Offsets[P]

	settled map[P]bool // see Settle
}

// Log is one look at a partition: its last stable offset and its high watermark.
type Log struct{ Stable, End int64 }

// Missing says what the copy of p lacks for c, or nil.
func (c *Cut[P]) Missing(p P, copied Log) error {
	switch end := c.Ends[p]; {
	case copied.End < end:
		return fmt.Errorf("%v is copied up to offset %d of %d", p, copied.End, end)
	case c.open(p, copied):
		return fmt.Errorf("the transaction at offset %d of %v is open", copied.Stable, p)
	}
	return nil
}

// Settle is for a copy that cannot tell its last stable offset. It reports whether the transactions
// below the end of p have ended at the source. That end then moves past their markers, but only
// once, so that a copy reaches it under load.
func (c *Cut[P]) Settle(p P, source Log) bool {
	if c.open(p, source) {
		return false
	}
	if c.settled == nil {
		c.settled = map[P]bool{}
	}
	if !c.settled[p] {
		c.settled[p] = true
		c.Ends[p] = max(c.Ends[p], source.End)
	}
	return true
}

// open reports whether l may lack a marker that c depends on.
func (c *Cut[P]) open(p P, l Log) bool {
	return c.Committing && !c.settled[p] && l.Stable < c.Ends[p]
}

// KeepThoseOf stops c from waiting for partitions that a later cut no longer has.
func (c *Cut[P]) KeepThoseOf(later *Cut[P]) {
	c.Starts.KeepThoseOf(later.Ends)
	c.Positions.KeepThoseOf(later.Positions)
	c.Ends.KeepThoseOf(later.Ends)
}
