package node

import (
	"fmt"
	"slices"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/internal/health"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/topologies"
)

// monitorHealth has the actors checked while no watchdog does that. It is no actor, so that the
// failure of any actor is reported.
func (r *reporter) monitorHealth() (stop func()) {
	report := func(found []health.Problem) {
		if b := r.cluster.Broker(); b != nil {
			b.Watchdog.ReportActors(found)
		}
	}
	return startLoop(r.env.Log, "health monitor", func(done <-chan struct{}) { r.env.tree.Monitor(done, report) })
}

// Problems returns the problems of Status, without a fence. Unlike Status it does not touch the disk.
func (r *reporter) Problems() []health.Problem {
	if b := r.cluster.Broker(); b != nil {
		return shownProblems(b.Watchdog.Problems(b.Catalog.Node()))
	}
	return shownProblems(append(broker.ActorProblems(r.env.tree.Problems()), broker.StoreProblems(r.env.store)...))
}

// shownProblems prepares the problems of one node for the admin API.
func shownProblems(reported []health.Problem) (shown []health.Problem) {
	// Actors hang on a slow disk after a restart too, and a damaged store does not open again.
	futile := slices.ContainsFunc(reported, health.Problem.OfStorage)
	for _, p := range reported {
		p.Reason = topologies.Redact(p.Reason) // it may quote a secret that its node does not know
		if p.More > 0 {
			p.Reason += fmt.Sprintf(" (and %d more)", p.More)
		}
		p.NeedsRestart = p.NeedsRestart && !futile
		shown = append(shown, p)
	}
	return shown
}

// diskWarnings names the data disks that are full.
func (r *reporter) diskWarnings() []admin.Reason {
	if b := r.cluster.Broker(); b != nil {
		return reasonsOf("node", agent.Running, b.Watchdog.Warnings(b.Catalog.Node()))
	}
	return nil
}

// groupWarnings name the streams groups that cannot work. An application's mistake does not make a node unhealthy.
func groupWarnings(kafka *admin.KafkaStatus) (reasons []admin.Reason) {
	if kafka == nil {
		return nil
	}
	for _, g := range kafka.UnreadyGroups {
		reasons = append(reasons, g.Warning())
	}
	return reasons
}

// drainWarnings reminds of an operator's drain of this node.
func (r *reporter) drainWarnings() []admin.Reason {
	b, image := r.cluster.Broker(), r.cluster.metadata()
	if b == nil || image == nil || !image.Drained(b.Catalog.Node()) {
		return nil
	}
	me, _ := image.Broker(b.Catalog.Node())
	self := admin.ClusterNode{Name: r.env.Config.Name, Fallback: image.IsFallback(me)}
	return []admin.Reason{{Part: "node", State: agent.Running, Reason: self.DrainWarning()}}
}

// firstFailed describes a FAILED actor that makes the node unready; "" if there is none.
func firstFailed(shown []health.Problem) string {
	for _, p := range shown {
		if p.Failed && p.Blocks {
			return p.Reason
		}
	}
	return ""
}
