// Package balance carries out sluice cluster balance: it measures the nodes, has package planner
// choose the moves, and starts them a few at a time.
//
// A balance is a job in the cluster's metadata, which the node that is the controller advances. So it
// outlives the command and the controller. Its throttle is stored with it and ends with it.
package balance

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/sluicehq/sluice/runtime/internal/balance/planner"
)

// The defaults and limits of BalanceOptions.
const (
	DefaultTolerancePercent = 10
	DefaultMaxMoves         = 5
	TolerancePercentMax     = 100
	MaxMovesMax             = 100
)

var (
	// ErrRefused is an invalid request.
	ErrRefused = errors.New("cannot balance")
	// ErrUnsupported says that the node measures no load.
	ErrUnsupported = errors.New("cannot balance bytes and traffic")
)

// BalanceOptions are the settings of a balance. One that is zero has its default, or keeps its
// value in a balance that is running.
type BalanceOptions struct {
	TolerancePercent int `json:"tolerancePercent,omitempty"`
	MaxMoves         int `json:"maxMoves,omitempty"`
	// ThrottleBytesPerSecond replaces the cluster's throttle for these moves; a rate of 0 is no limit.
	ThrottleBytesPerSecond *int64 `json:"throttleBytesPerSecond,omitempty"`
}

func (o BalanceOptions) check() error {
	switch {
	case o.TolerancePercent < 0 || o.TolerancePercent > TolerancePercentMax:
		return fmt.Errorf("%w: tolerancePercent is %d; want 1 to %d", ErrRefused, o.TolerancePercent, TolerancePercentMax)
	case o.MaxMoves < 0 || o.MaxMoves > MaxMovesMax:
		return fmt.Errorf("%w: maxMoves is %d; want 1 to %d", ErrRefused, o.MaxMoves, MaxMovesMax)
	case o.ThrottleBytesPerSecond != nil && *o.ThrottleBytesPerSecond < 0:
		return fmt.Errorf("%w: throttleBytesPerSecond is negative; want a rate, or 0 for no limit", ErrRefused)
	}
	return nil
}

var defaults = BalanceOptions{TolerancePercent: DefaultTolerancePercent, MaxMoves: DefaultMaxMoves}

// or fills in what o leaves out.
func (o BalanceOptions) or(other BalanceOptions) BalanceOptions {
	return BalanceOptions{
		TolerancePercent:       cmp.Or(o.TolerancePercent, other.TolerancePercent),
		MaxMoves:               cmp.Or(o.MaxMoves, other.MaxMoves),
		ThrottleBytesPerSecond: cmp.Or(o.ThrottleBytesPerSecond, other.ThrottleBytesPerSecond),
	}
}

// BalancePlan is what a balance would do now.
type BalancePlan struct {
	Nodes []planner.NodePlan    `json:"nodes"`
	Moves []planner.PlannedMove `json:"moves"`
	// DiskMoves are planned again when Moves are done.
	DiskMoves        []planner.DiskMove `json:"diskMoves,omitempty"`
	CopyBytes        int64              `json:"copyBytes"`
	TolerancePercent int                `json:"tolerancePercent"`
	// Warnings say what is left out, and what no move can even out.
	Warnings []string `json:"warnings,omitempty"`
	// Obstacle is the lack of space that keeps the moves from being enough.
	Obstacle string `json:"obstacle,omitempty"`
}

// The states of a balance.
const (
	None       = "none"
	Running    = "running"
	Done       = "done"
	Incomplete = "incomplete"
	Cancelled  = "cancelled"
)

// BalanceProgress is how far the running or last balance has come.
type BalanceProgress struct {
	// Number counts the balances of the cluster.
	Number  int            `json:"number"`
	State   string         `json:"state"`
	Started time.Time      `json:"started,omitzero"`
	Options BalanceOptions `json:"options"`
	// Reason says why it waits, or is incomplete.
	Reason   string   `json:"reason,omitempty"`
	Warnings []string `json:"warnings,omitempty"`
	// Moved counts the partitions that are done, of Planned.
	Moved        int   `json:"moved"`
	Planned      int   `json:"planned"`
	CopiedBytes  int64 `json:"copiedBytes"`
	PlannedBytes int64 `json:"plannedBytes"`
}

// BalanceStatus is a balance with the moves that are copying records. CopiedBytes leaves those out.
type BalanceStatus struct {
	BalanceProgress
	// ThrottleBytesPerSecond is its own or else the cluster's; 0: none.
	ThrottleBytesPerSecond int64                 `json:"throttleBytesPerSecond,omitempty"`
	Copying                []planner.PlannedMove `json:"copying,omitempty"`
}

// BalanceStarted is the answer to a start.
type BalanceStarted struct {
	// Plan is nil if a balance was running already.
	Plan   *BalancePlan  `json:"plan,omitempty"`
	Status BalanceStatus `json:"status"`
}
