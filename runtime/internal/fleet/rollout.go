package fleet

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
)

// rollout is the stored state of a topology on the hosts, which follow nothing else. Its methods
// have no I/O and no clock.
type rollout struct {
	FleetRollout
	Strategy Strategy `json:"strategy"`
	// Revert says that the version is a rollback, which is never undone.
	Revert bool `json:"revert,omitempty"`
	// Seen is the newest version of the topology that this accounts for: Version, or its undo.
	Seen int `json:"seen"`
	// Stable runs on all hosts, except that while State is Running, Target runs on Trials.
	Stable Release  `json:"stable"`
	Target Release  `json:"target,omitzero"`
	Trials []string `json:"trials,omitempty"` // sorted
}

func newRollout(d *controller.Deployment, stable, target Release) rollout {
	s := strategyOf(d)
	return rollout{Strategy: s, Revert: d.Back > 0, Seen: d.Version, Stable: stable, Target: target, FleetRollout: FleetRollout{
		Topology: d.Name, Version: d.Version, Previous: stable.Version, Author: d.Author, Started: time.UnixMilli(d.At), State: Running, Stages: s.Stages,
	}}
}

func (r *rollout) onTrial(host string) bool {
	_, found := slices.BinarySearch(r.Trials, host)
	return found
}

func (r *rollout) assignment(name string, h *storedHost) Assignment {
	if r.State == Running && r.onTrial(name) {
		return Assignment{Topology: r.Topology, Release: r.Target.on(h), Trial: true}
	}
	return Assignment{Topology: r.Topology, Release: r.Stable.on(h)}
}

// progress is what the hosts that a rollout changes are doing.
type progress struct {
	hosts, admitted, updated, offline int
	candidates                        []string // connected and not on trial; the healthy ones first
	// Why a host on trial is not done, for one host each.
	rejected, failing, pending string
	stranded                   string    // events that one of them has left behind
	returning                  bool      // a host that is not on trial has only just disconnected
	oldestReport               time.Time // of the hosts on trial
}

// look judges hosts, which are in the order of Fleet.Hosts.
func (r *rollout) look(hosts []FleetHost) (p progress) {
	var unhealthy []string
	for i := range hosts {
		h := &hosts[i]
		stored := h.stored()
		ahead := slices.Contains(h.Ahead, r.Topology)
		if slices.Contains(h.Skips, r.Topology) || ahead && r.State != Running {
			continue
		}
		if !ahead && !r.onTrial(h.Name) && r.Stable.on(stored).sameAgents(r.Target.on(stored)) {
			continue
		}
		p.hosts++
		if h.State != Connected {
			p.offline++
		}
		switch {
		case r.onTrial(h.Name):
			p.judge(h, r.assignment(h.Name, stored))
		case h.State != Connected:
			p.returning = p.returning || h.State == Disconnected
		case h.Health != OK:
			unhealthy = append(unhealthy, h.Name)
		default:
			p.candidates = append(p.candidates, h.Name)
		}
	}
	slices.Reverse(unhealthy)
	p.candidates = append(p.candidates, unhealthy...)
	return p
}

// lookBack judges the hosts of a rollout that has ended without waiting for them.
func (r *rollout) lookBack(hosts []FleetHost) (p progress) {
	for i := range hosts {
		h := &hosts[i]
		if want := r.assignment(h.Name, h.stored()); len(want.Agents) > 0 {
			if p.hosts++; h.State != Connected {
				p.offline++
			}
			p.judge(h, want)
		}
	}
	return p
}

// stored is as much of the host's metadata as decides what it runs.
func (h *FleetHost) stored() *storedHost {
	return &storedHost{Local: h.Local, Welcome: Welcome{Labels: h.Labels}}
}

func (p *progress) judge(h *FleetHost, want Assignment) {
	if p.admitted++; p.admitted == 1 || h.LastSeen.Before(p.oldestReport) {
		p.oldestReport = h.LastSeen
	}
	if h.Stranded > 0 {
		p.stranded = fmt.Sprintf("host %s holds %d events in channels that do not run; see sluice fleet describe %[1]s", h.Name, h.Stranded)
	}
	if len(want.Agents) == 0 {
		want.Version = 0
	}
	switch t := h.topology(want.Topology); {
	case h.State != Connected:
		p.pending = "host " + h.Name + " is not connected"
	case t.Error != "" && t.Wanted == want.Version:
		p.rejected = "host " + h.Name + ": " + t.Error
	case t.Version != want.Version, slices.Contains(h.Ahead, want.Topology):
		p.pending = "host " + h.Name + " has not applied the change"
	case want.Trial && t.Failing != "":
		p.failing = "host " + h.Name + ": " + t.Failing
	case want.Trial && t.Starting != "":
		p.pending = "host " + h.Name + ": " + t.Starting + " is still starting"
	default:
		p.updated++
	}
}

func (r *FleetRollout) count(p progress) {
	r.Hosts, r.Admitted, r.Updated, r.Offline = p.hosts, p.admitted, p.updated, p.offline
}

// timers belong to one stored state of a rollout. A new controller starts them again.
type timers struct {
	version                              int64 // of the object
	began, lastUnhealthy, lastNotFailing time.Time
}

// advance takes a running rollout one step further, and reports whether it has changed.
func (r *rollout) advance(p progress, t *timers, now time.Time) bool {
	r.count(p)
	s := r.Strategy
	if p.admitted+len(p.candidates) == 0 {
		p.pending = "none of its hosts is connected"
	}
	problem := cmp.Or(p.rejected, p.failing, p.pending)
	if problem != "" {
		t.lastUnhealthy = now
	}
	if p.failing == "" {
		t.lastNotFailing = now
	}
	switch {
	case p.hosts == 0 || s.Timeout == 0:
	case p.rejected != "", now.Sub(t.lastNotFailing) >= s.Timeout/3, problem != "" && now.Sub(t.began) >= s.Timeout+s.Soak:
		if r.Reason = problem; !r.Revert {
			r.State = RollingBack
			return true
		}
	case problem != "":
		return false
	case r.admit(p):
		return true
	case p.oldestReport.Sub(t.lastUnhealthy) < s.Soak: // a frozen host still counts as connected
		return false
	default:
		for stage := r.Stage; ; r.Stage++ {
			if r.admit(p) {
				return true
			}
			if p.returning && p.admitted < s.size(r.Stage, p.hosts) { // they would get the version unchecked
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

// admit fills the current stage, and reports whether that has added a host.
func (r *rollout) admit(p progress) bool {
	n := min(r.Strategy.size(r.Stage, p.hosts)-p.admitted, len(p.candidates))
	if n <= 0 {
		return false
	}
	r.Trials = slices.Concat(r.Trials, p.candidates[:n])
	slices.Sort(r.Trials)
	return true
}

func (r *rollout) end(state string, now time.Time) {
	r.State, r.Ended, r.Target, r.Trials = state, now, Release{}, nil
}
