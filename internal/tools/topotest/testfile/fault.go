package testfile

import (
	"time"

	"github.com/sluicehq/sluice/runtime/chaos"
	"github.com/sluicehq/sluice/topologies"
)

// Fault is one entry of a test's schedule.
type Fault struct {
	Pos topologies.Pos
	// At is when the fault starts, from the start of the load. If Every is set, it
	// repeats at about that interval until the load ends, and At is its first time.
	At, Every time.Duration
	// Spec has its defaults filled in, and For is at most Every. Nodes are called n1, n2
	// and n3. Where Actor, Nodes or Groups is needed and empty, the seed chooses it.
	Spec chaos.Fault
}
