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
	report := func(found []health.NodeProblem) {
		if b := r.cluster.Broker(); b != nil {
			b.Watchdog.ReportActors(found)
		}
	}
	return startLoop(r.env.Log, "health monitor", func(done <-chan struct{}) { r.env.tree.Monitor(done, report) })
}

// problems are what is wrong with this node.
func (r *reporter) problems() []health.NodeProblem {
	if b := r.cluster.Broker(); b != nil {
		return b.Watchdog.Problems(b.Catalog.Node())
	}
	return append(broker.ActorProblems(r.env.tree.Problems()), broker.StoreProblems(r.env.store)...)
}

// Problems returns the problems of Status, without a fence. Unlike Status it does not touch the disk.
func (r *reporter) Problems() []admin.NodeProblem { return nodeProblems(r.problems()) }

// nodeProblems takes the problems of one node.
func nodeProblems(problems []health.NodeProblem) (list []admin.NodeProblem) {
	// Actors hang on a slow disk after a restart too, and a damaged store does not open again.
	futile := slices.ContainsFunc(problems, health.NodeProblem.OfStorage)
	for _, p := range problems {
		list = append(list, admin.NodeProblem{
			Cause: p.Cause, Text: problemText(p), Blocks: p.Unready, Actor: p.Actor, Subject: p.Subject,
			Background: p.Background, NeedsRestart: p.NeedsRestart && !futile,
		})
	}
	return list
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
func firstFailed(problems []health.NodeProblem) string {
	for _, p := range problems {
		if p.Failed && p.Unready {
			return problemText(p)
		}
	}
	return ""
}

func problemText(p health.NodeProblem) string {
	text := topologies.Redact(p.Text) // it may quote a secret that its node does not know
	if p.More > 0 {
		text += fmt.Sprintf(" (and %d more)", p.More)
	}
	return text
}
