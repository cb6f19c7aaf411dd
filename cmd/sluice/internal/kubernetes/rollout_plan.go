package kubernetes

import (
	"fmt"
	"slices"
	"time"
)

// stuckAfter is how long a pod may take to recover by itself before it is replaced. Its old
// revision has worked before, which the new one may not.
const stuckAfter = 30 * time.Second

// podState is how far a pod is from serving. Later states are closer to it.
type podState int

const (
	absent    podState = iota // terminating, or not created yet
	stopped                   // pending, or crashed
	unready                   // it runs, and may be part of a quorum
	warmingUp                 // ready for less than minReadySeconds
	available
)

func (s podState) String() string {
	return [...]string{"being recreated", "not running", "not ready", "ready for less than minReadySeconds", "available"}[s]
}

// replica is one ordinal of a StatefulSet.
type replica struct {
	name     string
	state    podState
	outdated bool // it has a pod of an earlier revision
	stuck    bool // that pod has not been ready for stuckAfter
	pod      podObject
}

// replicasOf returns a replica for each ordinal of set, in order.
func replicasOf(set statefulSet, pods []podObject, now time.Time) []replica {
	replicas := make([]replica, set.Spec.Replicas)
	minReady := time.Duration(set.Spec.MinReadySeconds) * time.Second
	for ordinal := range replicas {
		r := &replicas[ordinal]
		r.name = fmt.Sprintf("%s-%d", set.Metadata.Name, ordinal)
		at := slices.IndexFunc(pods, func(p podObject) bool { return p.Metadata.Name == r.name })
		if at < 0 || pods[at].Metadata.DeletionTimestamp != nil {
			continue
		}
		r.pod = pods[at]
		r.outdated = r.pod.Metadata.Labels["controller-revision-hash"] != set.Status.UpdateRevision
		ready, since := r.pod.readiness()
		r.stuck = !ready && now.Sub(since) >= stuckAfter
		switch {
		case ready && now.Sub(since) >= minReady:
			r.state = available
		case ready:
			r.state = warmingUp
		case r.pod.running():
			r.state = unready
		default:
			r.state = stopped
		}
	}
	return replicas
}

// nextToReplace returns the outdated replica whose pod may go now, or else what the rollout
// waits for. It returns neither if all are updated and available.
//
// A ready pod goes only while all pods are available. One that is down may go while others
// are down too, since the update may be what repairs it.
func nextToReplace(replicas []replica) (next *replica, waitsFor string) {
	down := slices.DeleteFunc(slices.Clone(replicas), func(r replica) bool { return r.state == available })
	for _, r := range slices.Backward(replicas) {
		switch {
		case !r.outdated:
		case len(down) == 0:
			return &r, ""
		case r.stuck && (r.state == stopped || len(down) == 1 || allUnready(replicas)):
			return &r, ""
		}
	}
	if len(down) == 0 {
		return nil, ""
	}
	return nil, fmt.Sprintf("%s is %s", down[0].name, down[0].state)
}

// allUnready reports whether all pods run and none serves, as when their settings keep
// them from forming a quorum. No updated pod becomes ready then before others are updated too.
func allUnready(replicas []replica) bool {
	return !slices.ContainsFunc(replicas, func(r replica) bool { return r.state != unready })
}
