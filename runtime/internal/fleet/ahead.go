package fleet

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/runtime/admin"
)

// Origin is the deployment that an operator has made a release with. A version alone does not say
// which of two is newer: a disk snapshot numbers them again.
type Origin struct {
	Version int `json:"version"`
	// These are zero if they are unknown.
	Cluster string `json:"cluster,omitempty"` // see Generation
	AtMs    int64  `json:"at,omitempty"`
}

func (s *standing) originOf(d *controller.Deployment) Origin {
	return Origin{d.Version, s.generation().Cluster, d.At}
}

// LastGood is what a host has on its disk of a topology.
type LastGood struct {
	Origin
	Trial   bool `json:"trial,omitempty"`   // no version has finished its rollout
	Stopped bool `json:"stopped,omitempty"` // the deployment took the topology from the host
}

// topologyState is what the cluster has of a topology that a host reports.
type topologyState struct {
	cluster string
	history []*controller.Deployment
	// sinceMs is when the node started or the generation began. Nothing was lost after it.
	sinceMs int64
	// want is what the host would get now, and target what it gets from the rollout in progress.
	want, target Origin
	// unfinished is the version of a rollout that is not done, and running says that it goes on.
	unfinished int
	running    bool
}

// reverts reports whether giving a host next would undo something that the cluster has lost.
func (t topologyState) reverts(have LastGood, next Origin) bool {
	switch {
	case have.Cluster != "" && have.Cluster != t.cluster: // its owner has moved the host
		return false
	case t.knows(have.Origin): // but perhaps not that its rollout was done
		return !have.Trial && have.Version == t.unfinished && have.Version > next.Version
	case next.AtMs > t.sinceMs:
		return false
	case have.AtMs == 0:
		return have.Version > next.Version
	}
	return have.AtMs > next.AtMs
}

func (t topologyState) knows(o Origin) bool {
	return len(t.history) > 0 && o.Version < t.history[0].Version || slices.ContainsFunc(t.history, func(d *controller.Deployment) bool {
		return d.Version == o.Version && (o.AtMs == 0 || o.AtMs == d.At)
	})
}

// keepNewer changes o so that the host keeps the topologies in which it is ahead, and notes them in r.
func keepNewer(o *Orders, r *Report, stateOf func(topology string) topologyState) {
	for _, name := range slices.Sorted(maps.Keys(r.LastGood)) {
		isIt := func(a Assignment) bool { return a.Topology == name }
		have, assigned := r.LastGood[name], slices.ContainsFunc(o.Topologies, isIt)
		if have.Stopped && !assigned {
			continue
		}
		switch t := stateOf(name); {
		case t.reverts(have, t.want):
			o.Topologies = append(slices.DeleteFunc(o.Topologies, isIt), Assignment{Topology: name, Keep: true})
			o.Assigned += fmt.Sprintf(" keep %q", name)
			o.Warnings = slices.Insert(o.Warnings, len(r.Ahead), describeAhead(name, have, t)) // fleet list shows the first
			r.Ahead = append(r.Ahead, name)
			if t.running && t.reverts(have, t.target) {
				r.Skips = append(r.Skips, name)
			}
		case !assigned:
			o.Topologies = append(o.Topologies, Assignment{Topology: name, Release: Release{Origin: t.want}})
		}
	}
}

func describeAhead(name string, have LastGood, t topologyState) string {
	switch {
	case len(t.history) == 0:
		return fmt.Sprintf("it keeps version %d of topology %s, which the cluster does not have; run sluice deploy with its files", have.Version, name)
	case have.Stopped:
		return fmt.Sprintf("it does not start topology %s, which the lost version %d took from it; run sluice deploy or sluice undeploy", name, have.Version)
	}
	return fmt.Sprintf("it keeps version %d of topology %s, which is newer than the cluster's; run sluice deploy with the current files", have.Version, name)
}

func (g *gateway) topologyState(s *standing, topology, host string) topologyState {
	t := topologyState{
		cluster: s.generation().Cluster,
		history: s.image.History(topology),
		sinceMs: max(g.started.UnixMilli(), s.generation().Began.UnixMilli()),
	}
	if r := g.rollouts.get(s.image, topology).value; r != nil {
		t.want = s.withOrigin(topology, r.assignment(host, new(storedHost)).Release).Origin
		t.target, t.running = s.withOrigin(topology, r.Target).Origin, r.State == Running
		if r.State != Done {
			t.unfinished = r.Version
		}
	} else if len(t.history) > 0 {
		latest := t.history[len(t.history)-1]
		if release, err := ReleaseOf(latest.Text); err == nil && len(release.Agents) == 0 { // else its rollout is about to begin
			t.want = s.originOf(latest)
		}
	}
	return t
}

// redeploy rolls the cluster's version out again if hosts are ahead of it. Deploying unchanged
// files makes no new version, and yet says that the operator wants these.
func (s *Service) redeploy(ctx context.Context, c *Change) (begun bool, err error) {
	now, d := s.standing(), *c.stored
	old := s.rollouts.get(c.before, d.Name)
	ahead := func(h admin.FleetHost) bool { return slices.Contains(h.Ahead, d.Name) }
	if old.value == nil || old.value.Seen != d.Version || old.value.Ended.IsZero() || !slices.ContainsFunc(s.View(ctx, Query{}).Hosts, ahead) {
		return false, nil
	}
	d.At, d.Author = time.Now().UnixMilli(), c.Author
	target := old.value.Stable
	target.Origin = now.originOf(&d)
	if d.Rollout = ""; c.Strategy != nil {
		d.Rollout = string(encode(c.Strategy))
	}
	r := newRollout(&d, old.value.Stable, target)
	r.Revert = true
	return true, s.alter(ctx, s.rollouts.replace(old, &r))
}
