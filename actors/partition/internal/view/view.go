// Package view says which replica a component belongs to, and where that replica stands in its
// log and its Raft group.
package view

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/sluicehq/sluice/persistence/record"
)

// ID names a partition.
type ID struct {
	Topic string
	Index int32
}

func (id ID) String() string { return fmt.Sprintf("%s-%d", id.Topic, id.Index) }

// ErrNotLeader refuses what only a replica that is Leading does.
var ErrNotLeader = errors.New("this node is not the partition's leader")

// View belongs to the actor's goroutine. The core writes it and the other components read it,
// except that one which proposes batches moves Next past them.
type View struct {
	ID     ID
	Node   uint64
	Logger *slog.Logger

	// What others see once it is published.
	// Start <= HW; a log that goes on after a snapshot may end below both.
	Start, Stable, HW, End record.Offset
	Epoch                  int32  // of the leader known last
	Leader                 uint64 // 0: none is known
	Leading                bool   // and what is committed is known here
	Alone                  bool   // the group has no other member

	// What raft said last. A leader is told of when it knows what is committed:
	// then Leading.
	Term, Lead uint64
	Leads      bool
	Unclean    bool // neither votes nor serves

	Applied uint64        // index of the last entry applied
	Next    record.Offset // of the next batch
	Now     int64         // ms since the epoch
	Ticks   int
}
