package fleet

import (
	"cmp"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/runtime/admin"
)

// rollout is the stored state of a topology on the hosts, which follow nothing else. Its methods
// have no I/O and no clock.
type rollout struct {
	admin.FleetRollout
	Strategy Strategy `json:"strategy"`
	// Revert says that the version is a rollback, which is never undone.
	Revert bool `json:"revert,omitempty"`
	// Seen is the newest version of the topology that this accounts for: Version, or its undo.
	Seen int `json:"seen"`
	// Stable runs on all hosts, except that while State is Running, Target runs on Trials.
	Stable Release  `json:"stable"`
	Target Release  `json:"target,omitzero"`
	Trials []string `json:"trials,omitempty"` // sorted
	// Filled is when the last stage got its hosts. Those that join later get Target too, but are not
	// waited for: an autoscaler would never let the rollout end.
	Filled time.Time `json:"filled,omitzero"`
}

func newRollout(d *controller.Deployment, stable, target Release) rollout {
	s := strategyOf(d)
	return rollout{Strategy: s, Revert: d.Back > 0, Seen: d.Version, Stable: stable, Target: target, FleetRollout: admin.FleetRollout{
		Topology: d.Name, Version: d.Version, Previous: stable.Version, Author: d.Author, Started: time.UnixMilli(d.At), State: Running, Stages: s.Stages,
	}}
}

func (r *rollout) onTrial(host string) bool {
	_, found := slices.BinarySearch(r.Trials, host)
	return found
}

func (r *rollout) isLate(h *storedHost) bool { return !r.Filled.IsZero() && h.Joined.After(r.Filled) }

func (r *rollout) assignment(name string, h *storedHost) Assignment {
	if r.State == Running && (r.onTrial(name) || r.isLate(h)) {
		return Assignment{Topology: r.Topology, Release: r.Target.on(h), Trial: true}
	}
	return Assignment{Topology: r.Topology, Release: r.Stable.on(h)}
}

// timers belong to one stored state of a rollout. A new controller starts them again.
type timers struct {
	version                              int64 // of the object
	began, lastUnhealthy, lastNotFailing time.Time
	waitingSince                         time.Time // for hosts to return; zero if it has not
}

func newTimers(version int64, now time.Time) *timers {
	return &timers{version: version, began: now, lastUnhealthy: now, lastNotFailing: now}
}

// advance takes a running rollout one step further, and reports whether it has changed.
func (r *rollout) advance(p progress, t *timers, now time.Time) bool {
	s := r.Strategy
	late := now.Sub(t.began) >= s.Timeout+s.Soak
	p.settle(s.Budget)
	countProgress(&r.FleetRollout, p)
	problem := cmp.Or(p.rejected, p.failing, p.pending)
	if problem != "" {
		t.lastUnhealthy = now
	}
	if p.failing == "" {
		t.lastNotFailing = now
	}
	switch {
	case p.hosts+p.admitted == 0 || s.Timeout == 0:
	case p.rejected != "", now.Sub(t.lastNotFailing) >= s.Timeout/3, problem != "" && late:
		if r.Reason = problem; !r.Revert {
			r.State = RollingBack
			return true
		}
	case problem != "":
		return false
	case r.admit(p, now):
		return true
	case p.oldestReport.Sub(t.lastUnhealthy) < s.Soak: // a frozen host still counts as connected
		return false
	default:
		for stage := r.Stage; ; r.Stage++ {
			if r.admit(p, now) {
				return true
			}
			if p.returning && p.checking < s.size(r.Stage, p.hosts) && t.mayWait(now) { // they would get the version unchecked
				t.began = now
				return r.Stage > stage
			}
			if r.Stage+1 == len(s.Stages) {
				break
			}
		}
	}
	r.Stable = r.Target
	r.end(Done, now)
	return true
}

// mayWait bounds the wait for hosts to return, since in a large fleet one has always just gone.
func (t *timers) mayWait(now time.Time) bool {
	t.waitingSince = cmp.Or(t.waitingSince, now)
	return now.Sub(t.waitingSince) < SilentAfter
}

// admit fills the current stage, and reports whether that has added a host. A skipped host is replaced.
func (r *rollout) admit(p progress, now time.Time) bool {
	n := min(r.Strategy.size(r.Stage, p.hosts)-p.checking, len(p.candidates))
	if n <= 0 {
		return false
	}
	r.Trials = slices.Concat(r.Trials, p.candidates[:n])
	slices.Sort(r.Trials)
	if r.Stage+1 == len(r.Strategy.Stages) {
		r.Filled = cmp.Or(r.Filled, now)
	}
	return true
}

func (r *rollout) end(state string, now time.Time) {
	r.State, r.Ended, r.Target, r.Trials, r.Filled = state, now, Release{}, nil, time.Time{}
}
