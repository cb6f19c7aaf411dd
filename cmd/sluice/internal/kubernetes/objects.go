package kubernetes

import (
	"strconv"
	"time"
)

// The annotations of the chart's StatefulSet.
const (
	replicasAnnotation = "sluice/replicas"
	siblingAnnotation  = "sluice/sibling"    // set by the operator: a cluster that the release may add
	drainedAnnotation  = "sluice/drained-to" // REPLICAS@GENERATION
)

// The types of this file have those fields of Kubernetes' objects that the commands read.

type metadata struct {
	Name, UID, ResourceVersion string
	Labels, Annotations        map[string]string
	Generation                 int64
	CreationTimestamp          time.Time
	DeletionTimestamp          *time.Time
}

type statefulSet struct {
	Metadata metadata
	Spec     struct {
		Replicas, MinReadySeconds int32
		Selector                  struct{ MatchLabels map[string]string }
		UpdateStrategy            struct{ Type string }
	}
	Status struct {
		ObservedGeneration             int64
		UpdatedReplicas, ReadyReplicas int32
		UpdateRevision                 string
	}
}

// size is how many nodes a StatefulSet's cluster has. The chart's annotation still counts
// those that kubectl scale has stopped.
func (s statefulSet) size() int32 {
	released, _ := strconv.ParseInt(s.Metadata.Annotations[replicasAnnotation], 10, 32)
	return max(s.Spec.Replicas, int32(released))
}

// observed reports whether the status is that of the current spec.
func (s statefulSet) observed() bool { return s.Status.ObservedGeneration >= s.Metadata.Generation }

type podObject struct {
	Metadata metadata
	Status   struct {
		PodIP      string
		Conditions []struct {
			Type, Status       string
			LastTransitionTime time.Time
		}
		ContainerStatuses []struct {
			Name  string
			State struct{ Running *struct{} }
		}
	}
}

// readiness reports whether the pod is ready, and since when that is so.
func (p podObject) readiness() (ready bool, since time.Time) {
	for _, condition := range p.Status.Conditions {
		if condition.Type == "Ready" {
			return condition.Status == "True", condition.LastTransitionTime
		}
	}
	return false, p.Metadata.CreationTimestamp
}

// running reports whether the node's container runs. Injected sidecars do not count.
func (p podObject) running() bool {
	for _, container := range p.Status.ContainerStatuses {
		if container.Name == "sluice" {
			return container.State.Running != nil
		}
	}
	return false
}
