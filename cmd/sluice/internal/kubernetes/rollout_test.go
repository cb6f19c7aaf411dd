package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// rolloutOf describes each pod by its revision and its condition, as in "old ready, new crashed".
// With "just", the condition began a second before now. A dead pod is Ready, but does not answer.
func rolloutOf(pods string, now time.Time) (*rollout, *fakeAPI) {
	var items []string
	for ordinal, words := range strings.Split(pods, ", ") {
		fields := strings.Fields(words)
		revision, condition := fields[0], fields[len(fields)-1]
		ready, state, deleted, since := "True", "running", "null", now.Add(-time.Hour)
		switch condition {
		case "missing":
			continue
		case "unready":
			ready = "False"
		case "crashed":
			ready, state = "False", "waiting"
		case "terminating":
			deleted = `"2026-01-01T00:00:00Z"`
		}
		if fields[1] == "just" {
			since = now.Add(-time.Second)
		}
		items = append(items, fmt.Sprintf(`{
			"metadata": {"name": "s-%d", "labels": {"controller-revision-hash": %q}, "deletionTimestamp": %s},
			"status": {"podIP": %q, "conditions": [{"type": "Ready", "status": %q, "lastTransitionTime": %q}],
				"containerStatuses": [{"name": "mesh", "state": {"running": {}}}, {"name": "sluice", "state": {%q: {}}}]}}`,
			ordinal, revision, deleted, condition, ready, since.Format(time.RFC3339), state))
	}
	server := &fakeAPI{objects: map[string]string{
		"pods": `{"items": [` + strings.Join(items, ",") + `]}`,
		"statefulsets/s": fmt.Sprintf(`{"metadata": {"name": "s"}, "status": {"updateRevision": "new"},
			"spec": {"replicas": %d, "minReadySeconds": 10, "updateStrategy": {"type": "OnDelete"}}}`, strings.Count(pods, ",")+1),
	}}
	probe := func(_ context.Context, condition string) error {
		if condition != "ready" {
			return errors.New("no answer")
		}
		return nil
	}
	return &rollout{api: server.client(), name: "s", probe: probe}, server
}

func TestARolloutTakesNoSecondPodWhileOneIsDown(t *testing.T) {
	for pods, want := range map[string]string{
		"new crashed, old ready, old ready":      "s-0 is not running",
		"old just crashed, old ready, new ready": "s-0 is not running",
		"old just unready, old ready, old ready": "s-0 is not ready",
		"old terminating, old ready, old ready":  "s-0 is being recreated",
		"missing, old ready, new ready":          "s-0 is being recreated",
		"old ready, old ready, new just ready":   "minReadySeconds",
		"old dead, old ready, new ready":         "probe s-0",
		"old dead, old unready, new ready":       "probe s-0",
		"old unready, old ready, new crashed":    "s-0 is not ready",
		"old unready, old unready, new crashed":  "s-0 is not ready",
		"new ready, new ready, new ready":        rolloutDone,
	} {
		now := time.Now()
		r, server := rolloutOf(pods, now)
		if got := fmt.Sprint(r.step(t.Context(), now)); len(server.writes) > 0 || !strings.Contains(got, want) {
			t.Errorf("%s: got %q and the requests %q, want %q and none", pods, got, server.writes, want)
		}
	}
}

func TestARolloutReplacesBrokenPodsFirstAndThenTheLast(t *testing.T) {
	for pods, want := range map[string]string{
		"old ready":                             "POST pods/s-0/eviction",
		"old ready, old ready, old ready":       "POST pods/s-2/eviction",
		"old ready, old ready, new ready":       "POST pods/s-1/eviction",
		"old crashed, old ready, old ready":     "DELETE pods/s-0",
		"old ready, old unready, old ready":     "DELETE pods/s-1",
		"old crashed, new crashed, new unready": "DELETE pods/s-0",
		"old unready, old unready, new unready": "DELETE pods/s-1",
	} {
		now := time.Now()
		r, server := rolloutOf(pods, now)
		if _, err := r.step(t.Context(), now); err != nil || len(server.writes) != 1 || !strings.HasPrefix(server.writes[0], want+" ") {
			t.Errorf("%s: got %v and the requests %q, want only %s", pods, err, server.writes, want)
		}
	}
}

func TestUnderRollingUpdateARolloutReplacesOnlyPodsThatAreDown(t *testing.T) {
	for pods, want := range map[string]struct {
		status string
		writes int
	}{
		"old ready, old ready, new ready":     {"Kubernetes replaces", 0},
		"old crashed, old ready, new unready": {"replacing s-0", 1},
		"new ready, new ready, new ready":     {rolloutDone, 0},
	} {
		now := time.Now()
		r, server := rolloutOf(pods, now)
		server.objects["statefulsets/s"] = strings.Replace(server.objects["statefulsets/s"], "OnDelete", "RollingUpdate", 1)
		if got := fmt.Sprint(r.step(t.Context(), now)); len(server.writes) != want.writes || !strings.Contains(got, want.status) {
			t.Errorf("%s: got %q and the requests %q, want %v", pods, got, server.writes, want)
		}
	}
}

func TestARefusedEvictionIsNotRepeatedWithoutANewDecision(t *testing.T) {
	r, server := rolloutOf("old ready, old ready, old ready", time.Now())
	server.writeStatus = http.StatusTooManyRequests
	if _, err := r.step(t.Context(), time.Now()); err == nil || len(server.writes) != 1 {
		t.Errorf("got %v and the requests %q, want an error after one", err, server.writes)
	}
}

func TestARolloutIsReadyOnlyWhenAllPodsAreUpdatedAndReady(t *testing.T) {
	for pods, want := range map[string]int{
		"new ready, new ready":   http.StatusOK,
		"old ready, new ready":   http.StatusServiceUnavailable,
		"new crashed, new ready": http.StatusServiceUnavailable,
	} {
		synctest.Test(t, func(t *testing.T) {
			r, _ := rolloutOf(pods, time.Now())
			ctx, cancel := context.WithTimeout(t.Context(), rolloutInterval/2)
			defer cancel()
			r.run(ctx, slog.New(slog.DiscardHandler))
			response := httptest.NewRecorder()
			r.ServeHTTP(response, nil)
			if response.Code != want {
				t.Errorf("%s: got %d, want %d", pods, response.Code, want)
			}
		})
	}
}
