package admin

import (
	"context"
	"time"

	"github.com/sluicehq/sluice/internal/cluster/planner"
)

// The defaults and limits of BalanceOptions.
const (
	BalanceTolerancePercent    = 10
	BalanceMaxMoves            = 5
	BalanceTolerancePercentMax = 100
	BalanceMaxMovesMax         = 100
)

// BalanceOptions are the settings of a balance. One that is zero has its default, or keeps its
// value in a balance that is running.
type BalanceOptions struct {
	TolerancePercent int `json:"tolerancePercent,omitempty"`
	MaxMoves         int `json:"maxMoves,omitempty"`
	// ThrottleBytesPerSecond replaces the cluster's throttle for these moves; a rate of 0 is no limit.
	ThrottleBytesPerSecond *int64 `json:"throttleBytesPerSecond,omitempty"`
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
	BalanceNone       = "none"
	BalanceRunning    = "running"
	BalanceDone       = "done"
	BalanceIncomplete = "incomplete"
	BalanceCancelled  = "cancelled"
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

// PlanBalance says what StartBalance would do.
func (c *Client) PlanBalance(ctx context.Context, o BalanceOptions) (BalancePlan, error) {
	return post[BalancePlan](ctx, c, "/api/v1/cluster/balance/plan", o)
}

// StartBalance begins to even out bytes, traffic and counts, or changes the options of a running balance.
func (c *Client) StartBalance(ctx context.Context, o BalanceOptions) (BalanceStarted, error) {
	return post[BalanceStarted](ctx, c, "/api/v1/cluster/balance/start", o)
}

// CancelBalance begins to end the running balance, if there is one, and returns the status before that.
func (c *Client) CancelBalance(ctx context.Context) (BalanceStatus, error) {
	return post[BalanceStatus](ctx, c, "/api/v1/cluster/balance/cancel", struct{}{})
}

// BalanceStatus describes the running or last balance.
func (c *Client) BalanceStatus(ctx context.Context) (BalanceStatus, error) {
	return get[BalanceStatus](ctx, c, "/api/v1/cluster/balance/status")
}
