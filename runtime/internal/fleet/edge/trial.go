package edge

import (
	"slices"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/fleet"
	"github.com/sluicehq/sluice/runtime/internal/verdict"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// trial is what a version is compared with during its rollout.
type trial struct {
	before  verdict.Snapshot
	plan    topologies.Plan
	applied time.Time
}

// trials are those that run, by topology. They are safe for concurrent use.
type trials struct{ byTopology sync.Map }

// check adds the verdicts to a report's topologies. observe is called only if there is a trial.
func (all *trials) check(topologies []admin.HostTopology, observe func() verdict.Snapshot) {
	observe = sync.OnceValue(observe)
	for i := range topologies {
		if t, ok := all.byTopology.Load(topologies[i].Name); ok {
			t.(*trial).check(&topologies[i], observe(), time.Now())
		}
	}
}

func (t *trial) check(report *admin.HostTopology, is verdict.Snapshot, now time.Time) {
	v := verdict.Check(t.before, is, t.plan, now.Sub(t.applied))
	switch {
	case len(v.Failing) > 0:
		report.Failing = v.Failing[0].String()
	case len(v.AsBefore) > 0:
		report.Unchecked = "it fails as before: " + v.AsBefore[0].String()
	case len(v.Paused) > 0:
		report.Unchecked = v.Paused[0].Path + " is paused, so the change cannot be checked; resume it, or deploy with --no-wait"
	case len(v.Pending) > 0:
		report.Starting = v.Pending[0].Path
	}
}

// noteFiltered keeps the counts of the sources that plan has replaced, for the report of a rollback.
// It comes before r.running changes.
func (r *reconciler) noteFiltered(topology string, before verdict.Snapshot, plan topologies.Plan) {
	if plan.Count(topologies.Start, topologies.Restart, topologies.Adjust) == 0 && !stopsSource(plan) { // an undo first restores a version, and then gives it a new number
		return
	}
	note := admin.HostFiltered{Topology: topology, Version: r.running[topology].Version}
	for _, f := range verdict.FilteredBefore(before, plan) {
		note.Events += f.Events
	}
	if note.Events > 0 {
		r.link.log.Info("a replaced version had filtered out events", "topology", topology, "version", note.Version, "events", note.Events)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.filtered = slices.DeleteFunc(slices.Clone(r.filtered), func(f admin.HostFiltered) bool { return f.Topology == topology })
	if note.Events > 0 {
		r.filtered = slices.Insert(r.filtered[:min(len(r.filtered), fleet.MaxComponents-1)], 0, note)
	}
}

// stopsSource is false for agents that are retiring already.
func stopsSource(plan topologies.Plan) bool {
	return slices.ContainsFunc(plan.Changes, func(c topologies.Change) bool { return c.Category == kinds.Source && c.Action == topologies.Stop })
}

// stopOfSources is the part of a topology's removal that noteFiltered needs.
func stopOfSources(topology string, agents []agent.Status) (plan topologies.Plan) {
	for _, a := range agents {
		for _, s := range a.Sources {
			if a.Topology == topology {
				plan.Changes = append(plan.Changes, topologies.Change{Agent: a.Name, Category: kinds.Source, Name: s.Name, Action: topologies.Stop})
			}
		}
	}
	return plan
}
