// Package fleet is the cluster's side of edge agents: join tokens, the port that hosts dial,
// their reports, and staged rollouts. Package edge is the host's side, and
// docs/internals/fleet.md describes the protocol between them.
package fleet

import (
	"slices"

	"github.com/sluicehq/sluice/runtime/admin"
)

// View is a Fleet with what only the overview needs.
type View struct {
	admin.Fleet
	// Agents are those of all hosts, summed by definition.
	Agents []Agent `json:"-"`
}

// The values of FleetHost.Health.
const (
	OK      = "ok"
	Warning = "warning"
	Error   = "error"
)

func rank(health string) int { return slices.Index([]string{OK, Warning, Error}, health) }

// The states of a rollout.
const (
	Running     = "running"
	Done        = "done"
	RollingBack = "rolling-back"
	RolledBack  = "rolled-back"
)
