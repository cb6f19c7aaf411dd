package edge

import (
	"sync"
	"time"

	"github.com/sluicehq/sluice/runtime/internal/fleet"
	"github.com/sluicehq/sluice/runtime/internal/verdict"
	"github.com/sluicehq/sluice/topologies"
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
func (all *trials) check(topologies []fleet.HostTopology, observe func() verdict.Snapshot) {
	observe = sync.OnceValue(observe)
	for i := range topologies {
		if t, ok := all.byTopology.Load(topologies[i].Name); ok {
			t.(*trial).check(&topologies[i], observe(), time.Now())
		}
	}
}

func (t *trial) check(report *fleet.HostTopology, is verdict.Snapshot, now time.Time) {
	v := verdict.Check(t.before, is, t.plan, now.Sub(t.applied))
	switch {
	case len(v.Failing) > 0:
		report.Failing = v.Failing[0].String()
	case len(v.AsBefore) > 0:
		report.Unchecked = "it fails as before: " + v.AsBefore[0].String()
	case len(v.Paused) > 0:
		report.Unchecked = v.Paused[0].Part + " is paused, so the change cannot be checked; resume it, or deploy with --no-wait"
	case len(v.Pending) > 0:
		report.Starting = v.Pending[0].Part
	}
}
