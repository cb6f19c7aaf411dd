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
	"github.com/sluicehq/sluice/internal/chaos"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/internal/faults"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
	"github.com/sluicehq/sluice/topologies"
)

// newChaos returns the faults of the node and of its cluster. Without --allow-chaos they have no injectors.
func newChaos(env *environment, cluster *membership, running agentFinder, slowDisk *faults.SlowDisk) (*faults.Registry, *faults.Cluster) {
	r, allowed := faults.NewRegistry(env.Config.Name, env.Log), env.Config.AllowChaos
	if allowed {
		registerLocalFaults(r, env, cluster, running, slowDisk)
	}
	c := &faults.Cluster{Local: faults.NewNode(r, allowed)}
	c.Local.Records = storedRecords(cluster, slowDisk)
	if cluster.meeting == nil {
		c.Peers = peerhttp.New(peerhttp.Options{Members: cluster.members})
		return r, c
	}
	c.Peers = faults.OutOfBandPeers(env.Config.BrokerID(), cluster.meeting.transport.OutOfBand(), cluster.members)
	if allowed {
		cluster.meeting.network.Register(r, c.Peers.Find)
	}
	return r, c
}

// storeFaults is the store's fault point; nil without --allow-chaos.
func storeFaults(c config.Node, slow *faults.SlowDisk) persistence.Faults {
	if !c.AllowChaos {
		return nil
	}
	return slow
}

// registerLocalFaults installs the fault points of the actors, the disk and the clock.
func registerLocalFaults(r *faults.Registry, env *environment, cluster *membership, running agentFinder, slowDisk *faults.SlowDisk) {
	env.tree.EnableFaults()
	actors := faults.Actors{Tree: env.tree, HasSink: func(agent, sink string) bool {
		a, ok := running(agent)
		return ok && slices.ContainsFunc(a.Components.Definition().Sinks, func(c topologies.Component) bool { return c.Name == sink })
	}}
	actors.BeforeSuspend = func(path string) {
		name, _, _ := strings.Cut(strings.TrimPrefix(path, "agent/"), "/")
		if a, ok := running(name); ok {
			a.Report.Status() // the agent keeps its channels' counts for the time of the fault
		}
	}
	clock := faults.Clock{Points: env.tree.Faults(), Retention: func() (time.Duration, string) {
		if b := cluster.Broker(); b != nil {
			return b.Catalog.ShortestRetention()
		}
		return 0, ""
	}}
	r.Register(chaos.KillActor, actors.Kill)
	r.Register(chaos.PauseActor, actors.Pause)
	r.Register(chaos.FailSink, actors.FailSink)
	r.Register(chaos.SlowDisk, faults.OnKnownDisk(env.store, slowDisk.Inject))
	r.Register(chaos.StallDisk, faults.OnKnownDisk(env.store, slowDisk.Stall))
	r.Register(chaos.CorruptRecord, storedRecords(cluster, slowDisk).Corrupt)
	r.Register(chaos.FillDisk, faults.FillDisk(env.store))
	r.Register(chaos.ShiftClock, clock.Shift)
}

func storedRecords(m *membership, slowDisk *faults.SlowDisk) *faults.Records {
	return &faults.Records{Store: m.env.store, Disk: slowDisk, Replica: func(id partition.ID) (partition.Ref, error) {
		if b := m.Broker(); b != nil {
			return b.Catalog.Partition(id)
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
