package node

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/admin"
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
	actors.BeforeSuspend = func(path string) {
		name, _, _ := strings.Cut(strings.TrimPrefix(path, "agent/"), "/")
		if a, ok := n.agent(name); ok {
			a.Status() // the agent keeps its channels' counts for the time of the fault
		}
	}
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
	r.Register(chaos.StallDisk, n.slowDisk.Stall)
	r.Register(chaos.CorruptRecord, storedRecords(n).Corrupt)
	r.Register(chaos.FillDisk, faults.FillDisk(n.store))
	r.Register(chaos.ShiftClock, clock.Shift)
}

func storedRecords(n *Node) *faults.Records {
	return &faults.Records{Store: n.store, Disk: n.slowDisk, Replica: func(id partition.ID) (partition.Ref, error) {
		if b := n.Broker(); b != nil {
			return b.Partition(id)
		}
		return partition.Ref{}, broker.ErrUnknownPartition
	}}
}

// faultWarnings puts the injected faults into the node's status, and so into sluice health and top.
// They include killed and paused nodes, which cannot report themselves. The console
// knows them by their prefix.
func faultWarnings(local *faults.Node) (warnings []admin.Reason) {
	report, _ := local.List(struct{}{}) // it cannot fail
	for _, a := range slices.Concat(report.Own, report.Others) {
		warnings = append(warnings, admin.Reason{
			Part: cmp.Or(a.Fault.Actor, "node"), State: agent.Running, Since: a.Started,
			Reason: fmt.Sprintf("injected fault: %s (%v left; sluice chaos heal %s)", a.Summary, chaos.Duration(a.Left().Round(time.Second)), a.ID),
		})
	}
	return warnings
}
