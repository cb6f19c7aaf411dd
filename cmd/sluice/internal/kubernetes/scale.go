package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/cmd/sluice/internal/removal"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/runtime/admin"
)

const (
	pollInterval = time.Second
	// readyWait is how long pods may take to become ready if a release updates none of them. Then
	// the rest of it is applied without them: one lost machine must not hold it up.
	readyWait = 2 * time.Minute
)

// Members is the part of [admin.Client] that changes who is in a cluster.
type Members interface {
	Status(context.Context) (admin.Status, error)
	Cluster(context.Context) (admin.ClusterStatus, error)
	Drain(context.Context, admin.DrainNode) error
}

// Scaler makes the broker ids 1 to replicas the members of a cluster.
type Scaler struct {
	cluster  Members
	replicas int32
	progress io.Writer
	reported string
}

// NewScaler returns a Scaler that tells progress what it waits for.
func NewScaler(cluster Members, replicas int32, progress io.Writer) *Scaler {
	return &Scaler{cluster: cluster, replicas: replicas, progress: progress}
}

// Settle waits for the rollout of a StatefulSet, and until its pods and no others are members.
// It reports whether the cluster then needs a rebalance.
func (s *Scaler) Settle(ctx context.Context, a *API, name string) (unbalanced bool, err error) {
	if err := s.awaitRollout(ctx, a, name); err != nil {
		return false, err
	}
	status, err := s.grow(ctx, name)
	if err == nil {
		err = s.shrink(ctx)
	}
	return hasNewNode(status), err
}

// poll calls step until it fails or waits for nothing, and prints what it waits for.
func (s *Scaler) poll(ctx context.Context, step func() (waitsFor string, err error)) error {
	for {
		waitsFor, err := step()
		if err != nil || waitsFor == "" {
			return err
		}
		if waitsFor != s.reported {
			s.reported = waitsFor
			_, _ = fmt.Fprintln(s.progress, "waiting:", waitsFor)
		}
		if !backoff.Sleep(ctx, pollInterval) {
			return ctx.Err()
		}
	}
}

// pollCluster is poll with the status of a cluster that has a controller.
func (s *Scaler) pollCluster(ctx context.Context, step func(admin.ClusterStatus) (string, error)) error {
	return s.poll(ctx, func() (string, error) {
		limited, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		status, err := s.cluster.Cluster(limited)
		switch {
		case err != nil:
			return err.Error(), nil
		case status.Controller < 0:
			return "no active controller", nil
		}
		return step(status)
	})
}

// awaitRollout waits until all pods have the StatefulSet's current template.
func (s *Scaler) awaitRollout(ctx context.Context, a *API, name string) error {
	var updated time.Time
	rolled := false
	return s.poll(ctx, func() (string, error) {
		set, err := a.statefulSet(ctx, name)
		if err != nil {
			return "", err
		}
		if !set.observed() || set.Spec.Replicas != s.replicas {
			return "Kubernetes has not applied the release to the StatefulSet", nil
		}
		if set.Status.UpdatedReplicas < s.replicas {
			rolled = true
			return fmt.Sprintf("%d of %d pods are updated; see kubectl logs deployment/%s-rollout", set.Status.UpdatedReplicas, s.replicas, name), nil
		}
		if updated.IsZero() {
			updated = time.Now()
		}
		if set.Status.ReadyReplicas >= s.replicas {
			return "", nil
		}
		ready := fmt.Sprintf("%d of %d pods are ready", set.Status.ReadyReplicas, s.replicas)
		if rolled || time.Since(updated) < readyWait {
			return ready, nil
		}
		_, _ = fmt.Fprintln(s.progress, "warning: going on although only", ready)
		return "", nil
	})
}

// ScaleDown is shrink for a StatefulSet of this many pods. It fails if a surplus pod has the only copy of events.
func (s *Scaler) ScaleDown(ctx context.Context, pods int32, letters removal.LetterCheck) error {
	var surplus []admin.ClusterNode
	err := s.pollCluster(ctx, func(status admin.ClusterStatus) (string, error) {
		surplus = slices.DeleteFunc(status.Nodes, func(n admin.ClusterNode) bool { return n.Number <= s.replicas || n.Number > pods })
		return "", nil
	})
	for _, n := range surplus { // all before any leaves: an empty node is gone at once
		if n.State != "gone" {
			err = errors.Join(err, letters.Before(ctx, n.Name))
		}
	}
	if err != nil {
		return err
	}
	if err := s.shrink(ctx); err != nil {
		return err
	}
	for _, n := range surplus {
		err = errors.Join(err, letters.After(ctx, n.Name, false))
	}
	return err
}

// shrink returns when no node above replicas is a member. They leave together, so that
// none gets the replicas of another, and one that restarts and rejoins is removed again.
func (s *Scaler) shrink(ctx context.Context) error {
	return s.pollCluster(ctx, func(status admin.ClusterStatus) (string, error) {
		surplus := slices.DeleteFunc(status.Nodes, func(n admin.ClusterNode) bool { return n.Number <= s.replicas || n.State == "gone" })
		var left []string
		for _, n := range surplus {
			left = append(left, fmt.Sprintf("%s (%s) has %d replicas and %d agents left", n.Name, n.State, n.Replicas, n.Agents))
			if n.Leaving {
				continue
			}
			switch err := s.remove(ctx, n.Name); {
			case errors.Is(err, admin.ErrBadConfig):
				for _, other := range surplus {
					_ = s.cluster.Drain(ctx, admin.DrainNode{Node: other.Name, Off: true}) // else grow does it
				}
				return "", fmt.Errorf("cannot scale down to %d nodes: %w", s.replicas, err)
			case err != nil:
				return err.Error(), nil
			}
		}
		return strings.Join(left, "; "), nil
	})
}

// ClusterSize is how many nodes the cluster of a StatefulSet has, and 0 if there is no such StatefulSet.
func (a *API) ClusterSize(ctx context.Context, name string) (int32, error) {
	set, err := a.statefulSet(ctx, name)
	if errors.Is(err, errNotFound) {
		return 0, nil
	}
	return set.size(), err
}

// RecordDrain tells the chart's scale guard that this generation of a StatefulSet may shrink.
func RecordDrain(ctx context.Context, a *API, name string, replicas int32) error {
	set, err := a.statefulSet(ctx, name)
	if err != nil {
		return err
	}
	const patch = `{"metadata": {"annotations": {%q: "%d@%d"}}}`
	return a.patchStatefulSet(ctx, name, fmt.Sprintf(patch, drainedAnnotation, replicas, set.Metadata.Generation))
}

// remove starts a node's removal, unless a topic would not fit once all surplus nodes have left.
// The controller checks that for one node at a time, and an empty one is gone at once.
func (s *Scaler) remove(ctx context.Context, node string) error {
	status, err := s.cluster.Status(ctx)
	if err != nil {
		return err
	}
	if status.Kafka != nil {
		for _, t := range status.Kafka.Topics {
			if slices.ContainsFunc(t.Partitions, func(p admin.PartitionStatus) bool { return p.Replicas > int(s.replicas) }) {
				return tooManyReplicas{t.Name, s.replicas}
			}
		}
	}
	return s.cluster.Drain(ctx, admin.DrainNode{Node: node, Remove: true})
}

type tooManyReplicas struct {
	topic string
	nodes int32
}

func (e tooManyReplicas) Error() string {
	return fmt.Sprintf("topic %s has more replicas than that; first run sluice scale topic %[1]s --replicas %d", e.topic, e.nodes)
}

func (tooManyReplicas) Unwrap() error { return admin.ErrBadConfig }

// grow returns when the nodes up to replicas are members. It cancels the removals that an
// abandoned scale-down has left behind.
func (s *Scaler) grow(ctx context.Context, setName string) (last admin.ClusterStatus, err error) {
	err = s.pollCluster(ctx, func(status admin.ClusterStatus) (string, error) {
		last = status
		for id := int32(1); id <= s.replicas; id++ {
			pod := fmt.Sprintf("%s-%d", setName, id-1)
			switch n, known := status.Named(pod); {
			case !known:
				return pod + " has not joined", nil
			case n.State == "gone":
				return pod + " was removed, and rejoins when it starts; if it has been running since, delete the pod", nil
			case n.Leaving:
				if err := s.cluster.Drain(ctx, admin.DrainNode{Node: pod, Off: true}); err != nil {
					return err.Error(), nil
				}
				return "the removal of " + pod + " is being cancelled", nil
			}
		}
		return "", nil
	})
	return last, err
}

// hasNewNode reports whether a running node has less than half its share of the replicas.
// Other upgrades leave partitions where the operator has put them.
func hasNewNode(status admin.ClusterStatus) bool {
	total, nodes := 0, 0
	for _, n := range status.Nodes {
		if n.State != "gone" {
			total, nodes = total+n.Replicas, nodes+1
		}
	}
	return slices.ContainsFunc(status.Nodes, func(n admin.ClusterNode) bool { return n.State == "alive" && 2*n.Replicas*nodes < total })
}
