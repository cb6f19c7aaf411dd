package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/task"
)

const (
	rolloutInterval = 2 * time.Second
	probeTimeout    = 5 * time.Second
	httpPort        = "8484"
	rolloutDone     = "all pods are updated and ready"
)

// rollout updates the pods of a StatefulSet in place of Kubernetes. The nodes need the pod
// management policy Parallel to form a quorum, and under it a RollingUpdate waits only for
// higher ordinals: it deletes the last pod although the first is down. A partition would
// prevent that, but kubectl rollout status takes a partition's hold for a completed update.
//
// A rollout keeps no state, so it may restart at any time. Two that overlap choose the same pod.
type rollout struct {
	api   *API
	name  string
	probe func(ctx context.Context, podIP string) error
	done  atomic.Bool // the last step found all pods updated and ready
}

// ServeRollout runs the rollout of a StatefulSet and answers its readiness probe until ctx ends.
func ServeRollout(ctx context.Context, a *API, name string, log *slog.Logger) error {
	r := &rollout{api: a, name: name, probe: probeBroker}
	server := &http.Server{Addr: ":" + httpPort, Handler: r, ReadTimeout: probeTimeout}
	task.Go(task.Logged(log, "rollout"), func() {
		defer func() { _ = server.Close() }()
		r.run(ctx, log)
	})
	if err := server.ListenAndServe(); ctx.Err() == nil {
		return err
	}
	return nil
}

// ServeHTTP is the readiness probe. Helm and Argo CD do not wait for a StatefulSet with OnDelete,
// but they do for the Deployment that runs the rollout.
func (r *rollout) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	if !r.done.Load() {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
}

// run takes steps until ctx ends, and logs each change of their outcome.
func (r *rollout) run(ctx context.Context, log *slog.Logger) {
	logged := ""
	for ctx.Err() == nil {
		level := slog.LevelInfo
		status, err := r.step(ctx, time.Now())
		r.done.Store(status == rolloutDone)
		if err != nil {
			level, status = slog.LevelWarn, err.Error()
		}
		if status != logged {
			logged = status
			log.Log(ctx, level, "rollout", "statefulset", r.name, "status", status)
		}
		backoff.Sleep(ctx, rolloutInterval)
	}
}

// step replaces at most one pod, and says what it did or waits for.
func (r *rollout) step(ctx context.Context, now time.Time) (status string, err error) {
	set, err := r.api.statefulSet(ctx, r.name)
	switch {
	case err != nil:
		return "", err
	case !set.observed():
		return "waiting: Kubernetes has not seen the latest change", nil
	case min(set.Status.UpdatedReplicas, set.Status.ReadyReplicas) >= set.Spec.Replicas:
		return rolloutDone, nil
	}
	pods, err := list[podObject](ctx, r.api, r.api.path("pods"), set.Spec.Selector.MatchLabels)
	if err != nil {
		return "", err
	}
	replicas := replicasOf(set, pods, now)
	next, waitsFor := nextToReplace(replicas)
	switch {
	case waitsFor != "":
		return "waiting: " + waitsFor, nil
	case next == nil:
		return rolloutDone, nil
	case next.state == available && set.Spec.UpdateStrategy.Type != "OnDelete":
		return "waiting: Kubernetes replaces the ready pods", nil
	case next.state != stopped:
		err = r.probeOthers(ctx, replicas, next.name)
	}
	if err == nil {
		err = r.remove(ctx, *next)
	}
	if err != nil {
		return "", fmt.Errorf("cannot replace %s yet: %w", next.name, err)
	}
	return fmt.Sprintf("replacing %s, which is %s", next.name, next.state), nil
}

// probeOthers asks the available pods themselves: one whose machine has died stays Ready
// for most of a minute.
func (r *rollout) probeOthers(ctx context.Context, replicas []replica, except string) error {
	for _, other := range replicas {
		if other.name == except || other.state != available {
			continue
		}
		if err := r.probe(ctx, other.pod.Status.PodIP); err != nil {
			return fmt.Errorf("probe %s: %w", other.name, err)
		}
	}
	return nil
}

// remove is not retried, since the decision may not hold any more.
func (r *rollout) remove(ctx context.Context, target replica) error {
	path, meta := r.api.path("pods/"+target.name), target.pod.Metadata
	if target.state == available {
		// An eviction shares the disruption budget with a drain of a machine at the same moment.
		const eviction = `{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": %q}, "deleteOptions": {"preconditions": {"uid": %q}}}`
		return r.api.doOnce(ctx, http.MethodPost, path+"/eviction", fmt.Appendf(nil, eviction, meta.Name, meta.UID), nil)
	}
	// The budget would refuse this while two pods are down. The precondition spares a pod that has recovered.
	const options = `{"preconditions": {"resourceVersion": %q}}`
	return r.api.doOnce(ctx, http.MethodDelete, path, fmt.Appendf(nil, options, meta.ResourceVersion), nil)
}

// probeBroker does what the pod's readiness probe does.
func probeBroker(ctx context.Context, podIP string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+net.JoinHostPort(podIP, httpPort)+"/readyz/broker", nil)
	if err != nil {
		return err
	}
	client := http.Client{Timeout: probeTimeout, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	_ = response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return errors.New(response.Status)
	}
	return nil
}
