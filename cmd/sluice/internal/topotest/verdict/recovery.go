package verdict

import (
	"fmt"
	"slices"
	"sort"
	"time"

	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/report"
	"github.com/sluicehq/sluice/internal/chaos"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// recovery is how long a destination got nothing after a fault had healed.
type recovery struct {
	fault       *Fault
	destination *Destination
	took        time.Duration
	never       bool
}

// measureRecovery finds the slowest recovery. Only events created since the fault began count,
// so a write from before it that is seen late is not taken for one.
func (j *evaluation) measureRecovery() {
	for i := range j.Faults {
		for d := range j.Route.Destinations {
			if r := j.recoveryOf(&j.Faults[i], d); !j.slowest.never && (r.never || r.took > j.slowest.took) {
				j.slowest = r
			}
		}
	}
	j.counts.Recovery, j.counts.NotRecovered = j.slowest.took, j.slowest.never
}

func (j *evaluation) recoveryOf(f *Fault, d int) recovery {
	r := recovery{fault: f, destination: j.Route.Destinations[d]}
	first := time.Duration(-1)
	for n := sort.Search(len(j.Events), func(n int) bool { return j.Events[n].Created >= f.Start }); n < len(j.Events); n++ {
		created, arrived := j.Events[n].Created, j.tallies[d].First[n]
		if first >= 0 && created > first {
			break
		}
		if at := arrived.Sub(j.Start); !arrived.IsZero() && at >= f.End && (first < 0 || at < first) {
			first = at
		}
		// A destination that gets few events may have been sent none since.
		share := j.Classes[n%len(j.Classes)][d]
		r.never = r.never || share.Copies > 0 && !share.Optional && created >= f.Up && j.tallies[d].Copies(n) == 0
	}
	if first < 0 {
		return r
	}
	// The time in which another fault holds delivery up is measured with that one.
	for _, other := range j.Faults {
		if other.End > f.End && other.Start < first {
			first = max(other.Start, f.End)
		}
	}
	r.took, r.never = first-f.End, false
	return r
}

func (j *evaluation) explainRecovery(limit time.Duration) report.Failure {
	r := j.slowest
	if r.never {
		return report.Failure{Message: fmt.Sprintf("no recovery, expected within %s", limit),
			Why: fmt.Sprintf("%s got no new event after %s had healed", r.destination, r.fault),
			Fix: "run it again with --keep, and read the nodes' logs"}
	}
	f := report.Failure{Message: fmt.Sprintf("recovery took %s, expected at most %s", r.took.Round(time.Millisecond), limit),
		Why: fmt.Sprintf("%s healed at %s, and %s got its next event at %s", r.fault, seconds(r.fault.End), r.destination, seconds(r.fault.End+r.took))}
	start := min(r.fault.Up-r.fault.End, r.took)
	if r.fault.Kind == chaos.KillNode {
		f.Why += fmt.Sprintf("\n%s of that passed until the node and its sources ran again", start.Round(time.Millisecond))
	}
	stages := r.destination.stages()
	sink := slices.IndexFunc(stages, func(s Stage) bool { return s.Actor() == r.fault.Actor })
	if r.fault.Kind == chaos.FailSink && sink >= 0 && len(r.destination.Ends) == 1 {
		f.Why += "\na sink that has failed waits before it tries again, and longer after each failure"
		f.Fix = fmt.Sprintf("put %s into a failover group with a second sink, which delivers meanwhile; or ", stages[sink])
	}
	reader := slices.IndexFunc(stages, func(s Stage) bool { return s.is(kinds.Source, "kafka") || s.is(kinds.Channel, "kafka") })
	if r.fault.Kind == chaos.KillNode && reader >= 0 && r.took-start > time.Second {
		f.Why += fmt.Sprintf("\n%s gets its partitions back only when its group has timed out the killed member", stages[reader])
		f.Fix = "lower kafka.consumer.session.timeout.ms; or "
	}
	f.Fix += fmt.Sprintf("expect recovery: %s", (r.took*2).Truncate(time.Second)+time.Second)
	return f
}
