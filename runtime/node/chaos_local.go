package node

import (
	"slices"
	"time"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/chaos"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/internal/faults"
	"github.com/sluicehq/sluice/topologies"
)

// storeFaults is the store's fault point; nil without --allow-chaos.
func storeFaults(c config.Node, slow *faults.SlowDisk) persistence.Faults {
	if !c.AllowChaos {
		return nil
	}
	return slow
}

// registerLocalFaults installs the fault points of the actors, the disk and the clock.
func registerLocalFaults(r *faults.Registry, n *Node) {
	n.tree.EnableFaults()
	actors := faults.Actors{Tree: n.tree, HasSink: func(agent, sink string) bool {
		a, ok := n.agent(agent)
		return ok && slices.ContainsFunc(a.Definition().Sinks, func(c topologies.Component) bool { return c.Name == sink })
	}}
	clock := faults.Clock{Points: n.tree.Faults(), Retention: func() (time.Duration, string) {
		if b := n.Broker(); b != nil {
			return b.ShortestRetention()
		}
		return 0, ""
	}}
	r.Register(chaos.KillActor, actors.Kill)
	r.Register(chaos.PauseActor, actors.Pause)
	r.Register(chaos.FailSink, actors.FailSink)
	r.Register(chaos.SlowDisk, n.slowDisk.Inject)
	r.Register(chaos.FillDisk, faults.FillDisk(n.store))
	r.Register(chaos.ShiftClock, clock.Shift)
}
